package access

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

func TestSharedOpeningsEqualSeparateSearches(t *testing.T) {
	const prefix = "arn:aws:execute-api:us-west-2:123456789012:"
	r := rand.New(rand.NewPCG(1, 2))
	draw := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	drawPolicy := func(api string) string {
		statement := func(effect string) string {
			resource := prefix + draw(api+"/*", api+"/*", api+"/prod/*", "aaaa*", "bbbbbbbbbb/*", api+"/*/GET/pets")
			condition := draw("", "", `"StringEquals": {"aws:Referer": "shop"}`)
			const form = `{"Effect": %q, "Principal": "*", "Action": "execute-api:Invoke", "Resource": %q, "Condition": {%s}}`
			return fmt.Sprintf(form, effect, resource, condition)
		}
		return `{"Statement": [` + statement("Allow") + draw("", "", ","+statement("Deny")) + "]}"
	}
	var shared sharedOpenings
	for range 300 {
		api := draw("aaaaaaaaaa", "bbbbbbbbbb", "cccccccccc")
		stageARN := prefix + api + draw("/prod/", "/test/")
		d, err := policy.Parse([]byte(drawPolicy(api)))
		if err != nil {
			t.Fatal(err)
		}
		e := entrance{endpointPolicy: draw("", "", "", drawPolicy("aaaaaaaaaa"))}
		var methods []DeployedMethod
		for _, path := range []string{"/pets", "/toys/{id}"}[:1+r.IntN(2)] {
			settings := &apigatewayv1.Method{AuthorizationType: new(draw("NONE", "NONE", "AWS_IAM", "CUSTOM"))}
			methods = append(methods, DeployedMethod{Method{Verb: draw("GET", "POST"), Path: path}, settings})
		}
		describe := func(o opening) string {
			hasReferer := slices.ContainsFunc(o.examples, func(r Request) bool { return r.headers["Referer"] == "shop" })
			return fmt.Sprint(o.anonymous, o.withCredentials, o.withToken, hasReferer)
		}
		got := shared.of(d, methods, stageARN, e)
		if want := openingOf(d, methods, stageARN, e); describe(got) != describe(want) {
			t.Fatalf("%s at %s behind %q: got %+v, want %+v", d.Text(), stageARN, e.endpointPolicy, got, want)
		}
		for _, example := range got.examples {
			if !slices.ContainsFunc(methods, func(m DeployedMethod) bool { return m.Verb == example.Verb }) {
				t.Fatalf("%+v is no request to any of %v", example, methods)
			}
		}
	}
}
