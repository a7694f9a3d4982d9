package edge

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/netx"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const pets = "arn:aws:lambda:us-west-2:123456789012:function:pets"

// functional adds /fn/{id}, which is a function proxy integration, and /custom, whose response is selected
// by the function's error message.
func functional(w *world, at string) *world {
	w.settings = &edgev1.Settings{Functions: map[string]string{"pets": at}}
	uri := func(name string) *string {
		return proto.String("arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/" + name + "/invocations")
	}
	integration := func(kind string, to *string) *apigatewayv1.Method {
		return &apigatewayv1.Method{MethodIntegration: &apigatewayv1.Integration{Type: &kind, HttpMethod: proto.String("POST"), Uri: to}}
	}
	custom := integration("AWS", uri(pets))
	custom.MethodIntegration.RequestTemplates = nullable(`{"op":"list"}`)
	custom.MethodIntegration.RequestParameters = &awsv1.StringMap{Entries: map[string]string{"integration.request.header.X-Amz-Invocation-Type": "method.request.header.Invocation"}}
	custom.MethodIntegration.IntegrationResponses = map[string]*apigatewayv1.IntegrationResponse{
		"200": {StatusCode: proto.String("200")},
		"404": {StatusCode: proto.String("404"), SelectionPattern: proto.String(".*no such.*"), ResponseTemplates: nullable(`{"gone":true}`)},
	}
	for i := range w.stages {
		w.stages[i].Variables = &awsv1.StringMap{Entries: map[string]string{"fn": "pets"}}
		w.stages[i].BinaryMediaTypes = []string{"image/png"}
		w.stages[i].Routes = append(w.stages[i].Routes,
			&edgev1.Route{ResourceId: "res200", Path: "/fn/{id}", HttpMethod: "ANY", Method: integration("AWS_PROXY", uri(strings.Replace(pets, "pets", "${stageVariables.fn}", 1)))},
			&edgev1.Route{ResourceId: "res201", Path: "/custom", HttpMethod: "GET", Method: custom},
			&edgev1.Route{ResourceId: "res202", Path: "/nowhere", HttpMethod: "GET", Method: integration("AWS_PROXY", uri(pets+"2"))})
	}
	return w
}

// backend is a function server that returns the responses that the test specifies.
type backend struct {
	event  map[string]any
	header http.Header
	path   string
	status int
	failed bool
	answer string
}

func (b *backend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	b.event = nil
	_ = json.Unmarshal(body, &b.event)
	b.header, b.path = r.Header, r.URL.Path
	if b.failed {
		w.Header().Set("X-Amz-Function-Error", "Unhandled")
	}
	w.WriteHeader(b.status)
	_, _ = io.WriteString(w, b.answer)
}

func TestFunctionEvent(t *testing.T) {
	b := &backend{status: 200, answer: `{"statusCode":201,"headers":{"X-Pet":"cat"},"body":"made"}`}
	server := httptest.NewServer(b)
	defer server.Close()
	r := start(t, functional(newWorld(), server.URL), nil)
	c := privateCall()
	c.method, c.path, c.body = "POST", "/prod/fn/a%20b?x=1&x=2", "caf\xc3\xa9 \xff"
	c.header = http.Header{"Accept": {"text/plain"}, "X-Forwarded-For": {"1.2.3.4"}, "X-Amzn-Vpce-Id": {"vpce-fake"}}
	res := r.must(c)
	if res.status != 201 || res.body != "made" || res.header.Get("X-Pet") != "cat" || res.header.Get("Content-Type") != "application/json" || res.header.Get("X-Amzn-Trace-Id") == "" {
		t.Fatalf("got %d %q %v", res.status, res.body, res.header)
	}
	if b.path != "/2015-03-31/functions/"+pets+"/invocations" || b.header.Get("X-Amz-Source-Arn") != arn(privateAPI)+"/prod/POST/fn/{id}" ||
		!strings.Contains(b.header.Get("Authorization"), "/us-west-2/lambda/aws4_request") {
		t.Errorf("invoked %s with %v", b.path, b.header)
	}
	headers, context := b.event["headers"].(map[string]any), b.event["requestContext"].(map[string]any)
	identity := context["identity"].(map[string]any)
	for _, v := range []struct {
		name      string
		got, want any
	}{
		{"resource", b.event["resource"], "/fn/{id}"},
		{"path", b.event["path"], "/fn/a%20b"},
		{"httpMethod", b.event["httpMethod"], "POST"},
		{"query", b.event["queryStringParameters"].(map[string]any)["x"], "2"},
		{"all of the query", len(b.event["multiValueQueryStringParameters"].(map[string]any)["x"].([]any)), 2},
		{"path parameter", b.event["pathParameters"].(map[string]any)["id"], "a%20b"},
		{"stage variable", b.event["stageVariables"].(map[string]any)["fn"], "pets"},
		{"body", b.event["body"], "café \uFFFD"},
		{"isBase64Encoded", b.event["isBase64Encoded"], false},
		{"X-Forwarded-For", headers["X-Forwarded-For"], "10.61.0.50"},
		{"X-Forwarded-Port", headers["X-Forwarded-Port"], nil},
		{"endpoint", headers["x-amzn-vpce-id"], vpceA},
		{"TLS", headers["x-amzn-tls-version"], "TLSv1.2"},
		{"Host", headers["Host"], privateHost},
		{"Content-Length", headers["Content-Length"], nil},
		{"stage", context["stage"], "prod"},
		{"context's path", context["path"], "/prod/fn/a%20b"},
		{"sourceIp", identity["sourceIp"], "10.61.0.50"},
		{"vpceId", identity["vpceId"], vpceA},
		{"apiKey", identity["apiKey"], nil},
	} {
		if v.got != v.want {
			t.Errorf("%s is %v, want %v", v.name, v.got, v.want)
		}
	}
	if _, there := identity["userArn"]; !there {
		t.Error("absent members of the identity must be null")
	}
	if _, there := identity["apiKey"]; there {
		t.Error("the identity has the member apiKey without an API key")
	}
	if cipher, _ := headers["x-amzn-cipher-suite"].(string); !strings.HasPrefix(cipher, "ECDHE-") || strings.Contains(cipher, "_") {
		t.Errorf("cipher suite is %q", cipher)
	}
}

