package mapping

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/textproto"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpguts"

	"github.com/posternhq/postern/internal/aws/lambda"
)

// answer is the response that the function of a proxy integration returned.
type answer struct {
	status  int
	body    []byte
	base64  bool
	headers headers
}

// proxyReply converts a function's result into a response. As on AWS, a result with an unknown member or a
// value of the wrong type is malformed. A body that can't be decoded is a different error, for which API
// Gateway returns 500.
func (i *Integration) proxyReply(in *Input, result lambda.Answer, header map[string][]string) (Reply, error) {
	a, err := readAnswer(result)
	if err != nil {
		return Reply{}, &FunctionError{kind: ErrMalformed, Detail: err.Error()}
	}
	reply := Reply{Status: a.status, Replaced: true, Body: a.body}
	// Decode a base64 body only if the first media type in the client's Accept header is one of the API's
	// binary media types.
	if a.base64 && i.binary.match(firstOf(in.Header["Accept"])) {
		if reply.Body, err = decode.convert(in, reply.Body); err != nil {
			return Reply{}, fmt.Errorf("the function's answer has isBase64Encoded: true, but the %w", err)
		}
	}
	a.headers.addTo(header)
	return reply, nil
}

func readAnswer(result lambda.Answer) (a answer, err error) {
	if trimmed := bytes.TrimSpace(result.Payload); len(trimmed) == 0 || trimmed[0] != '{' {
		return a, fmt.Errorf("expected an object with statusCode, headers and body, not %.40q", trimmed)
	}
	members, err := result.Members()
	if err != nil {
		return a, err
	}
	a.status = 200
	var single, multiple lambda.Member
	for _, m := range members {
		switch m.Name {
		case "statusCode":
			err = a.setStatus(&m)
		case "headers":
			single = m
		case "multiValueHeaders":
			multiple = m
		case "body":
			err = a.setBody(&m)
		case "isBase64Encoded", "base64Encoded":
			err = a.setBase64(&m)
		default:
			err = fmt.Errorf("unknown field %q; expected statusCode, headers, multiValueHeaders, body and isBase64Encoded", m.Name)
		}
		if err != nil {
			return a, err
		}
	}
	// multiValueHeaders come before headers, regardless of their order in the result.
	if err := a.headers.read(&multiple, true); err != nil {
		return a, err
	}
	return a, a.headers.read(&single, false)
}

// setBody accepts a number too, as AWS's SAM CLI does (test_integer_body in test_start_api.py).
func (a *answer) setBody(m *lambda.Member) error {
	switch m.Kind() {
	case "string":
		a.body = m.Unquoted()
	case "number":
		a.body = bytes.Clone(m.Value)
	case "null":
	default:
		return fmt.Errorf("body must be a string, not of the type %s; JSON.stringify and json.dumps make one", m.Kind())
	}
	return nil
}

// setBase64 accepts the forms that AWS's SAM CLI has found to work on API Gateway (local_apigw_service.py).
func (a *answer) setBase64(m *lambda.Member) error {
	switch string(m.Value) {
	case "true", `"true"`, `"True"`:
		a.base64 = true
	case "false", `"false"`, `"False"`, "null":
	default:
		return fmt.Errorf("%s must not be of the type %s", m.Name, m.Kind())
	}
	return nil
}

func (a *answer) setStatus(m *lambda.Member) error {
	text, ok := m.Text()
	if m.Kind() == "null" {
		return nil
	}
	if !ok || m.Kind() == "bool" {
		return errors.New("statusCode is not a number")
	}
	status, err := strconv.ParseFloat(text, 64)
	if err != nil || m.Kind() == "string" && strings.ContainsAny(text, ".eExXpP") {
		return fmt.Errorf("statusCode %q is not a number", text)
	}
	if a.status = int(status); status < 200 || status >= 600 {
		return fmt.Errorf("statusCode %s is not 200 to 599", text)
	}
	return nil
}

// headers holds the headers of a function's result. Names that differ only in case are merged, using the
// first spelling.
type headers []struct {
	name   string
	values []string
}

// read adds the headers in m, which is the "headers" member of a function's result or, if multiple is true,
// its "multiValueHeaders" member. A value that occurs in both is added once.
func (h *headers) read(m *lambda.Member, multiple bool) error {
	if m.Value == nil || m.Kind() == "null" {
		return nil
	}
	if m.Kind() != "object" {
		return fmt.Errorf("%s must not be of the type %s", m.Name, m.Kind())
	}
	list, err := lambda.Members(m.Value)
	if err != nil {
		return err
	}
	for _, one := range list {
		values := []json.RawMessage{one.Value}
		if one.Kind() == "null" {
			continue
		}
		if multiple && json.Unmarshal(one.Value, &values) != nil {
			return fmt.Errorf("%s: header %q must be a list of strings, not of the type %s", m.Name, one.Name, one.Kind())
		}
		for _, v := range values {
			text, ok := (&lambda.Member{Value: v}).Text()
			if !ok {
				return fmt.Errorf("header %q is not a string", one.Name)
			}
			if !httpguts.ValidHeaderFieldName(one.Name) || brokenValue(text) {
				return fmt.Errorf("header %q can't be sent", one.Name)
			}
			h.add(one.Name, text, multiple)
		}
	}
	return nil
}

// addTo adds the headers to a response.
func (h *headers) addTo(header map[string][]string) {
	for _, one := range *h {
		ReturnHeader(header, one.name, one.values)
	}
	if len(header["Content-Type"]) == 0 {
		header["Content-Type"] = typeJSON
	}
}

func (h *headers) add(name, value string, again bool) {
	canonical := textproto.CanonicalMIMEHeaderKey(name)
	for i := range *h {
		if one := &(*h)[i]; textproto.CanonicalMIMEHeaderKey(one.name) == canonical {
			if again || !slices.Contains(one.values, value) {
				one.values = append(one.values, value)
			}
			return
		}
	}
	*h = append(*h, struct {
		name   string
		values []string
	}{name, []string{value}})
}

// firstOf returns the first media type of an Accept header.
func firstOf(accept []string) string {
	if len(accept) == 0 {
		return ""
	}
	first, _, _ := strings.Cut(accept[0], ",")
	return first
}
