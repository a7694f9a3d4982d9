package difference

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/dataplane/policy/diff"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const base = `openapi: 3.0.1
info: {title: Shop}
components:
  schemas: {Pet: {type: object}}
  securitySchemes:
    key: {type: apiKey, name: x-api-key, in: header}
    iam: {type: apiKey, name: Authorization, in: header, x-amazon-apigateway-authtype: awsSigv4}
    who: {type: apiKey, name: Authorization, in: header, x-amazon-apigateway-authtype: custom, x-amazon-apigateway-authorizer: {type: token, authorizerUri: a}}
    pool: {type: apiKey, name: Authorization, in: header, x-amazon-apigateway-authtype: cognito_user_pools, x-amazon-apigateway-authorizer: {type: cognito_user_pools, providerARNs: [one]}}
    login: {type: apiKey, name: Authorization, in: header, x-amazon-apigateway-authorizer: {type: jwt, jwtConfiguration: {
      defaultAlgorithms: [RS256],
      issuers: [{issuer: idp, audiences: [app], additionalClaims: [{claimName: team, required: true, expectedValues: [red]}]}]}}}
paths:
  /jwt: {get: {responses: {200: {}}, security: [{login: []}], x-amazon-apigateway-integration: {type: mock}}}
  /open: {get: {responses: {200: {}}, x-amazon-apigateway-integration: {type: mock}}}
  /signed: {get: {responses: {200: {}}, security: [{iam: []}], x-amazon-apigateway-integration: {type: mock}}}
  /keyed: {get: {responses: {200: {}}, security: [{key: []}], x-amazon-apigateway-integration: {type: mock}}}
  /asked: {get: {responses: {200: {}}, security: [{who: []}], x-amazon-apigateway-integration: {type: mock}}}
  /users: {get: {responses: {200: {}}, security: [{pool: []}], x-amazon-apigateway-integration: {type: mock}}}
`

func read(t *testing.T, text string) *statev1.Deployment {
	t.Helper()
	d, err := openapi.Parse([]byte(text), "123456789012", "us-west-2")
	if err != nil {
		t.Fatal(err)
	}
	a := d.API(openapi.Options{APIID: "abcde12345"})
	if len(a.Errors) > 0 {
		t.Fatal(a.Errors)
	}
	return a.Content
}

var at = Stage{ARN: "arn:aws:execute-api:us-west-2:123456789012:abcde12345/prod/"}

func TestOf(t *testing.T) {
	for _, tt := range []struct {
		name            string
		edit            []string // old and new text, in pairs
		changes, access []string
	}{
		{"nothing", nil, nil, nil},
		{"method comes and another goes", []string{"/open: {get:", "/open: {put:"},
			[]string{"GET /open is gone", "PUT /open is new"}, []string{"gained by anyone: PUT /open", "lost by anyone: GET /open"}},
		{"integration", []string{"/open: {get: {responses: {200: {}}, x-amazon-apigateway-integration: {type: mock", "/open: {get: {responses: {200: {}}, x-amazon-apigateway-integration: {type: mock, passthroughBehavior: never"},
			[]string{"GET /open: other integration"}, nil},
		{"signature no longer needed", []string{"security: [{iam: []}], ", ""},
			[]string{"GET /signed: other authorization"}, []string{"gained by anyone: GET /signed"}},
		{"another kind of caller", []string{"[{iam: []}]", "[{who: []}]"}, []string{"GET /signed: other authorization"},
			[]string{"gained by callers whom the authorizer who admits: GET /signed", "lost by callers with a signature: GET /signed"}},
		{"key needed", []string{"[{iam: []}]", "[{iam: [], key: []}]"},
			[]string{"GET /signed: other authorization"}, []string{"lost by callers without an API key: GET /signed"}},
		{"key no longer needed, but a signature", []string{"[{key: []}]", "[{iam: []}]"}, []string{"GET /keyed: other authorization"},
			[]string{"gained by callers without an API key: GET /keyed", "lost by everyone but callers with a signature: GET /keyed"}},
		{"scopes", []string{"[{pool: []}]", "[{pool: [read]}]"}, []string{"GET /users: other authorization"},
			[]string{"gained by callers with a token for the authorizer pool and the scope read: GET /users", "lost by callers with a token for the authorizer pool: GET /users"}},
		{"JWT no longer needed", []string{"security: [{login: []}], ", ""},
			[]string{"GET /jwt: other authorization"}, []string{"gained by anyone: GET /jwt"}},
		{"audience and algorithm", []string{"[app]", "[app, web]", "[RS256]", "[RS256, ES256]"}, []string{"authorizer login has changed"},
			[]string{
				"gained by callers with a token from idp for web: GET /jwt",
				"gained by callers with a token that is signed with ES256: GET /jwt",
			}},
		{"claim rule", []string{", required: true, expectedValues: [red]", ""}, []string{"authorizer login has changed"},
			[]string{
				"gained by callers with a token from idp whose claim team is not red: GET /jwt",
				"gained by callers with a token from idp without the claim team: GET /jwt",
			}},
		{"pools", []string{"[one]", "[two]"}, []string{"authorizer pool has changed"}, []string{"gained by users of two: GET /users", "lost by users of one: GET /users"}},
		{"function of an authorizer", []string{"authorizerUri: a", "authorizerUri: b"}, []string{"authorizer who has changed"},
			[]string{"may change for callers about whom the authorizer who decides: it has changed: GET /asked"}},
		{"model and name", []string{"Pet: {type: object}", "Dog: {type: object}", "title: Shop", "title: Store"}, []string{"model Dog is new", "model Pet is gone", "other name"}, nil},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d, err := Of(read(t, base), read(t, strings.NewReplacer(tt.edit...).Replace(base)), at)
			if err != nil {
				t.Fatal(err)
			}
			var access []string
			for _, a := range d.Access {
				access = append(access, a.String()+": "+strings.Join(a.Methods, ", "))
			}
			if diff := cmp.Diff(append([]string{}, tt.changes...), d.Changes); diff != "" {
				t.Errorf("the result differs from the expected value:\n%s", diff)
			}
			if diff := cmp.Diff(tt.access, access); diff != "" {
				t.Errorf("the result differs from the expected value:\n%s", diff)
			}
			if d.None() != (tt.changes == nil) || d.Policy != nil {
				t.Errorf("none: %v, policy: %v", d.None(), d.Policy)
			}
		})
	}
}

// Whitespace, the order of keys and an explicit default TTL do not count as differences.
func TestEqualTexts(t *testing.T) {
	of := func(schema string, ttl *int32) *statev1.Deployment {
		return &statev1.Deployment{
			Models:      []*apigatewayv1.Model{{Name: new("Pet"), Schema: &schema}},
			Authorizers: []*apigatewayv1.Authorizer{{Name: new("who"), Type: new("TOKEN"), AuthorizerResultTtlInSeconds: ttl}},
		}
	}
	const schema = `{"type": "object", "required": ["b", "a"], "properties": {"a": {"maximum": 10000000000000000001, "type": "number", "enum": [2, 1]}}}`
	for other, same := range map[string]bool{
		`{"properties":{"a":{"type":"number","maximum":10000000000000000001,"enum":[1,2]}},"type":"object","required":["a","b"]}`: true,
		`{"properties":{"a":{"type":"number","maximum":10000000000000000002,"enum":[1,2]}},"type":"object","required":["a","b"]}`: false,
		`{"properties":{"a":{"type":"number","maximum":10000000000000000001,"enum":[1,2]}},"type":"object","required":["a","c"]}`: false,
	} {
		d, err := Of(of(schema, nil), of(other, new(int32(300))), at)
		if err != nil || d.None() != same {
			t.Errorf("difference from %s = %v, %v; want equal = %v", other, d, err, same)
		}
	}
}

// The order of keys in unnamed models does not count as a difference either.
func TestEqualSchemasInPlace(t *testing.T) {
	const definition = `openapi: 3.0.1