// Functions of non-private APIs receive the trace, the port and the protocol.
func TestPublicFunctionEvent(t *testing.T) {
	b := &backend{status: 200}
	server := httptest.NewServer(b)
	defer server.Close()
	r := start(t, functional(newWorld(), server.URL), nil)
	call := call{from: "127.0.0.1", to: "127.0.0.1", host: publicHost, method: "GET", path: "/prod/fn/1"}
	b.answer = `{"statusCode":200}`
	for _, sent := range []string{"", "Root=1-5759e988-bd862e3fe1be46a994272793"} {
		call.header = http.Header{}
		if sent != "" {
			call.header.Set("X-Amzn-Trace-Id", sent)
		}
		if res := r.must(call); res.status != 200 {
			t.Fatalf("got %d %s", res.status, res.body)
		}
		headers := b.event["headers"].(map[string]any)
		trace, _ := headers["X-Amzn-Trace-Id"].(string)
		if !strings.HasPrefix(trace, "Root=1-") || trace != b.header.Get("X-Amzn-Trace-Id") || sent != "" && trace != sent {
			t.Errorf("the event's trace is %q, the call's %q", trace, b.header.Get("X-Amzn-Trace-Id"))
		}
		if headers["X-Forwarded-Port"] != "443" || headers["X-Forwarded-Proto"] != "https" {
			t.Errorf("got %v", headers)
		}
	}
}

// Functions look up headers by the names as the client wrote them.
func TestHeaderNamesInEvents(t *testing.T) {
	b := &backend{status: 200, answer: `{"statusCode":200}`}
	server := httptest.NewServer(b)
	defer server.Close()
	w := functional(newWorld(), server.URL)
	withMethod(w, "/names", &apigatewayv1.Integration{
		Type: proto.String("MOCK"), RequestTemplates: nullable(`{"statusCode": 200}`),
		IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {
			StatusCode:        proto.String("200"),
			ResponseTemplates: nullable(`$input.params().header.keySet() $input.params('X-MY-THING') $input.params().header.get('x-my-thing')`),
		}},
	})
	r := start(t, w, nil)

	raw, err := netx.Host().Dial(t.Context(), "tcp", fmt.Sprintf("%s:%d", eniA, r.port), from(clientA))
	if err != nil {
		t.Fatal(err)
	}
	conn := r.secure(raw)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	in := bufio.NewReader(conn)
	send := func(method, path, lines string) string {
		t.Helper()
		fmt.Fprintf(conn, "%s /prod%s HTTP/1.1\r\nhost: %s\r\n%s", method, path, privateHost, lines)
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		if err != nil || res.StatusCode != 200 {
			t.Fatalf("got %d %s, %v", res.StatusCode, body, err)
		}
		return string(body)
	}
	ours := []string{"Host", "X-Forwarded-For", "x-amzn-cipher-suite", "x-amzn-tls-version", "x-amzn-vpc-id", "x-amzn-vpce-config", "x-amzn-vpce-id"}
	check := func(name string, want ...string) {
		t.Helper()
		want = slices.Sorted(slices.Values(append(want, ours...)))
		for _, member := range []string{"headers", "multiValueHeaders"} {
			if got := slices.Sorted(maps.Keys(b.event[member].(map[string]any))); !slices.Equal(got, want) {
				t.Errorf("%s: %s has %q, want %q", name, member, got, want)
			}
		}
	}
	send("GET", "/fn/1", "x-my-thing: 1\r\nACCEPT: */*\r\nuser-agent: x\r\nx-forwarded-for: 1.2.3.4\r\nauthorization: x\r\n\r\n")
	check("plain", "x-my-thing", "ACCEPT", "User-Agent", "Authorization")
	send("GET", "/fn/1", "X-My-Thing: 1\r\n\r\n")
	check("the next one", "X-My-Thing")
	if got, want := send("POST", "/names", "x-my-thing: 1\r\n\r\n"), "[Host, X-Forwarded-For, x-amzn-cipher-suite, x-amzn-tls-version, x-amzn-vpc-id, x-amzn-vpce-config, x-amzn-vpce-id, x-my-thing] 1 1"; got != want {
		t.Errorf("a template shows\n%s, want\n%s", got, want)
	}
	send("POST", "/fn/1", "x-MY-thing: 1\r\ntransfer-encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n")
	check("chunked", "x-MY-thing")
	send("GET", "/fn/1", "x-my-thing: 1\r\n\r\n")
	check("after a chunked one", "x-my-thing")

	client := &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{RootCAs: r.pool, ServerName: publicHost}}
	defer client.CloseIdleConnections()
	req, err := http.NewRequestWithContext(t.Context(), "GET", fmt.Sprintf("https://127.0.0.1:%d/prod/fn/1", r.port), nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host, req.Header = publicHost, http.Header{"X-My-Thing": {"1"}, "User-Agent": {"x"}, "Accept-Encoding": {"x"}}
	res, err := client.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = res.Body.Close()
	ours = []string{"Host", "X-Amzn-Trace-Id", "X-Forwarded-For", "X-Forwarded-Port", "X-Forwarded-Proto"}
	if check(res.Proto, "x-my-thing", "User-Agent", "accept-encoding"); res.ProtoMajor != 2 {
		t.Errorf("answered with %s", res.Proto)
	}
}

