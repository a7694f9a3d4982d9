package edge

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/listen"
	"github.com/posternhq/postern/dataplane/vpce"
	"github.com/posternhq/postern/internal/aws/apikey"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// orderModel is the model of the order that the template benchmark uses.
const orderModel = `{"type": "object", "required": ["id", "items"], "properties": {"id": {"type": "string", "maxLength": 40}, "total": {"type": "number"},
"items": {"type": "array", "minItems": 1, "items": {"type": "object", "required": ["sku", "count"], "properties": {"count": {"type": "integer", "minimum": 0}}}}}}`

// laden returns an edge and a request that uses many of its features: an API key with a limit, body
// validation, and request and response templates.
func laden(t testing.TB) (e *Edge, head *http.Request, body []byte) {
	t.Helper()
	body, err := os.ReadFile("../mapping/template/testdata/order.json")
	if err != nil {
		t.Fatal(err)
	}
	template, err := os.ReadFile("../mapping/template/testdata/order.vtl")
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld()
	withMethod(w, "/orders", &apigatewayv1.Integration{
		Type:             proto.String("MOCK"),
		RequestTemplates: nullable("{\"statusCode\": 200, \"order\":\n" + string(template) + "}"),
		IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {
			StatusCode: proto.String("200"), ResponseTemplates: nullable(`{"stage": "$context.stage"}`),
		}},
	})
	s := w.stages[0]
	s.RequestValidators = []*apigatewayv1.RequestValidator{{Id: proto.String("v1"), ValidateRequestBody: proto.Bool(true)}}
	s.Models = []*apigatewayv1.Model{{Name: proto.String("order"), Schema: proto.String(orderModel)}}
	m := s.Routes[len(s.Routes)-1].Method
	m.ApiKeyRequired, m.RequestValidatorId = proto.Bool(true), proto.String("v1")
	m.RequestModels = &awsv1.StringMap{Entries: map[string]string{"application/json": "order"}}
	w.plans = []*edgev1.UsagePlan{{
		Id: "p1", Account: account, Region: region, ApiStages: []*apigatewayv1.ApiStage{{ApiId: proto.String(privateAPI), Stage: proto.String("prod")}},
		Throttle: &apigatewayv1.ThrottleSettings{RateLimit: proto.Float64(1e9), BurstLimit: proto.Int32(1e9)},
	}}
	hash := apikey.Hash(account, region, "a key")
	w.planKeys = []*edgev1.UsagePlanKey{{UsagePlanId: "p1", Id: "k1", Account: account, Region: region, ValueHash: hash[:]}}

	head, err = http.NewRequestWithContext(listen.WithArrival(t.Context(), func() *vpce.Arrival { return viaA }), http.MethodPost, "https://"+privateHost+"/prod/orders", nil)
	if err != nil {
		t.Fatal(err)
	}
	head.RequestURI, head.ContentLength = "/prod/orders", int64(len(body))
	head.Header = http.Header{"User-Agent": {"test"}, "X-Api-Key": {"a key"}, "Content-Type": {"application/json"}, "Content-Length": {"1"}}
	return w.edge(t), head, body
}

// discarded is a response that nobody reads.
type discarded struct {
	header http.Header
	status int
}

func (d *discarded) Header() http.Header         { return d.header }
func (d *discarded) WriteHeader(status int)      { d.status = status }
func (d *discarded) Write(p []byte) (int, error) { return len(p), nil }

// BenchmarkLaden measures the edge's own work for the request from laden, without TLS and HTTP.
func BenchmarkLaden(b *testing.B) {
	e, head, body := laden(b)
	in := bytes.NewReader(body)
	b.ReportAllocs()
	for b.Loop() {
		r := *head
		in.Reset(body)
		r.Header, r.Body = head.Header.Clone(), io.NopCloser(in)
		w := discarded{header: http.Header{}}
		if e.ServeHTTP(&w, &r); w.status != 200 {
			b.Fatalf("status %d", w.status)
		}
	}
}
