package mapping

import (
	"errors"
	"testing"

	"github.com/posternhq/postern/internal/aws/lambda"
)

// TestMalformedReplies checks that the errors tell handler authors what to change.
func TestMalformedReplies(t *testing.T) {
	for _, c := range []struct{ answer, want string }{
		{`"ok"`, `expected an object with statusCode, headers and body, not "\"ok\""`},
		{`{"ok":1}`, `unknown field "ok"; expected statusCode, headers, multiValueHeaders, body and isBase64Encoded`},
		{`{"body":{"id":1}}`, `body must be a string, not of the type object; JSON.stringify and json.dumps make one`},
		{`{"isBase64Encoded":"yes"}`, `isBase64Encoded must not be of the type string`},
		{`{"statusCode":"ok"}`, `statusCode "ok" is not a number`},
		{`{"StatusCode":200}`, `unknown field "StatusCode"; expected statusCode, headers, multiValueHeaders, body and isBase64Encoded`},
		{`{"multiValueHeaders":{"a":"b"}}`, `multiValueHeaders: header "a" must be a list of strings, not of the type string`},
		{`{"statusCode":99}`, `statusCode 99 is not 200 to 599`},
	} {
		_, err := (&Integration{}).proxyReply(&Input{}, lambda.Answer{Payload: []byte(c.answer)}, map[string][]string{})
		if want := ErrMalformed.Error() + ": " + c.want; err == nil || err.Error() != want || !errors.Is(err, ErrFunction) {
			t.Errorf("%s:\ngot  %v\nwant %s", c.answer, err, want)
		}
	}
}
