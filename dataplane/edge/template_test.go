package edge

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// withMethod adds a method to the private API.
func withMethod(w *world, path string, in *apigatewayv1.Integration) {
	w.stages[0].Routes = append(w.stages[0].Routes, &edgev1.Route{
		ResourceId: "res200", Path: path, HttpMethod: "POST", Method: &apigatewayv1.Method{MethodIntegration: in},
	})
}

// TestTemplatesBothWays sends a request through the templates of an HTTP integration.
func TestTemplatesBothWays(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"url": "`+r.URL.String()+`", "tenant": "`+r.Header.Get("X-Tenant")+`", "got": `+string(body)+`, "items": [{"n": 1}, {"n": 2}]}`)
	}))
	defer backend.Close()
	w := newWorld()
	w.stages[0].Variables = &awsv1.StringMap{Entries: map[string]string{"tenant": "blue"}}
	withMethod(w, "/orders/{id}", &apigatewayv1.Integration{
		Type: proto.String("HTTP"), HttpMethod: proto.String("POST"), Uri: proto.String(backend.URL + "/v1/{order}"),
		RequestTemplates: nullable(`#set($context.requestOverride.path.order = $input.params('id'))` +
			`#set($context.requestOverride.querystring.dry = true)` +
			`#set($context.requestOverride.header.X-Tenant = $stageVariables.tenant)` +
			`{"name": $input.json('$.name'), "q": "$input.params('q')", "stage": "$context.stage", "path": "$context.resourcePath"}`),
		IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {
			StatusCode: proto.String("200"),
			ResponseTemplates: nullable(`#set($root = $input.path('$'))#set($context.responseOverride.status = 202)` +
				`#set($context.responseOverride.header.X-Count = $root.items.size())` +
				`$root.url $root.tenant $root.got.name $root.got.q $root.got.stage $root.got.path #foreach($i in $root.items)$i.n#if($foreach.hasNext),#end#end`),
		}},
	})
	r := start(t, w, nil)
	c := privateCall()
	c.method, c.path, c.body = "POST", "/prod/orders/7%2F8?q=a%20b", `{"name": "Ada"}`
	res := r.must(c)
	const want = "/v1/7%2F8?dry=true blue Ada a b prod /orders/{id} 1,2"
	if res.status != 202 || res.body != want || res.header.Get("X-Count") != "2" {
		t.Errorf("got %d %q, X-Count %q\nwant 202 %q", res.status, res.body, res.header.Get("X-Count"), want)
	}
}

// TestMockEchoes checks that the response template sees the overrides of the request
// template, the only way in which a MOCK can return a part of the request.
func TestMockEchoes(t *testing.T) {
	w := newWorld()
	withMethod(w, "/echo", &apigatewayv1.Integration{
		Type:             proto.String("MOCK"),
		RequestTemplates: nullable(`#set($context.requestOverride.path.body = $input.path('$')){"statusCode": 200}`),
		IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {
			StatusCode: proto.String("200"), ResponseTemplates: nullable(`{"hello": "$context.requestOverride.path.body.name", "from": "$context.identity.sourceIp"}`),
		}},
	})
	r := start(t, w, nil)
	c := privateCall()
	// The body is large enough that an edge would normally stream it without reading it.
	c.method, c.path, c.body = "POST", "/prod/echo", `{"padding": "`+strings.Repeat("x", 100<<10)+`", "name": "Ada"}`
	if res := r.must(c); res.status != 200 || res.body != `{"hello": "Ada", "from": "10.61.0.50"}` {
		t.Errorf("got %d %s", res.status, res.body)
	}
}

// TestTemplateThatFails checks that a template that cannot be rendered causes a 500 response, and that the
// log says why.
func TestTemplateThatFails(t *testing.T) {
	w := newWorld()
	withMethod(w, "/broken", &apigatewayv1.Integration{
		Type:             proto.String("MOCK"),
		RequestTemplates: nullable("{\"statusCode\": 200}\n#set($x = $input.path('$')[3])"),
	})
	var log lockedBuffer
	r := start(t, w, func(c *Config) { c.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
	c := privateCall()
	c.method, c.path, c.body = "POST", "/prod/broken", `[1, 2]`
	if res := r.must(c); res.status != 500 || !strings.Contains(res.body, "Internal server error") {
		t.Errorf("got %d %s", res.status, res.body)
	}
	if want := "line 2, column 27: the list has 2 items, and none at index 3"; !strings.Contains(log.String(), want) {
		t.Errorf("the log lacks %q:\n%s", want, log.String())
	}
}
