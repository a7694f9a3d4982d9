package edge

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/integration"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// validated makes methods validate their requests, in some cases against models that refer to other models.
func validated(w *world, backend string) *world {
	proxied(w, backend)
	s := w.stages[0]
	s.RequestValidators = []*apigatewayv1.RequestValidator{{Id: proto.String("valid1"), ValidateRequestBody: proto.Bool(true), ValidateRequestParameters: proto.Bool(true)}}
	model := func(name, schema string) *apigatewayv1.Model {
		return &apigatewayv1.Model{Name: &name, Schema: &schema}
	}
	s.Models = []*apigatewayv1.Model{
		model("sum", `{"$schema": "http://json-schema.org/draft-04/schema#", "type": "object", "properties": {"a": {"type": "number"}, "b": {"type": "number"}}, "required": ["a", "b"]}`),
		model("sums", `{"type": "array", "items": {"$ref": "https://apigateway.amazonaws.com/restapis/`+privateAPI+`/models/sum"}}`),
		model("broken", `{"$ref": "https://example.com/schema.json"}`),
	}
	check := func(m *apigatewayv1.Method, models map[string]string) {
		m.RequestValidatorId, m.RequestModels = proto.String("valid1"), &awsv1.StringMap{Entries: models}
	}
	check(w.route(0, "ANY", "/proxy/{proxy+}").Method, map[string]string{"application/json": "sums", "application/xml": "broken"})
	check(w.route(0, "POST", "/pets").Method, map[string]string{"$default": "sum"})
	w.route(0, "POST", "/pets").Method.MethodIntegration.RequestTemplates.Entries["$default"] = &awsv1.NullableString{Value: proto.String(`{"statusCode": 201}`)}
	m := w.route(0, "GET", "/pets").Method
	check(m, nil)
	m.RequestParameters = &awsv1.BoolMap{Entries: map[string]bool{
		"method.request.querystring.q": true, "method.request.header.X-Name": true, "method.request.header.X-Other": false,
	}}
	return w
}

func TestValidation(t *testing.T) {
	var got string
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		got = string(body)
		_, _ = io.WriteString(w, "ok")
	}))
	defer backend.Close()
	w := validated(newWorld(), backend.URL)
	w.stages[0].GatewayResponses = []*apigatewayv1.GatewayResponse{gatewayResponse("BAD_REQUEST_BODY", "422", `{"errors":"$context.error.validationErrorString"}`)}
	own := w.edge(t)
	w.stages[0].GatewayResponses = nil
	e := w.edge(t)
	const invalid = `{"message": "Invalid request body"}`
	long := `[` + strings.Repeat(`{"a":1,"b":2},`, 2000) + `{"a":1,"b":2}]`
	for _, c := range []struct {
		name, method, path, contentType, body string
		status                                int
		answer                                string
	}{
		{"valid", "POST", "/proxy/x", "application/json; charset=utf-8", `[{"a":1,"b":2}]`, 200, "ok"},
		{"valid, without a type", "POST", "/proxy/x", "", `[]`, 200, "ok"},
		{"valid and long", "POST", "/proxy/x", "application/json", long, 200, "ok"},
		{"a value is missing", "POST", "/proxy/x", "application/json", `[{"a":1}]`, 400, invalid},
		{"no JSON", "POST", "/proxy/x", "application/json", `a=1`, 400, invalid},
		{"empty", "POST", "/proxy/x", "application/json", ``, 400, invalid},
		{"of a type without a model", "POST", "/proxy/x", "text/plain", `a=1`, 200, "ok"},
		{"of a type whose model can't be used", "POST", "/proxy/x", "application/xml", `<a/>`, 500, bodyInternal},
		{"of any type", "POST", "/pets", "text/plain", `{"a":1,"b":2}`, 201, `{"mock":201}`},
		{"of any type, invalid", "POST", "/pets", "text/plain", `{"a":1,"b":"2"}`, 400, invalid},

		{"parameters", "GET", "/pets?q=1", "", ``, 400, `{"message": "Missing required request parameters: [X-Name]"}`},
		{"blank parameter", "GET", "/pets?q=", "", ``, 400, `{"message": "Missing required request parameters: [X-Name, q]"}`},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := httptest.NewRequest(c.method, "https://"+privateHost+"/prod"+c.path, strings.NewReader(c.body))
			if c.contentType != "" {
				r.Header.Set("Content-Type", c.contentType)
			}
			got = ""
			res := serveFrom(e, viaA, r)
			if res.Code != c.status || res.Body.String() != c.answer {
				t.Errorf("got %d %s", res.Code, res.Body)
			}
			if c.answer == "ok" && got != c.body {
				t.Errorf("the backend got %d bytes, want %d", len(got), len(c.body))
			}
		})
	}
	r := httptest.NewRequest("POST", petsURL, strings.NewReader(`{"a":1}`))
	if res := serveFrom(own, viaA, r); res.Code != 422 || res.Body.String() != `{"errors":"[object has missing required properties ([\"b\"])]"}` {
		t.Errorf("own answer: %d %s", res.Code, res.Body)
	}
	r = httptest.NewRequest("POST", petsURL, io.MultiReader(strings.NewReader(strings.Repeat(" ", integration.MaxBody)), strings.NewReader(`{}`)))
	if res := serveFrom(e, viaA, r); res.Code != 413 {
		t.Errorf("too large: %d %s", res.Code, res.Body)
	}
	if n := e.cfg.Backends.Requests().MemoryUsed(); n != 0 {
		t.Errorf("%d bytes are still counted", n)
	}
}
