package mapping

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

func TestText(t *testing.T) {
	for _, c := range []struct{ name, body, text, sized string }{
		{"valid", "né €𝄞", "né €𝄞", "né €𝄞"},
		{"beginning of a JPEG", "\xff\xd8\xff\xe0\x00\x10JFIF", "\uFFFD\uFFFD\uFFFD\uFFFD\x00\x10JFIF", "????\x00\x10JFIF"},
		{"beginning of a gzip file", "\x1f\x8b\x08", "\x1f\uFFFD\x08", "\x1f?\x08"},
		{"a character that breaks off", "a\xe2\x82b", "a\uFFFDb", "a??b"},
		{"a character that breaks off at the end", "a\xf0\x9d\x84", "a\uFFFD", "a???"},
		{"a real U+FFFD", "\uFFFD", "\uFFFD", "\uFFFD"},
	} {
		if got := string(Text([]byte(c.body))); got != c.text {
			t.Errorf("%s: got %q, want %q", c.name, got, c.text)
		}
		if got := inParts(c.body, 1, true); got != c.sized {
			t.Errorf("%s, of a fixed length: got %q, want %q", c.name, got, c.sized)
		}
	}
	body := []byte("valid")
	if text := Text(body); &text[0] != &body[0] {
		t.Error("a valid body is copied")
	}
}

// inParts converts a body that arrives in parts.
func inParts(body string, size int, sized bool) string {
	var out, part []byte
	for b := []byte(body); ; {
		n := min(size, len(b))
		part, b = append(part, b[:n]...), b[n:]
		text, rest := TextPart(slices.Clone(part), len(b) == 0, sized)
		out, part = append(out, text...), part[len(part)-rest:]
		if len(b) == 0 {
			return string(out)
		}
	}
}

// A body converts to the same text however it is split into parts.
func FuzzTextInParts(f *testing.F) {
	f.Add([]byte("né €𝄞 \xff\xe2\x82 \xed\xa0\x80 \xf0\x9d\x84"), uint8(1))
	f.Add([]byte("\xf4\x90\x80\x80\xc0\x80"), uint8(3))
	f.Fuzz(func(t *testing.T, body []byte, size uint8) {
		whole := string(Text(bytes.Clone(body)))
		if got := inParts(string(body), int(size)+1, false); got != whole {
			t.Errorf("%q in parts of %d: got %q, want %q", body, size+1, got, whole)
		}
		if got := inParts(string(body), int(size)+1, true); len(got) != len(body) || strings.ToValidUTF8(got, "") != got {
			t.Errorf("%q of a fixed length: got %q", body, got)
		}
	})
}

// Templates cannot read a binary body. If all media types are binary, even preflight requests, which have
// no body, fail until the integration converts to text.
func TestTemplateOfABinaryBody(t *testing.T) {
	for _, c := range []struct {
		name, contentType, handling string
		binary                      []string
		want                        error
	}{
		{"text", "", "", []string{"image/png"}, nil},
		{"everything is binary", "", "", []string{"*/*"}, errBinary},
		{"everything is binary, and stays so", "", toBinary, []string{"*/*"}, errBinary},
		{"JSON is binary, and the default", "", "", []string{"application/json"}, errBinary},
		{"converted", "", toText, []string{"*/*"}, nil},
	} {
		i := Compile(&apigatewayv1.Integration{
			Type: new(Mock), RequestTemplates: templates("application/json", `{"statusCode": 200}`), ContentHandling: &c.handling,
			IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {StatusCode: new("200")}},
		}, API{BinaryTypes: c.binary})
		if _, err := i.Mock(&Input{Method: "OPTIONS"}, map[string][]string{}); err != c.want {
			t.Errorf("%s: %v, want %v", c.name, err, c.want)
		}
	}
}

// A template sees the body as it was converted.
func TestTemplateSeesTheConvertedBody(t *testing.T) {
	i := Compile(&apigatewayv1.Integration{
		Type: new(HTTP), Uri: new("http://backend.example"), ContentHandling: new(toText), RequestTemplates: templates("image/png", `{"file": "$input.body"}`),
	}, API{BinaryTypes: []string{"image/png"}})
	out, err := i.Request(&Input{Method: "POST", Header: map[string][]string{"Content-Type": {"image/png"}}, Body: []byte("\x00\xff")})
	if err != nil || string(out.Body) != `{"file": "AP8="}` {
		t.Errorf("got %s, %v", out.Body, err)
	}
}
