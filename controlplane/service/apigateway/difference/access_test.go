package difference

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/dataplane/route"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// withMethods returns an API with methods such as "GET /pets AWS_IAM".
func withMethods(methods ...string) *statev1.Deployment {
	d := &statev1.Deployment{}
	for _, method := range methods {
		words := strings.Fields(method)
		d.Resources = append(d.Resources, &apigatewayv1.Resource{
			Path:            &words[1],
			ResourceMethods: methodsByName{words[0]: {AuthorizationType: &words[2]}},
		})
	}
	return d
}

func describeAccess(before, after *statev1.Deployment) string {
	var lines []string
	for _, a := range AccessOf(before, after) {
		lines = append(lines, fmt.Sprint(a, a.Methods))
	}
	return strings.Join(lines, "; ")
}

func TestMethodsBesideAProxy(t *testing.T) {
	const proxy = "ANY /{proxy+} NONE"
	for _, c := range []struct{ old, changed, want string }{
		{proxy, "GET /b NONE", ""},
		{proxy, "GET /b AWS_IAM", "lost by everyone but callers with a signature [GET /b]"},
		{"GET /b AWS_IAM", proxy, "gained by anyone [GET /b]"},
		{"GET /b/{id} AWS_IAM", "GET /b/{name} AWS_IAM", ""},
		{"GET no-route AWS_IAM", proxy, "lost by callers with a signature [GET no-route]"},
		{"GET no-route AWS_IAM", "GET no-route NONE", "gained by anyone [GET no-route]"},
	} {
		if got := describeAccess(withMethods(proxy, c.old), withMethods(proxy, c.changed)); got != c.want {
			t.Errorf("from %s to %s: got %q, want %q", c.old, c.changed, got, c.want)
		}
	}
}

// requirementsOf lists the authorization of every short request.
func requirementsOf(d *statev1.Deployment) (all string, err error) {
	methods := methodsOf(d)
	router, err := routerOf(methods)
	paths := []string{"/a", "/b", "/c"}
	for i := 0; err == nil && i < len(paths); i++ {
		for _, verb := range []string{"GET", "PUT"} {
			name, _ := router.Match(paths[i], verb, &route.Params{})
			all += methods[name].GetAuthorizationType() + ","
		}
		if strings.Count(paths[i], "/") < 4 {
			paths = append(paths, paths[i]+"/a", paths[i]+"/b", paths[i]+"/c")
		}
	}
	return all, err
}

func TestAccessChangesExactlyIfARequestsMethodDoes(t *testing.T) {
	for seed := range uint64(1000) {
		r := rand.New(rand.NewPCG(seed, 1))
		pick := func(words ...string) string { return words[r.IntN(len(words))] }
		var methods []string
		for range 2 + r.IntN(5) {
			path := pick("", "/a", "/{x}") + pick("", "/a", "/{x}") + pick("/a", "/b", "/{x}", "/{p+}")
			methods = append(methods, pick("GET ", "ANY ")+path+pick(" NONE", " NONE", " AWS_IAM"))
		}
		before, after := withMethods(methods[1:]...), withMethods(methods...)
		old, _ := requirementsOf(before)
		changed, err := requirementsOf(after)
		if got := describeAccess(before, after); err == nil && (got == "") != (old == changed) {
			t.Errorf("adding the first of %q gives %q", methods, got)
		}
		if got := describeAccess(after, before); err == nil && (got == "") != (old == changed) {
			t.Errorf("removing the first of %q gives %q", methods, got)
		}
	}
}

func TestMeaningsOfAuthorizers(t *testing.T) {
	const function = "authorizerUri: a"
	for _, c := range []struct {
		edit []string
		want string
	}{
		{[]string{"who:", "staff:"}, ""},
		{[]string{"who:", "staff:", function, "authorizerUri: b"}, "gained by callers whom the authorizer staff admits"},
		{[]string{"name: Authorization", "name: authorization"}, ""},
		{[]string{function, function + ", authorizerResultTtlInSeconds: 60"}, ""},
		{[]string{function, function + ", authorizerResultTtlInSeconds: 0"}, "no longer cached"},
		{[]string{"[one]", "[one], authorizerResultTtlInSeconds: 0"}, ""},
		{[]string{function, function + ", authorizerCredentials: b"}, "another role"},
		{[]string{"paths:", "x-amazon-apigateway-api-key-source: AUTHORIZER\npaths:"}, "key source [GET /keyed]"},
	} {
		before, after := read(t, base), read(t, strings.NewReplacer(c.edit...).Replace(base))
		before.RestApi.DisableExecuteApiEndpoint = new(true)
		after.RestApi.DisableExecuteApiEndpoint = new(true)
		if got := describeAccess(before, after); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", c.edit, got, c.want)
		}
	}
}

// A file can name an authorizer that another file defines.
func TestAuthorizerWithoutADefinition(t *testing.T) {
	with := func(name string, scopes ...string) *statev1.Deployment {
		d := withMethods("GET /a CUSTOM")
		d.Resources[0].ResourceMethods["GET"].AuthorizerId = &name
		d.Resources[0].ResourceMethods["GET"].AuthorizationScopes = &awsv1.StringList{Values: scopes}
		d.Authorizers = []*apigatewayv1.Authorizer{{Name: new("defined"), AuthorizerCredentials: new("role")}}
		return d
	}
	if describeAccess(with("defined"), with("foreign")) == "" || describeAccess(with("foreign"), with("defined")) == "" {
		t.Error("an unknown authorizer decides like a known one")
	}
	if got := describeAccess(with("foreign", "read"), with("foreign", "write")); got != "" {
		t.Errorf("a function ignores scopes, but got %q", got)
	}
}

func TestEveryChangeOfAnAuthorizersTypeChangesAccess(t *testing.T) {
	with := func(kind, name string) *statev1.Deployment {
		authorizer := &apigatewayv1.Authorizer{Name: &name, Type: &kind}
		d := withMethods("GET /a " + openapi.AuthorizationType(authorizer))
		d.Resources[0].ResourceMethods["GET"].AuthorizerId = &name
		d.Authorizers = []*apigatewayv1.Authorizer{authorizer}
		return d
	}
	kinds := []string{"TOKEN", "REQUEST", "COGNITO_USER_POOLS", "JWT"}
	for _, from := range kinds {
		for _, to := range kinds {
			for _, name := range []string{"login", "renamed"} {
				if got := describeAccess(with(from, "login"), with(to, name)); (got == "") != (from == to) {
					t.Errorf("from %s to %s with the name %s: got %q", from, to, name, got)
				}
			}
		}
	}
}
