package template

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/mapping/template"
	"github.com/posternhq/postern/dataplane/policy/lookalike"
	"github.com/posternhq/postern/internal/file/document"
)

// request is the JSON content of the file that --request names: the request for which the template is
// rendered.
type request struct {
	Body           json.RawMessage   `json:"body"`
	Path           map[string]text   `json:"path"`
	Query          map[string]text   `json:"query"`
	Headers        map[string]text   `json:"headers"`
	Context        map[string]any    `json:"context"`
	StageVariables map[string]string `json:"stageVariables"`

	// values contains the values of Context by dotted name, such as identity.sourceIp.
	values map[string]string
}

// text is a string that also accepts an unquoted JSON number or boolean.
type text string

func (t *text) UnmarshalJSON(data []byte) error {
	var s string
	if json.Unmarshal(data, &s) == nil {
		*t = text(s)
		return nil
	}
	if len(data) > 0 && strings.IndexByte("[{n", data[0]) >= 0 {
		return fmt.Errorf("%s must be a string", data)
	}
	*t = text(data)
	return nil
}

func loadRequest(g *cli.Globals, name string) (*template.Input, error) {
	data, err := read(g, name)
	if err != nil {
		return nil, err
	}
	if err := document.CheckJSON(data); err != nil {
		return nil, fmt.Errorf("%s:%w", name, err)
	}
	in := json.NewDecoder(bytes.NewReader(data))
	in.DisallowUnknownFields()
	in.UseNumber()
	r := &request{values: make(map[string]string)}
	if err := in.Decode(r); err != nil {
		return nil, fmt.Errorf("%s: %w (a request is an object with the members body, path, query, headers, context and stageVariables)",
			name, lookalike.ExplainJSON(err, data))
	}
	if _, err := in.Token(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: more than one request", name)
	}
	flatten(r.values, "", r.Context)
	body := []byte(r.Body)
	var plain string
	switch {
	case bytes.Equal(body, []byte("null")):
		body = nil
	case json.Unmarshal(body, &plain) == nil:
		body = []byte(plain)
	}
	return &template.Input{
		Body:       body,
		Parameters: r,
		Context:    r,
		Variables:  r.StageVariables,
		Overrides:  &template.Overrides{},
	}, nil
}

// flatten copies the values of nested JSON objects to out, under dotted names such as identity.sourceIp. It
// skips nulls.
func flatten(out map[string]string, prefix string, values map[string]any) {
	for name, v := range values {
		switch v := v.(type) {
		case nil:
		case map[string]any:
			flatten(out, prefix+name+".", v)
		default:
			out[prefix+name] = fmt.Sprint(v)
		}
	}
}

func (r *request) place(from template.Place) map[string]text {
	return [...]map[string]text{template.Path: r.Path, template.Query: r.Query, template.Header: r.Headers}[from]
}

func (r *request) Parameter(from template.Place, name string) (string, bool) {
	if v, ok := r.place(from)[name]; ok {
		return string(v), true
	}
	if from == template.Header {
		for header, v := range r.Headers {
			if strings.EqualFold(header, name) {
				return string(v), true
			}
		}
	}
	return "", false
}

func (r *request) Names(from template.Place) []string {
	return slices.Sorted(maps.Keys(r.place(from)))
}

func (r *request) ContextValue(name string) (string, bool) {
	v, ok := r.values[name]
	return v, ok
}
