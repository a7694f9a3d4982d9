// Package template contains the commands for mapping templates. They need no cluster.
package template

import (
	"fmt"
	"os"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dataplane/mapping/template"
	"github.com/posternhq/postern/internal/file/textfile"
)

// Commands are the commands `postern template …`.
type Commands struct {
	Eval evalCmd `cmd:"" help:"Render a mapping template for a request."`
}

type evalCmd struct {
	File    string `arg:"" help:"File with the template; - is standard input." placeholder:"FILE"`
	Request string `help:"File with the request in JSON; - is standard input. The default is an empty request." placeholder:"FILE"`
}

// Help is shown by `postern template eval --help`.
func (evalCmd) Help() string {
	return `Renders an API Gateway mapping template as an edge does, for a request or a backend's response.

Examples:
  postern template eval request.vtl --request request.json
  echo '{"id": "$input.params("id")"}' | postern template eval - --request request.json -o json

The request is a JSON object whose members are all optional:

  {"body": {"name": "Ada"}, "path": {"id": "7"}, "query": {"q": "x"}, "headers": {"Accept": "text/html"},
   "context": {"stage": "prod", "identity": {"sourceIp": "10.0.0.1"}}, "stageVariables": {"host": "backend"}}

If the body is a JSON string, its content is used as the raw body, such as "a=1&b=2". To test a response template, set
the body to the backend's response.

The rendered text goes to standard output unchanged. Values that the template sets in $context.requestOverride and
$context.responseOverride go to standard error. With -o json, both are in one object. An error is reported with its
line and column, and exit code 1.`
}

func read(g *cli.Globals, name string) ([]byte, error) {
	in := g.Stdin
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		in = f
	}
	text, err := textfile.ReadAll(textfile.NewReader(in), textfile.MaxBytes)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	if err := textfile.Check(text); err != nil {
		return nil, fmt.Errorf("%s:%w", name, err)
	}
	return text, nil
}

// evalJSON is the output of -o json.
type evalJSON struct {
	Output   string        `json:"output"`
	Request  *requestJSON  `json:"request_override,omitempty"`
	Response *responseJSON `json:"response_override,omitempty"`
}

type requestJSON struct {
	Path   map[string]string `json:"path,omitempty"`
	Query  map[string]string `json:"querystring,omitempty"`
	Header map[string]string `json:"header,omitempty"`
}

type responseJSON struct {
	Status int               `json:"status,omitempty"`
	Header map[string]string `json:"header,omitempty"`
}

func (c *evalCmd) Run(g *cli.Globals) error {
	if c.File == "-" && c.Request == "-" {
		return cli.Usagef("only one of the template and --request can be standard input")
	}
	text, err := read(g, c.File)
	if err != nil {
		return err
	}
	t, err := template.Parse(string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	for _, doubt := range t.Doubts() {
		cli.Fprintf(g.Stderr, "warning: %s: %s\n", c.File, doubt)
	}
	in := &template.Input{Overrides: &template.Overrides{}}
	if c.Request != "" {
		if in, err = loadRequest(g, c.Request); err != nil {
			return err
		}
	}
	out, err := t.Render(nil, in)
	if err != nil {
		return fmt.Errorf("%s: %w", c.File, err)
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, answer(string(out), in.Overrides))
		return nil
	}
	if cli.IsTerminal(g.Stdout) {
		cli.Fprintf(g.Stdout, "%s\n", cli.Lines(out))
	} else {
		// Print the output unchanged, because other programs read it.
		cli.Raw(g.Stdout, string(out))
	}
	report(g, in.Overrides)
	return nil
}

func answer(output string, o *template.Overrides) evalJSON {
	a := evalJSON{Output: output}
	if len(o.Path)+len(o.Query)+len(o.Header) > 0 {
		a.Request = &requestJSON{Path: byName(o.Path), Query: byName(o.Query), Header: byName(o.Header)}
	}
	if o.Status != 0 || len(o.ResponseHeader) > 0 {
		a.Response = &responseJSON{Status: o.Status, Header: byName(o.ResponseHeader)}
	}
	return a
}

func byName(list []template.Override) map[string]string {
	m := make(map[string]string, len(list))
	for _, o := range list {
		m[o.Name] = o.Value
	}
	return m
}

// report prints to standard error the values that the template set in $context.requestOverride and
// $context.responseOverride.
func report(g *cli.Globals, o *template.Overrides) {
	for _, list := range []struct {
		what      string
		overrides []template.Override
	}{{"request path", o.Path}, {"request query", o.Query}, {"request header", o.Header}, {"response header", o.ResponseHeader}} {
		for _, o := range list.overrides {
			cli.Fprintf(g.Stderr, "overrides %s %s: %s\n", list.what, o.Name, o.Value)
		}
	}
	if o.Status != 0 {
		cli.Fprintf(g.Stderr, "overrides response status: %d\n", o.Status)
	}
}
