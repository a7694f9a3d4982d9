package mapping

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"unicode/utf8"
)

// This file encodes an event exactly as encoding/json would, without HTML escaping. Reflection would take
// several times as long on every function call.

// text is a buffer to which JSON is appended.
type text []byte

// value writes a value in the way of encoding/json.
func (t text) value(v any) (text, error) {
	out := bytes.NewBuffer(t)
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	if err := enc.Encode(v); err != nil {
		return nil, fmt.Errorf("write the event: %w", err)
	}
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), nil
}

func (t text) string(s string) text {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			// Encoding a string never fails.
			t, _ = t.value(s)
			return t
		}
	}
	return append(append(append(t, '"'), s...), '"')
}

// member writes a member's name, preceded by a comma unless it is the object's first member.
func (t text) member(name string) text {
	if t[len(t)-1] != '{' {
		t = append(t, ',')
	}
	return append(t.string(name), ':')
}

func (t text) optional(s *string) text {
	if s == nil {
		return append(t, "null"...)
	}
	return t.string(*s)
}

func (t text) strings(list []string) text {
	if list == nil {
		return append(t, "null"...)
	}
	t = append(t, '[')
	for i, s := range list {
		if i > 0 {
			t = append(t, ',')
		}
		t = t.string(s)
	}
	return append(t, ']')
}

// object writes a map in key order.
func object[V any](t text, m map[string]V, write func(text, V) text) text {
	if m == nil {
		return append(t, "null"...)
	}
	var room [32]string
	names := room[:0]
	for name := range m {
		names = append(names, name)
	}
	slices.Sort(names)
	t = append(t, '{')
	for _, name := range names {
		t = write(t.member(name), m[name])
	}
	return append(t, '}')
}

// head writes the members that all events have.
func (t text) head(h *head) (text, error) {
	t = t.member("resource").string(h.Resource)
	t = t.member("path").string(h.Path)
	t = t.member("httpMethod").string(h.HTTPMethod)
	t = object(t.member("headers"), h.Headers, text.string)
	t = object(t.member("multiValueHeaders"), h.MultiValueHeaders, text.strings)
	t = object(t.member("queryStringParameters"), h.QueryStringParameters, text.string)
	t = object(t.member("multiValueQueryStringParameters"), h.MultiValueQueryStringParameters, text.strings)
	t = object(t.member("pathParameters"), h.PathParameters, text.string)
	t = object(t.member("stageVariables"), h.StageVariables, text.string)

	c := &h.RequestContext
	t = append(t.member("requestContext"), '{')
	for _, m := range [...]struct{ name, value string }{
		{"resourceId", c.ResourceID}, {"resourcePath", c.ResourcePath}, {"httpMethod", c.HTTPMethod},
		{"extendedRequestId", c.ExtendedRequestID}, {"requestTime", c.RequestTime}, {"path", c.Path},
		{"accountId", c.AccountID}, {"protocol", c.Protocol}, {"stage", c.Stage}, {"domainPrefix", c.DomainPrefix},
	} {
		t = t.member(m.name).string(m.value)
	}
	t = strconv.AppendInt(t.member("requestTimeEpoch"), c.RequestTimeEpoch, 10)
	t = t.member("requestId").string(c.RequestID)
	t = append(t.member("identity"), '{')
	for _, one := range c.Identity {
		t = t.member(one.name).optional(one.value)
	}
	t = append(t, '}')
	t = t.member("domainName").string(c.DomainName)
	t = t.member("deploymentId").string(c.DeploymentID)
	t = t.member("apiId").string(c.APIID)
	if c.CustomDomain.BasePathMatched != "" {
		t = append(t.member("customDomain"), '{')
		t = append(t.member("basePathMatched").string(c.CustomDomain.BasePathMatched), '}')
	}
	if c.Authorizer != nil {
		var err error
		if t, err = t.member("authorizer").value(c.Authorizer); err != nil {
			return nil, err
		}
	}
	return append(t, '}'), nil
}

// eventSize is the usual length of an event without its body, in bytes.
const eventSize = 3 << 10

func (e *event) text() ([]byte, error) {
	size := eventSize
	if e.Body != nil {
		size += len(*e.Body) + len(*e.Body)/4
	}
	t, err := append(make(text, 0, size), '{').head(&e.head)
	if err != nil {
		return nil, err
	}
	t = t.member("body").optional(e.Body)
	t = strconv.AppendBool(t.member("isBase64Encoded"), e.IsBase64Encoded)
	return append(t, "}\n"...), nil
}

func (e *authorizerEvent) text() ([]byte, error) {
	t := append(make(text, 0, eventSize), '{')
	t = t.member("type").string(e.Type)
	t = t.member("methodArn").string(e.MethodARN)
	t, err := t.head(&e.head)
	return append(t, "}\n"...), err
}
