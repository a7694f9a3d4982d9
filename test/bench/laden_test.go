package bench

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/test/tenant"
)

// order is the body of a laden request, of about 1 KB.
func order() string {
	type item struct {
		ID      int    `json:"id"`
		Count   int    `json:"count"`
		Article string `json:"article"`
	}
	var items []item
	for i := range 16 {
		items = append(items, item{i, i % 3, fmt.Sprintf("article number %d of the list", i)})
	}
	body, err := json.Marshal(map[string]any{"customer": map[string]string{"name": "O'Neil"}, "items": items})
	if err != nil {
		panic(err)
	}
	return string(body)
}

const (
	orderModel = `{"$schema": "http://json-schema.org/draft-04/schema#", "type": "object", "required": ["customer", "items"],
"properties": {"customer": {"type": "object", "required": ["name"]},
"items": {"type": "array", "minItems": 1, "items": {"type": "object", "required": ["id", "count"],
"properties": {"id": {"type": "integer"}, "count": {"type": "integer", "minimum": 0}, "article": {"type": "string", "maxLength": 80}}}}}}`

	orderTemplate = `#set($order = $input.path('$'))
#set($total = 0)
#foreach($item in $order.items)
#set($total = $total + $item.count)
#end
{
  "statusCode": 200,
  "requestId": "$context.requestId",
  "stage": "$context.stage",
  "client": "$context.identity.sourceIp",
  "agent": "$util.escapeJavaScript($input.params('User-Agent'))",
  "customer": "$util.escapeJavaScript($order.customer.name)",
  "total": $total,
  "items": [
#foreach($item in $order.items)
    {"id": $item.id, "count": $item.count}#if($foreach.hasNext),#end

#end
  ]
}`
)

// answerTemplate has 20 lines, and renders tenant.Body.
var answerTemplate = "#set($served = true)##\n" + strings.Repeat("#if($context.stage == 'none')#set($served = false)#end##\n", 18) + `{"served":$served}`

