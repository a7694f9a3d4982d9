package bench

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/tenant"
)

// shape is a realistic POST request, with the API that serves it.
type shape struct {
	name string
	// deploy creates the stage "shape", and starts the peer that does the same job.
	deploy        func(*shapeLab) (pid int, address string)
	headers, body string
	isChunked     bool
	// response defaults to tenant.Body.
	response string
}

// orderLines returns a JSON list of about that many kilobytes.
func orderLines(kilobytes int) string {
	const line = `{"id":%d,"kind":"book","price":19.99,"weight":0.30000000000000004,"added":"2026-06-17T12:34:56Z",` +
		`"tags":["gift","new"],"note":"Leave it at the caf\u00e9.\nRing twice."}`
	lines := make([]string, kilobytes*1000/len(line))
	for i := range lines {
		lines[i] = fmt.Sprintf(line, i)
	}
	return "[" + strings.Join(lines, ",") + "]"
}

func realShapes() []shape {
	const (
		line = `{"type": "object", "required": ["id"], "properties": {"id": {"type": "integer"}, "note": {"type": "string", "maxLength": 80},
			"added": {"type": "string", "format": "date-time"}}}`
		limits = `{"properties": {"price": {"minimum": 0.01, "multipleOf": 0.01}, "tags": {"uniqueItems": true}}}`
		kinds  = `{"properties": {"kind": {"enum": ["film"]}}}, {"properties": {"kind": {"enum": ["book"]}}}`
	)
	plain, secure := proxyTo(httptest.NewServer), proxyTo(httptest.NewTLSServer)
	small, large := orderLines(1), orderLines(100)
	return []shape{
		{name: "post-1KB", deploy: plain, body: small},
		{name: "post-20KB-https", deploy: secure, body: orderLines(20)},
		{name: "post-250KB-https", deploy: secure, body: orderLines(250)},
		{name: "post-50KB-chunked", deploy: plain, body: orderLines(50), isChunked: true},
		{name: "post-2MB", deploy: plain, body: orderLines(2000)},
		{name: "token-6KB", deploy: plain, body: small, headers: "Authorization: Bearer " + strings.Repeat("eyJhbGci", 750) + "\r\n"},
		{name: "response-100KB", deploy: plain, body: small, response: large},
		{name: "model-100KB", deploy: validating(line), body: large},
		{name: "model-100KB-allOf", deploy: validating(`{"allOf": [` + line + `, ` + limits + `]}`), body: large},
		{name: "model-100KB-oneOf", deploy: validating(`{"oneOf": [` + kinds + `]}`), body: large},
		{name: "function-event-100KB", deploy: callingFunction, body: large},
		{name: "function-result-100KB", deploy: callingFunction, body: small, response: large},
	}
}

// BenchmarkShapes compares the CPU time of realistic requests with that of a peer: nginx for a proxy, and otherwise a Go server
// with encoding/json, which checks only the syntax of a body or calls the same function.
func BenchmarkShapes(b *testing.B) {
	needsProc(b)
	for _, s := range realShapes() {
		b.Run(s.name, func(b *testing.B) {
			l := &shapeLab{B: b, cluster: cluster(b, 1, 1), response: cmp.Or(s.response, tenant.Body)}
			var err error
			if l.tenant, err = tenant.New(soon(b), l.cluster); err != nil {
				b.Fatal(err)
			}
			pid, address := s.deploy(l)
			edge := atEdge(b, l.cluster, l.tenant, "POST /shape", s.afterHost())
			peer := atAddress(b, pid, address)
			for _, side := range []*side{edge, peer} {
				side.requests = connections * max(2_000_000/(10_000+len(s.body)+len(l.response)), 2)
				for _, c := range side.conns {
					c.request = edge.conns[0].request
					c.length = len(l.response)
				}
				// The first round opens the connections to the backend.
				side.round(b)
				side.rates = nil
				side.used = 0
			}
			profile(b, l.cluster.Edges[0], "3")
			for b.Loop() {
				edge.round(b)
				peer.round(b)
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(edge.cost(), "edge-µs-cpu/req")
			b.ReportMetric(peer.cost(), "peer-µs-cpu/req")
			b.ReportMetric(edge.cost()/peer.cost(), "edge/peer")
		})
	}
}

func (s shape) afterHost() string {
	headers := "User-Agent: bench\r\nContent-Type: application/json\r\n" + s.headers
	if s.isChunked {
		return fmt.Sprintf("%sTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", headers, len(s.body), s.body)
	}
	return fmt.Sprintf("%sContent-Length: %d\r\n\r\n%s", headers, len(s.body), s.body)
}

type shapeLab struct {
	*testing.B
	cluster  *clusters.Cluster
	tenant   *tenant.Tenant
	response string
}

func (l *shapeLab) deployMethod(method, integration map[string]any, more ...call) {
	method["authorizationType"] = "NONE"
	calls := []call{{"PUT", "/methods/POST", method}, {"PUT", "/methods/POST/integration", integration}}
	deploy(l.B, l.cluster, l.tenant, "shape", append(calls, more...)...)
}

func (l *shapeLab) create(collection string, in map[string]any) (id string) {
	var made struct{ ID string }
	path := "/restapis/" + l.tenant.API + "/" + collection
	if _, err := tenant.AWS(soon(l.B), http.DefaultClient, l.cluster.Nodes[0].API, "POST", path, in, &made); err != nil {
		l.Fatal(err)
	}
	return made.ID
}

func writeJSON(w http.ResponseWriter, body string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = io.WriteString(w, body)
}

func responding(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		writeJSON(w, body)
	}
}