func TestFunctionAnswers(t *testing.T) {
	b := &backend{}
	server := httptest.NewServer(b)
	defer server.Close()
	r := start(t, functional(newWorld(), server.URL), nil)
	const internal = `{"message": "Internal server error"}`
	for _, c := range []struct {
		name, path string
		accept     string
		answer     string
		failed     bool
		server     int
		status     int
		body       string
	}{
		{"nothing but a status", "/fn/1", "", `{"statusCode":"204"}`, false, 200, 204, ``},
		{"empty object", "/fn/1", "", `{}`, false, 200, 200, ``},
		{"binary, as text", "/fn/1", "", `{"body":"aGk=","isBase64Encoded":true}`, false, 200, 200, `aGk=`},
		{"binary", "/fn/1", "image/png, */*", `{"body":"aGk=","isBase64Encoded":true}`, false, 200, 200, `hi`},
		{"no object", "/fn/1", "", `"hi"`, false, 200, 502, internal},
		{"null", "/fn/1", "", `null`, false, 200, 502, internal},
		{"another member", "/fn/1", "", `{"status":200}`, false, 200, 502, internal},
		{"body is no string", "/fn/1", "", `{"body":{"a":1}}`, false, 200, 502, internal},
		{"header that can't be sent", "/fn/1", "", `{"headers":{"a":"b\r\nc: d"}}`, false, 200, 502, internal},
		{"error", "/fn/1", "", `{"errorMessage":"no such pet"}`, true, 200, 502, internal},
		{"no such function at the server", "/fn/1", "", `{"Message":"Function not found"}`, false, 404, 500, internal},
		{"no server", "/nowhere", "", ``, false, 200, 500, internal},
		{"custom", "/custom", "", `{"name":"cat"}`, false, 200, 200, `{"name":"cat"}`},
		{"custom error", "/custom", "", `{"errorMessage":"no such pet"}`, true, 200, 404, `{"gone":true}`},
		{"custom error without a response of its own", "/custom", "", `{"errorMessage":"tired"}`, true, 200, 200, `{"errorMessage":"tired"}`},
		{"asynchronous", "/custom", "", ``, false, 202, 200, ``},
	} {
		b.status, b.failed, b.answer = c.server, c.failed, c.answer
		call := privateCall()
		call.path = "/prod" + c.path
		call.header = http.Header{"Accept": {c.accept}, "Invocation": {"Event"}}
		if res := r.must(call); res.status != c.status || res.body != c.body {
			t.Errorf("%s: got %d %s, want %d %s", c.name, res.status, res.body, c.status, c.body)
		}
		if strings.HasPrefix(c.path, "/custom") && (b.header.Get("X-Amz-Invocation-Type") != "Event" || b.event["op"] != "list") {
			t.Errorf("%s: invoked with %v %v", c.name, b.header, b.event)
		}
	}
}

// An endpoint replaces the addresses that a client claims with the address that it saw.
func TestForwarded(t *testing.T) {
	var seen http.Header
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { seen = r.Header }))
	defer server.Close()
	r := start(t, proxied(newWorld(), server.URL), nil)
	for _, c := range []struct {
		name string
		sent []string
		want string
	}{
		{"none", nil, "10.61.0.50"},
		{"one", []string{"6.6.6.6"}, "10.61.0.50"},
		{"several lines", []string{"6.6.6.6", "7.7.7.7, 8.8.8.8"}, "10.61.0.50"},
	} {
		call := privateCall()
		call.path, call.header = "/prod/proxy/x", http.Header{"X-Forwarded-For": c.sent}
		r.must(call)
		if got := seen["X-Forwarded-For"]; !slices.Equal(got, []string{c.want}) {
			t.Errorf("%s: the backend got %q, want %q", c.name, got, c.want)
		}
	}
}
