package mapping

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/internal/aws/lambda"
)

// No value of a function's headers is lost, whatever the case of their names. Values from multiValueHeaders
// come first, and a name and value that occur in both maps appear once.
func TestHeadersOfAnswers(t *testing.T) {
	for _, c := range []struct {
		answer string
		want   map[string][]string
	}{
		{`{"headers":{"Set-Cookie":"a=1"},"multiValueHeaders":{"Set-Cookie":["b=2"]}}`, map[string][]string{"Set-Cookie": {"b=2", "a=1"}}},
		{`{"headers":{"Set-Cookie":"a=1","set-cookie":"b=2"}}`, map[string][]string{"Set-Cookie": {"a=1", "b=2"}}},
		{`{"headers":{"x-a":"1","X-A":"3"},"multiValueHeaders":{"X-a":["1","2","2"]}}`, map[string][]string{"X-A": {"1", "2", "2", "3"}}},
		{`{"headers":{"x-long":12345678901234567890,"x-yes":true,"x-none":null},"multiValueHeaders":null}`,
			map[string][]string{"X-Long": {"12345678901234567890"}, "X-Yes": {"true"}}},
	} {
		got := map[string][]string{}
		if _, err := (&Integration{}).proxyReply(&Input{}, lambda.Answer{Payload: []byte(c.answer)}, got); err != nil {
			t.Errorf("converting the function's response %s failed: %v", c.answer, err)
		}
		delete(got, "Content-Type")
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s: -want +got\n%s", c.answer, diff)
		}
	}
}

func TestNumberAsBody(t *testing.T) {
	reply, err := (&Integration{}).proxyReply(&Input{}, lambda.Answer{Payload: []byte(`{"statusCode":200,"body":42}`)}, map[string][]string{})
	if err != nil || string(reply.Body) != "42" {
		t.Errorf("got %q, %v, want the body 42", reply.Body, err)
	}
}

func TestBinaryAnswers(t *testing.T) {
	i, in := &Integration{binary: binaryTypes{"Image/*", "text/x"}}, &Input{Header: map[string][]string{"Accept": {"image/png, */*"}}}
	reply, err := i.proxyReply(in, lambda.Answer{Payload: []byte(`{"body":"aGk=","isBase64Encoded":true}`)}, map[string][]string{})
	if err != nil || string(reply.Body) != "hi" {
		t.Errorf("got %q, %v", reply.Body, err)
	}
	for member, want := range map[string]string{
		`"isBase64Encoded":"true"`:  "hi",
		`"isBase64Encoded":"False"`: "aGk=",
		`"base64Encoded":true`:      "hi",
	} {
		reply, err := i.proxyReply(in, lambda.Answer{Payload: []byte(`{"body":"aGk=",` + member + `}`)}, map[string][]string{})
		if err != nil || string(reply.Body) != want {
			t.Errorf("%s: got %q, %v, want %q", member, reply.Body, err, want)
		}
	}
	// AWS responds with 500 in this case, and with 502 for a malformed reply.
	if _, err = i.proxyReply(in, lambda.Answer{Payload: []byte(`{"body":"no base64!","isBase64Encoded":true}`)}, map[string][]string{}); err == nil || errors.Is(err, ErrFunction) {
		t.Errorf("got %v", err)
	}
	for contentType, want := range map[string]bool{"image/svg+xml; charset=utf-8": true, "text/x": true, "text/xml": false, "imagery/png": false, "": false} {
		if got := i.binary.match(contentType); got != want {
			t.Errorf("%q is binary: %t", contentType, got)
		}
	}
}

type nothing struct{}

func (nothing) ContextValue(string) (string, bool) { return "", false }

// Authorizer handlers index the maps without checking that the maps exist.
func TestEmptyMapsOfAuthorizers(t *testing.T) {
	text, err := AuthorizerEvent(&Input{Context: nothing{}}, "arn", nil)
	var event map[string]any
	if err != nil || json.Unmarshal(text, &event) != nil {
		t.Fatalf("got the event %v and the error %v, want valid JSON", string(text), err)
	}
	for _, name := range []string{"headers", "multiValueHeaders", "queryStringParameters", "multiValueQueryStringParameters", "pathParameters", "stageVariables"} {
		if m, ok := event[name].(map[string]any); !ok || len(m) != 0 {
			t.Errorf("%s is %v, want {}", name, event[name])
		}
	}
}
