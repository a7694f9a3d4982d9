package authorizer

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/internal/aws/lambda"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	"github.com/posternhq/postern/test/poll"
)

func plan(change func(*apigatewayv1.Authorizer)) *Plan {
	a := &apigatewayv1.Authorizer{
		Type: proto.String("TOKEN"), IdentitySource: proto.String("method.request.header.Auth"),
		AuthorizerUri: proto.String("arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:${stageVariables.fn}/invocations"),
	}
	change(a)
	return Compile(a, "api0000001/prod", map[string]string{"fn": "gate"})
}

func TestCompileSaysWhatIsWrong(t *testing.T) {
	if p := plan(func(*apigatewayv1.Authorizer) {}); p.Broken() != nil || !strings.HasSuffix(p.Function, ":gate") {
		t.Fatalf("function %s: %v", p.Function, p.Broken())
	}
	for want, change := range map[string]func(*apigatewayv1.Authorizer){
		"type NEW":                     func(a *apigatewayv1.Authorizer) { a.Type = proto.String("NEW") },
		"authorizerUri":                func(a *apigatewayv1.Authorizer) { a.AuthorizerUri = proto.String("https://example.com") },
		`stage variable "other"`:       func(a *apigatewayv1.Authorizer) { a.AuthorizerUri = proto.String("${stageVariables.other}") },
		"needs one header":             func(a *apigatewayv1.Authorizer) { a.IdentitySource = nil },
		"unknown source":               func(a *apigatewayv1.Authorizer) { a.IdentitySource = proto.String("header.Auth") },
		"identityValidationExpression": func(a *apigatewayv1.Authorizer) { a.IdentityValidationExpression = proto.String("(") },
	} {
		if err := plan(change).Broken(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// Without a cache, the function of a REQUEST authorizer may decide requests that carry no identity.
func TestIdentify(t *testing.T) {
	request := func(a *apigatewayv1.Authorizer) {
		a.Type, a.IdentitySource = proto.String("REQUEST"), proto.String("method.request.header.Auth, method.request.querystring.k")
	}
	uncached := func(a *apigatewayv1.Authorizer) { request(a); a.AuthorizerResultTtlInSeconds = proto.Int32(0) }
	full, half := mapping.Input{Header: map[string][]string{"Auth": {"a"}}, RawQuery: "k=b"}, mapping.Input{Header: map[string][]string{"Auth": {"a"}}}
	for _, c := range []struct {
		name   string
		change func(*apigatewayv1.Authorizer)
		in     mapping.Input
		ok     bool
		want   string
	}{
		{"all", request, full, true, "a b"},
		{"one missing", request, half, false, ""},
		{"one missing, no cache", uncached, half, true, "a "},
		{"token", func(*apigatewayv1.Authorizer) {}, half, true, "a"},
		{"no token", func(a *apigatewayv1.Authorizer) { a.AuthorizerResultTtlInSeconds = proto.Int32(0) }, mapping.Input{}, false, ""},
	} {
		if got, ok := plan(c.change).Identify(&c.in); ok != c.ok || ok && strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, %v", c.name, got, ok)
		}
	}
}

func TestParse(t *testing.T) {
	const doc = `"policyDocument":{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"*","Resource":"*"}}`
	const context = `"context":{"n":12345678901234567890,"b":true,"s":"x","z":null}`
	for _, c := range []struct{ name, answer, want string }{
		{"good", `{"principalId":"a",` + context + `,` + doc + `,"other":[]}`, ""},
		{"principal is a number", `{"principalId":12345678901234567890,` + context + `,` + doc + `}`, ""},
		{"no resources", `{"principalId":"a",` + context + `,` + strings.Replace(doc, `"Resource":"*"`, `"Resource":[]`, 1) + `}`, ""},
		{"list in the context", `{"principalId":"a","context":{"l":[]},` + doc + `}`, `context: "l"`},
		{"no principal", `{` + doc + `}`, "no principalId"},
		{"principal is an object", `{"principalId":{},` + doc + `}`, "principalId must be a string"},
		{"another letter case", `{"PrincipalId":"a",` + doc + `}`, "no principalId"},
		{"no policy", `{"principalId":"a"}`, "has no policyDocument"},
		{"nothing", `null`, "expected an object"},
	} {
		got, err := Parse(lambda.Answer{Payload: []byte(c.answer)})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Parse error = %v, want %q (empty for none)", c.name, err, c.want)
		}
		if err == nil && (got.Context["n"] != "12345678901234567890" || got.Context["b"] != "true" || got.Context["s"] != "x" || len(got.Context) != 4) {
			t.Errorf("%s: context %v", c.name, got.Context)
		}
		if err == nil {
			if value, found := got.Event(0).(map[string]any)["z"]; !found || value != nil {
				t.Errorf("%s: the event has %v, want a null for z", c.name, got.Event(0))
			}
		}
	}
	if _, err := Parse(lambda.Answer{Failed: true, Message: "Unauthorized"}); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("Unauthorized: got %v", err)
	}
}