// nginxConfig keeps bodies in memory and connections open, as an edge does.
const nginxConfig = `daemon off; master_process off; pid DIR/pid; events {}
http {
	access_log off; keepalive_requests 1000000; client_max_body_size 10m; client_body_buffer_size 4m; proxy_buffers 8 32k;
	client_body_temp_path DIR; proxy_temp_path DIR; fastcgi_temp_path DIR; uwsgi_temp_path DIR; scgi_temp_path DIR;
	upstream backend { server %s; keepalive 64; keepalive_requests 1000000; }
	server {
		listen ADDRESS ssl; ssl_protocols TLSv1.2; ssl_certificate DIR/pem; ssl_certificate_key DIR/pem;
		location / { proxy_pass %s://backend; proxy_http_version 1.1; proxy_set_header Connection ""; }
	}
}`

func proxyTo(newServer func(http.Handler) *httptest.Server) func(*shapeLab) (int, string) {
	return func(l *shapeLab) (int, string) {
		nginx, err := exec.LookPath("nginx")
		if err != nil {
			optional.Missing(l.B, "the peer is nginx")
		}
		backend := newServer(responding(l.response))
		l.Cleanup(backend.Close)
		l.deployMethod(map[string]any{}, map[string]any{
			"type": "HTTP_PROXY", "httpMethod": "POST", "uri": backend.URL, "tlsConfig": map[string]bool{"insecureSkipVerification": true},
		})
		scheme, host, _ := strings.Cut(backend.URL, "://")
		return startProxy(l.B, fmt.Sprintf(nginxConfig, host, scheme), nginx, "-e", "stderr", "-c")
	}
}

func validating(items string) func(*shapeLab) (int, string) {
	return func(l *shapeLab) (int, string) {
		forJSON := func(value string) map[string]string { return map[string]string{"application/json": value} }
		l.create("models", map[string]any{"name": "Lines", "contentType": "application/json", "schema": `{"items": ` + items + `}`})
		validator := l.create("requestvalidators", map[string]any{"name": "body", "validateRequestBody": true})
		l.deployMethod(
			map[string]any{"requestValidatorId": validator, "requestModels": forJSON("Lines")},
			map[string]any{"type": "MOCK", "requestTemplates": forJSON(`{"statusCode": 200}`)},
			call{"PUT", "/methods/POST/responses/200", map[string]any{}},
			call{"PUT", "/methods/POST/integration/responses/200", map[string]any{"responseTemplates": forJSON(l.response)}},
		)
		return startBare(l.B, bareJSON)
	}
}

func callingFunction(l *shapeLab) (int, string) {
	const arn = "arn:aws:lambda:us-west-2:123456789012:function:bench"
	function := httptest.NewServer(responding(fmt.Sprintf(`{"statusCode":200,"body":%q}`, l.response)))
	l.Cleanup(function.Close)
	if r, err := l.cluster.Command(soon(l.B), "function", "set", arn, function.URL); err != nil || r.Exit != 0 {
		l.Fatalf("the command gave %+v and the error %v, want exit code 0", r, err)
	}
	l.deployMethod(map[string]any{}, map[string]any{
		"type": "AWS_PROXY", "httpMethod": "POST", "uri": "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/" + arn + "/invocations",
	})
	return startBare(l.B, bareJSON+function.URL)
}

// jsonPeer passes each request to the function at a URL. If the URL is empty, it checks that the body is JSON.
func jsonPeer(function string) http.HandlerFunc {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: connections}}
	respond := func(r *http.Request) (string, error) {
		body, err := io.ReadAll(r.Body)
		if err != nil || function == "" && json.Valid(body) {
			return tenant.Body, err
		}
		event, err := json.Marshal(map[string]any{"path": r.URL.Path, "multiValueHeaders": r.Header, "body": string(body)})
		if err != nil {
			return "", err
		}
		response, err := client.Post(function, "application/json", bytes.NewReader(event))
		if err != nil {
			return "", err
		}
		defer response.Body.Close()
		var result struct{ Body string }
		err = json.NewDecoder(response.Body).Decode(&result)
		return result.Body, err
	}
	return func(w http.ResponseWriter, r *http.Request) {
		if body, err := respond(r); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
		} else {
			writeJSON(w, body)
		}
	}
}