paths:
  /x:
    post:
      requestBody: {content: {application/json: {schema: {type: object, required: [a], properties: {a: {type: string}}}}}}
      responses: {"200": {content: {application/json: {schema: {type: array, minItems: 1}}}}}
`
	for other, same := range map[string]bool{
		"{required: [a], properties: {a: {type: string}}, type: object}":  true,
		"{required: [a], properties: {a: {type: integer}}, type: object}": false,
	} {
		after := strings.Replace(definition, "{type: object, required: [a], properties: {a: {type: string}}}", other, 1)
		after = strings.Replace(after, "{type: array, minItems: 1}", "{minItems: 1, type: array}", 1)
		d, err := Of(read(t, definition), read(t, after), at)
		if err != nil || d.None() != same {
			t.Errorf("difference from %s = %+v, %v; want equal = %v", other, d, err, same)
		}
	}
}

func TestPolicies(t *testing.T) {
	with := func(condition string) string {
		return base + `x-amazon-apigateway-policy: {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: "*", Action: execute-api:Invoke, Resource: execute-api:/*` + condition + `}]}` + "\n"
	}
	one, two := with(`, Condition: {StringEquals: {aws:SourceVpce: vpce-1}}`), with(`, Condition: {StringEquals: {aws:SourceVpce: [vpce-1, vpce-2]}}`)
	for _, tt := range []struct {
		name          string
		before, after string
		private       bool
		verdict       diff.Verdict
		gained, lost  bool
	}{
		{"another endpoint", one, two, true, diff.Different, true, false},
		{"an endpoint less", two, one, true, diff.Different, false, true},
		{"an Allow for all overrides a silent authorizer", base, with(""), false, diff.Different, true, false},
		{"a private API without a policy is closed", base, with(""), true, diff.Different, true, false},
		{"no longer open", base, one, false, diff.Different, false, true},
	} {
		d, err := Of(read(t, tt.before), read(t, tt.after), Stage{Private: tt.private, ARN: at.ARN})
		if err != nil {
			t.Fatal(err)
		}
		if p := d.Policy; p == nil || p.Verdict != tt.verdict || (p.NewlyAllowed != nil) != tt.gained || (p.NewlyDenied != nil) != tt.lost {
			t.Errorf("%s: policy difference = %v, want verdict %v, newly allowed = %v, newly denied = %v",
				tt.name, p, tt.verdict, tt.gained, tt.lost)
		}
		if changed := slices.Contains(d.Changes, "other resource policy"); changed != (tt.verdict != diff.Equal) || d.None() == changed {
			t.Errorf("%s: changes %q", tt.name, d.Changes)
		}
	}
}
