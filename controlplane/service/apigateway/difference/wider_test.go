package difference

import (
	"fmt"
	"strings"
	"testing"
)

func TestWidenings(t *testing.T) {
	const (
		mock  = "responses: {200: {}}, x-amazon-apigateway-integration: {type: mock}"
		proxy = "  /signed/{rest+}: {x-amazon-apigateway-any-method: {security: [{iam: []}], " + mock + "}}\n"
		allow = "{Effect: Allow, Principal: '*', Action: '*', Resource: 'execute-api:/*'}"
		deny  = "{Effect: Deny, Principal: '*', Action: '*', Resource: 'execute-api:/*/GET/signed'}"
	)
	edit := func(old, changed string) string { return strings.Replace(base, old, changed, 1) }
	scopes := func(list string) string { return edit("{pool: []}", "{pool: ["+list+"]}") }
	policy := func(statements string) string {
		return base + "x-amazon-apigateway-policy: {Statement: [" + statements + "]}\n"
	}
	for name, test := range map[string]struct{ before, after, want string }{
		"no change":            {base, base, ""},
		"an added method":      {base, base + "  /new: {get: {" + mock + "}}\n", ""},
		"an added authorizer":  {edit("security: [{who: []}], ", ""), base, ""},
		"a renamed authorizer": {base, strings.ReplaceAll(base, "who:", "whom:"), ""},
		"fewer scopes":         {scopes("a, b"), scopes("a"), ""},
		"an added Deny":        {policy(allow), policy(allow + ", " + deny), ""},
		"a removed authorizer": {base, edit("security: [{who: []}], ", ""), "opens GET /asked to anyone"},
		"a key instead":        {base, edit("{who: []}", "{key: []}"), "opens GET /asked to anyone with an API key."},
		"a removed key":        {base, edit("security: [{key: []}], ", ""), "opens GET /keyed to callers without an API key"},
		"another type":         {base, edit("{iam: []}", "{pool: []}"), "opens GET /signed to callers with a token"},
		"another pool":         {base, edit("[one]", "[one, two]"), "to users of two"},
		"another function":     {base, edit("authorizerUri: a", "authorizerUri: b"), OtherAuthorizer},
		"more scopes":          {scopes("a"), scopes("a, b"), "without the scope a"},
		"no scope":             {scopes("a"), base, "without the scope a"},
		"a shadowing method":   {base + proxy, base + proxy + "  /signed/a: {get: {" + mock + "}}\n", "in place of ANY /signed/{rest+}"},
		"a removed Deny":       {policy(allow + ", " + deny), policy(allow), WiderPolicy},
		"a first Allow":        {base, policy(allow), WiderPolicy},
	} {
		at := Stage{ARN: "arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/"}
		got, err := Widenings(read(t, test.before), read(t, test.after), at)
		if err != nil || (len(got) == 0) != (test.want == "") || !strings.Contains(fmt.Sprint(got), test.want) {
			t.Errorf("%s: got %v and %v, want %q", name, got, err, test.want)
		}
	}
}
