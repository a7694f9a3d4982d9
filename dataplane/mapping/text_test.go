package mapping

import (
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

func TestText(t *testing.T) {
	for _, c := range []struct{ name, body, text string }{
		{"valid", "né €𝄞", "né €𝄞"},
		{"beginning of a JPEG", "\xff\xd8\xff\xe0\x00\x10JFIF", "\uFFFD\uFFFD\uFFFD\uFFFD\x00\x10JFIF"},
		{"beginning of a gzip file", "\x1f\x8b\x08", "\x1f\uFFFD\x08"},
		{"a character that breaks off", "a\xe2\x82b", "a\uFFFDb"},
		{"a character that breaks off at the end", "a\xf0\x9d\x84", "a\uFFFD"},
		{"a real U+FFFD", "\uFFFD", "\uFFFD"},
	} {
		if got := string(Text([]byte(c.body))); got != c.text {
			t.Errorf("%s: got %q, want %q", c.name, got, c.text)
		}
	}
	body := []byte("valid")
	if text := Text(body); &text[0] != &body[0] {
		t.Error("a valid body is copied")
	}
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
