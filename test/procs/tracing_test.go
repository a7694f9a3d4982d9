package procs_test

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	collectorv1 "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonv1 "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// span holds the fields of a span that the tests check. Its IDs are formatted as in a traceparent header.
type span struct {
	process, name, trace, id, parent string
	about                            map[string]string
}

// collector receives spans by OTLP.
type collector struct {
	mu    sync.Mutex
	spans []span
	raw   []byte
}

func values(list []*commonv1.KeyValue) map[string]string {
	out := map[string]string{}
	for _, a := range list {
		if out[a.GetKey()] = a.GetValue().GetStringValue(); out[a.GetKey()] == "" {
			out[a.GetKey()] = fmt.Sprint(a.GetValue().GetIntValue())
		}
	}
	return out
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var sent collectorv1.ExportTraceServiceRequest
	if err != nil || r.URL.Path != "/v1/traces" || proto.Unmarshal(body, &sent) != nil {
		http.Error(w, "no spans", http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.raw = append(c.raw, body...)
	for _, from := range sent.GetResourceSpans() {
		process := values(from.GetResource().GetAttributes())["service.instance.id"]
		for _, scope := range from.GetScopeSpans() {
			for _, s := range scope.GetSpans() {
				c.spans = append(c.spans, span{
					process, s.GetName(), hex.EncodeToString(s.GetTraceId()), hex.EncodeToString(s.GetSpanId()), hex.EncodeToString(s.GetParentSpanId()),
					values(s.GetAttributes()),
				})
			}
		}
	}
	w.Header().Set("Content-Type", "application/x-protobuf")
}

// of waits for the n spans of a trace, and returns them with parents before their children.
func (c *collector) of(t *testing.T, trace, root string, n int) (list []span) {
	t.Helper()
	eventually(t, "spans of trace "+trace, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		list = nil
		parents := []string{root}
		for i := 0; i < len(parents); i++ {
			for _, s := range c.spans {
				if s.trace == trace && s.parent == parents[i] {
					list, parents = append(list, s), append(parents, s.id)
				}
			}
		}
		if len(list) < n {
			return fmt.Errorf("%d of %d: %v", len(list), n, list)
		}
		return nil
	})
	if len(list) > n {
		t.Errorf("%d spans, want %d: %v", len(list), n, list)
	}
	return list
}

// traced identifies a client's span, which requests propagate.
type traced struct{ trace, span string }

func (h traced) String() string { return "00-" + h.trace + "-" + h.span + "-01" }

func (h traced) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("traceparent", h.String())
	return http.DefaultTransport.RoundTrip(r)
}

// TestTraces follows a write to the edges, and a request to its backend.
func TestTraces(t *testing.T) {
	spans := &collector{}
	server := httptest.NewServer(spans)
	t.Cleanup(server.Close) // Close after the cluster, which sends its last spans when it stops.
	t.Setenv("OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	t.Setenv("OTEL_BSP_SCHEDULE_DELAY", "50")
	c := start(t, clusters.Config{Nodes: 3, Edges: 2, OwnPorts: true})
	w := settle(t, c)
	received := make(chan http.Header, 1)
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { received <- r.Header }))
	defer backend.Close()

	ctx := within(t, patience)
	leader, err := c.Leader(ctx)
	if err != nil {
		t.Fatal(err)
	}
	follower := c.Nodes[slices.IndexFunc(c.Nodes, func(p *processes.Process) bool { return p != leader })]
	var resources struct{ Item []struct{ ID string } }
	if _, err := aws(ctx, leader, "GET", "/restapis/"+w.API+"/resources", nil, &resources); err != nil {
		t.Fatal(err)
	}
	if _, err := aws(ctx, leader, "PUT", "/restapis/"+w.API+"/resources/"+resources.Item[0].ID+"/methods/GET/integration",
		map[string]any{"type": "HTTP_PROXY", "httpMethod": "GET", "uri": backend.URL + "/pets"}, nil); err != nil {
		t.Fatal(err)
	}

	write := traced{strings.Repeat("a1", 16), strings.Repeat("b2", 8)}
	version, err := tenant.AWS(ctx, &http.Client{Transport: write}, follower.API, "POST", "/restapis/"+w.API+"/deployments", map[string]any{"stageName": "test"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	mustWait(t, c, version)
	const operation = "postern.apigateway.v1.ApiGateway/CreateDeployment"
	got := spans.of(t, write.trace, write.span, 4)
	if got[0].process != follower.ID || got[0].name != operation || got[1].process != leader.ID || got[1].name != operation || got[1].parent != got[0].id {
		t.Errorf("a write by way of a follower: %v", got[:2])
	}
	edges := map[string]bool{}
	for _, s := range got[2:] {
		edges[s.about["postern.edge.id"]] = true
		if s.parent != got[1].id || s.name != "acknowledge version" || s.about["postern.version"] != fmt.Sprint(version) {
			t.Errorf("an edge's answer to version %d: %v", version, s)
		}
	}
	if len(edges) != 2 {
		t.Errorf("answers of the edges %v, want both", edges)
	}

	request := traced{strings.Repeat("c3", 16), strings.Repeat("d4", 8)}
	if err := callWithin(ctx, w, c.Edges[0], request); err != nil {
		t.Fatal(err)
	}
	got = spans.of(t, request.trace, request.span, 2)
	if s := got[0]; s.process != c.Edges[0].ID || s.name != "GET /" || s.about["http.response.status_code"] != "200" || s.about["http.route"] != "/" ||
		s.about["postern.api.id"] != w.API || s.about["postern.decision"] != "allow" {
		t.Errorf("the request: %v", s)
	}
	if s := got[1]; s.parent != got[0].id || s.name != "GET" || s.about["url.full"] != backend.URL+"/pets" || s.about["http.response.status_code"] != "200" {
		t.Errorf("the call of the backend: %v", s)
	}
	atBackend := <-received
	if parent := atBackend.Get("traceparent"); parent != (traced{request.trace, got[1].id}).String() || atBackend.Get("X-Amzn-Trace-Id") == "" {
		t.Errorf("the backend got %v", atBackend)
	}
	spans.mu.Lock()
	defer spans.mu.Unlock()
	if bytes.Contains(spans.raw, []byte("secret")) {
		t.Error("a span has the query string")
	}
}

// callWithin calls the API at one edge, with a secret in the query string.
func callWithin(ctx context.Context, w *tenant.Tenant, edge *processes.Process, within traced) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+w.Name+"/test?token=secret", nil)
	if err != nil {
		return err
	}
	r.Header.Set("traceparent", within.String())
	resp, err := w.Client(edge).Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}
