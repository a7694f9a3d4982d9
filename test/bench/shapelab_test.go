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
	name     string
	deploy   deployment
	edgeArgs []string

	headers, body string
	isChunked     bool
	// isInvalid is true if the API's model refuses the body.
	isInvalid bool

	// response is the backend's body. It defaults to tenant.Body.
	response          string
	isResponseChunked bool
	// cookieBytes is the size of a cookie that the backend sets.
	cookieBytes int
}

// deployment makes the lab's edge serve a shape, and returns clients of that edge. startPeer starts a server that does the same job.
type deployment func(*shapeLab) (edge *side, startPeer func() *side)

// shapeLab is a cluster that serves one shape.
type shapeLab struct {
	*testing.B
	shape   shape
	cluster *clusters.Cluster
	tenant  *tenant.Tenant
}

func newShapeLab(b *testing.B, s shape) *shapeLab {
	s.response = cmp.Or(s.response, tenant.Body)
	l := &shapeLab{B: b, shape: s, cluster: cluster(b, 1, 1, s.edgeArgs...)}
	var err error
	if l.tenant, err = tenant.New(soon(b), l.cluster); err != nil {
		b.Fatal(err)
	}
	return l
}

func (l *shapeLab) request() []byte {
	s := l.shape
	head := "POST /shape HTTP/1.1\r\nHost: " + l.tenant.Name + "\r\nUser-Agent: bench\r\nContent-Type: application/json\r\n" + s.headers
	if s.isChunked {
		return fmt.Appendf(nil, "%sTransfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n", head, len(s.body), s.body)
	}
	return fmt.Appendf(nil, "%sContent-Length: %d\r\n\r\n%s", head, len(s.body), s.body)
}

// warmUp gives the shape's request to the clients, and runs a round that opens the connections to the backend.
func (l *shapeLab) warmUp(sides ...*side) {
	status, response := http.StatusOK, l.shape.response
	if l.shape.isInvalid {
		status, response = http.StatusBadRequest, `{"message": "Invalid request body"}`
	}
	for _, s := range sides {
		s.requests = connections * max(2_000_000/(10_000+len(l.shape.body)+len(response)), 2)
		for _, c := range s.conns {
			c.request = l.request()
			c.statusLine = statusLine(status)
			c.length = len(response)
		}
		s.round(l.B)
		s.rates = nil
		s.used = 0
	}
}

// deployMethod deploys the stage "shape", and returns its clients.
func (l *shapeLab) deployMethod(method, integration map[string]any, more ...call) *side {
	method["authorizationType"] = "NONE"
	calls := []call{{"PUT", "/methods/POST", method}, {"PUT", "/methods/POST/integration", integration}}
	deploy(l.B, l.cluster, l.tenant, "shape", append(calls, more...)...)
	return atEdge(l.B, l.cluster, l.tenant, "POST /shape", "\r\n")
}

func (l *shapeLab) create(collection string, in map[string]any) (id string) {
	var made struct{ ID string }
	path := "/restapis/" + l.tenant.API + "/" + collection
	if _, err := tenant.AWS(soon(l.B), http.DefaultClient, l.cluster.Nodes[0].API, "POST", path, in, &made); err != nil {
		l.Fatal(err)
	}
	return made.ID
}

func (l *shapeLab) command(args ...string) {
	if r, err := l.cluster.Command(soon(l.B), args...); err != nil || r.Exit != 0 {
		l.Fatalf("the command gave %+v and the error %v, want exit code 0", r, err)
	}
}

func writeJSON(w http.ResponseWriter, body string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = io.WriteString(w, body)
}

// backend returns a handler that sends the shape's response.
func (s shape) backend() http.HandlerFunc {
	cookie := "session=" + strings.Repeat("x", s.cookieBytes)
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if s.cookieBytes > 0 {
			w.Header().Set("Set-Cookie", cookie)
		}
		if s.isResponseChunked {
			w.Header().Set("Transfer-Encoding", "chunked")
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, s.response)
		} else {
			writeJSON(w, s.response)
		}
	}
}

// nginxConfig keeps bodies in memory and connections open, as an edge does.
const nginxConfig = `daemon off; master_process off; pid DIR/pid; events {}
http {
	access_log off; keepalive_requests 1000000; client_max_body_size 10m; client_body_buffer_size 4m; proxy_buffers 8 32k;
	client_body_temp_path DIR; proxy_temp_path DIR; fastcgi_temp_path DIR; uwsgi_temp_path DIR; scgi_temp_path DIR;
	upstream backend { server %s; keepalive 64; keepalive_requests 1000000; }
	server {
		listen ADDRESS %s; ssl_protocols TLSv1.2; ssl_certificate DIR/pem; ssl_certificate_key DIR/pem;
		location / { proxy_pass %s://backend; proxy_http_version 1.1; proxy_set_header Connection ""; }
	}
}`

// startNginx starts a proxy in front of a backend. listenOptions is "ssl" or empty.
func (l *shapeLab) startNginx(listenOptions, backendURL string) (pid int, address string) {
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		optional.Missing(l.B, "the peer is nginx")
	}
	scheme, host, _ := strings.Cut(backendURL, "://")
	return startProxy(l.B, fmt.Sprintf(nginxConfig, host, listenOptions, scheme), nginx, "-e", "stderr", "-c")
}

func (l *shapeLab) barePeer(kind string) func() *side {
	return func() *side {
		pid, address := startBare(l.B, kind)
		return atAddress(l.B, pid, address)
	}
}

func proxyTo(newServer func(http.Handler) *httptest.Server) deployment {
	return func(l *shapeLab) (*side, func() *side) {
		backend := newServer(l.shape.backend())
		l.Cleanup(backend.Close)
		edge := l.deployMethod(map[string]any{}, map[string]any{
			"type": "HTTP_PROXY", "httpMethod": "POST", "uri": backend.URL, "tlsConfig": map[string]bool{"insecureSkipVerification": true},
		})
		return edge, func() *side {
			pid, address := l.startNginx("ssl", backend.URL)
			return atAddress(l.B, pid, address)
		}
	}
}

func validating(items string) deployment {
	return func(l *shapeLab) (*side, func() *side) {
		forJSON := func(value string) map[string]string { return map[string]string{"application/json": value} }
		l.create("models", map[string]any{"name": "Lines", "contentType": "application/json", "schema": `{"items": ` + items + `}`})
		validator := l.create("requestvalidators", map[string]any{"name": "body", "validateRequestBody": true})
		edge := l.deployMethod(
			map[string]any{"requestValidatorId": validator, "requestModels": forJSON("Lines")},
			map[string]any{"type": "MOCK", "requestTemplates": forJSON(`{"statusCode": 200}`)},
			call{"PUT", "/methods/POST/responses/200", map[string]any{}},
			call{"PUT", "/methods/POST/integration/responses/200", map[string]any{"responseTemplates": forJSON(l.shape.response)}},
		)
		return edge, l.barePeer(bareJSON)
	}
}

func callingFunction(l *shapeLab) (*side, func() *side) {
	const arn = "arn:aws:lambda:us-west-2:123456789012:function:bench"
	result := shape{response: fmt.Sprintf(`{"statusCode":200,"body":%q}`, l.shape.response)}
	function := httptest.NewServer(result.backend())
	l.Cleanup(function.Close)
	l.command("function", "set", arn, function.URL)
	edge := l.deployMethod(map[string]any{}, map[string]any{
		"type": "AWS_PROXY", "httpMethod": "POST",
		"uri": "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/" + arn + "/invocations",
	})
	return edge, l.barePeer(bareJSON + function.URL)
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