// BenchmarkEdgeLaden compares a POST request that uses many features with a bare server that sends the same response.
// The request needs an API key, is counted and throttled by a usage plan, has a validated body of 1 KB, and passes
// through 20-line templates in both directions. The target is half the bare server's rate.
func BenchmarkEdgeLaden(b *testing.B) {
	needsProc(b)
	c := cluster(b, 1, 1)
	t, err := tenant.New(soon(b), c)
	if err != nil {
		b.Fatal(err)
	}
	post := func(path string, in map[string]any) (id string) {
		b.Helper()
		var made struct{ ID string }
		if _, err := tenant.AWS(soon(b), http.DefaultClient, c.Nodes[0].API, "POST", path, in, &made); err != nil {
			b.Fatalf("POST %s: got %v, want success", path, err)
		}
		return made.ID
	}
	post("/restapis/"+t.API+"/models", map[string]any{"name": "Order", "contentType": "application/json", "schema": orderModel})
	validator := post("/restapis/"+t.API+"/requestvalidators", map[string]any{"name": "all", "validateRequestBody": true, "validateRequestParameters": true})
	deploy(b, c, t, "laden",
		call{"PUT", "/methods/POST", map[string]any{
			"authorizationType": "NONE", "apiKeyRequired": true, "requestValidatorId": validator, "requestModels": map[string]string{"application/json": "Order"},
		}},
		call{"PUT", "/methods/POST/responses/200", map[string]any{}},
		call{"PUT", "/methods/POST/integration", map[string]any{"type": "MOCK", "requestTemplates": map[string]string{"application/json": orderTemplate}}},
		call{"PUT", "/methods/POST/integration/responses/200", map[string]any{"responseTemplates": map[string]string{"application/json": answerTemplate}}},
	)
	const value = "a-key-of-the-benchmark"
	key := post("/apikeys", map[string]any{"name": "bench", "enabled": true, "value": value})
	plan := post("/usageplans", map[string]any{
		"name": "bench", "apiStages": []any{map[string]string{"apiId": t.API, "stage": "laden"}},
		"throttle": map[string]any{"rateLimit": 1e6, "burstLimit": 1e6},
	})
	post("/usageplans/"+plan+"/keys", map[string]any{"keyId": key, "keyType": "API_KEY"})
	if r, err := c.Command(soon(b), "wait", "--latest", "--timeout", "30s"); err != nil || r.Exit != 0 {
		b.Fatalf("the command gave %+v and the error %v, want exit code 0", r, err)
	}

	body := order()
	rest := fmt.Sprintf("User-Agent: bench\r\nX-Api-Key: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s", value, len(body), body)
	edge := atEdge(b, c, t, "POST /laden", rest)
	pid, address := startBare(b, barePeer)
	bare := atAddress(b, pid, address)
	for _, client := range bare.conns {
		client.request = []byte("POST /laden HTTP/1.1\r\nHost: bare.test\r\n" + rest)
	}
	for b.Loop() {
		edge.round(b)
		bare.round(b)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(edge.rate(), "edge-req/s")
	b.ReportMetric(bare.rate(), "bare-req/s")
	b.ReportMetric(edge.rate()/bare.rate(), "edge/bare")
	b.ReportMetric(edge.cost(), "edge-µs-cpu/req")
	b.ReportMetric(bare.cost(), "bare-µs-cpu/req")
}

// BenchmarkEdgeFunction measures, one after the other, a function call through an edge, a direct call to the function's
// endpoint, and a request that the same edge answers by itself. The target is that the first takes 100 µs more than the
// other two together.
func BenchmarkEdgeFunction(b *testing.B) {
	needsProc(b)
	_, backend := startBare(b, bareBehind)
	c := cluster(b, 1, 1)
	t, err := tenant.New(soon(b), c)
	if err != nil {
		b.Fatal(err)
	}
	const arn = "arn:aws:lambda:us-west-2:123456789012:function:bench"
	if r, err := c.Command(soon(b), "function", "set", arn, "http://"+backend); err != nil || r.Exit != 0 {
		b.Fatalf("the command gave %+v and the error %v, want exit code 0", r, err)
	}
	const invocations = "/2015-03-31/functions/" + arn + "/invocations"
	deploy(b, c, t, "function", call{"PUT", "/methods/GET/integration", map[string]any{
		"type": "AWS_PROXY", "httpMethod": "POST", "uri": "arn:aws:apigateway:us-west-2:lambda:path" + invocations,
	}})
	through := atEdge(b, c, t, "GET /function", "User-Agent: bench\r\n\r\n").conns[0]
	conn, err := (&net.Dialer{}).DialContext(b.Context(), "tcp", backend)
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	event := strings.Repeat("x", 2<<10) // This is the size of an event.
	direct := &client{
		conn: conn, in: bufio.NewReader(conn), statusLine: statusLine(http.StatusOK), length: len(functionAnswer),
		request: fmt.Appendf(nil, "POST %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", invocations, backend, len(event), event),
	}
	alone := atEdge(b, c, t, "GET /test", "User-Agent: bench\r\n\r\n").conns[0]
	profile(b, c.Edges[0], "5")
	var took [3][]time.Duration
	for b.Loop() {
		for range 500 {
			for i, client := range []*client{direct, through, alone} {
				began := time.Now()
				if err := client.do(); err != nil {
					b.Fatal(err)
				}
				took[i] = append(took[i], time.Since(began))
			}
		}
	}
	b.ReportMetric(0, "ns/op")
	own, edge, plain := percentile(took[0], 0.5), percentile(took[1], 0.5), percentile(took[2], 0.5)
	b.ReportMetric(float64(own.Microseconds()), "endpoint-p50-µs")
	b.ReportMetric(float64(edge.Microseconds()), "edge-p50-µs")
	b.ReportMetric(float64(plain.Microseconds()), "edge-alone-p50-µs")
	b.ReportMetric(float64((edge - own - plain).Microseconds()), "added-µs")
}