// Concurrent requests from one caller share a call, and errors are not cached. A cached response is never
// used for another authorizer or identity.
func TestAnswers(t *testing.T) {
	var answers Answers
	p, now := plan(func(*apigatewayv1.Authorizer) {}), time.Unix(1000, 0)
	release, calls := make(chan struct{}), make(chan struct{}, 10)
	want := &Answer{}
	var all sync.WaitGroup
	for range 5 {
		all.Go(func() {
			got, err := answers.Of(p, []string{"a"}, Freshness{Now: now}, func() (*Answer, error) {
				calls <- struct{}{}
				<-release
				return want, nil
			})
			if got != want || err != nil {
				t.Errorf("got %v, %v", got, err)
			}
		})
	}
	poll.Until(t, "a call is under way", func() bool { return len(calls) == 1 })
	close(release)
	all.Wait()
	if len(calls) != 1 {
		t.Errorf("%d calls for one caller", len(calls))
	}
	failure := errors.New("down")
	ask := func(p *Plan, identity string, at time.Time) (asked bool) {
		_, err := answers.Of(p, []string{identity}, Freshness{Now: at}, func() (*Answer, error) {
			asked = true
			return nil, failure
		})
		if asked != errors.Is(err, failure) {
			t.Errorf("asked %v, %v", asked, err)
		}
		return asked
	}
	other := plan(func(a *apigatewayv1.Authorizer) { a.Name = proto.String("changed") })
	same := &apigatewayv1.Authorizer{
		Type: proto.String("TOKEN"), IdentitySource: proto.String("method.request.header.Auth"),
		AuthorizerUri: proto.String("arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:${stageVariables.fn}/invocations"),
	}
	stage := Compile(same, "api0000001/test", map[string]string{"fn": "gate"})
	canary := Compile(same, "api0000001/prod", map[string]string{"fn": "strict"})
	for _, c := range []struct {
		name     string
		plan     *Plan
		identity string
		at       time.Time
		asked    bool
	}{
		{"kept", p, "a", now.Add(defaultTTL - 1), false},
		{"too old", p, "a", now.Add(defaultTTL), true},
		{"failed before", p, "a", now.Add(defaultTTL), true},
		{"another caller", p, "b", now, true},
		{"changed authorizer", other, "a", now, true},
		{"another stage", stage, "a", now, true},
		{"another function by a variable", canary, "a", now, true},
	} {
		if got := ask(c.plan, c.identity, c.at); got != c.asked {
			t.Errorf("%s: asked %v", c.name, got)
		}
	}
}

func TestAnswersAreBounded(t *testing.T) {
	var answers Answers
	p, now := plan(func(*apigatewayv1.Authorizer) {}), time.Unix(1000, 0)
	for i := range maxKept + 100 {
		ask := func() (*Answer, error) { return &Answer{}, nil }
		if _, err := answers.Of(p, []string{time.Duration(i).String()}, Freshness{Now: now}, ask); err != nil {
			t.Fatal(err)
		}
	}
	if n := answers.kept.Len(); n > maxKept {
		t.Errorf("%d answers are kept", n)
	}
}
