package procs_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// longRequest is how long these tests keep a request in flight after the signal to stop. It exceeds the 10 seconds that
// a node gives to ordinary calls.
const longRequest = 12 * time.Second

// heldBackend responds with tenant.Body once it is released. For the path /stream, it sends the first byte at once.
type heldBackend struct {
	url     string
	arrived chan struct{}
	release func()
}

func holdBackend(t *testing.T) *heldBackend {
	released := make(chan struct{})
	b := &heldBackend{arrived: make(chan struct{}, 16), release: sync.OnceFunc(func() { close(released) })}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rest := tenant.Body
		if r.URL.Path == "/stream" {
			fmt.Fprint(w, rest[:1])
			rest = rest[1:]
			w.(http.Flusher).Flush()
		}
		b.arrived <- struct{}{}
		<-released
		fmt.Fprint(w, rest)
	}))
	t.Cleanup(server.Close)
	t.Cleanup(b.release)
	b.url = server.URL
	return b
}

// call sends a request in the background, and returns once the backend holds it. The channel receives an error unless
// the whole response arrives.
func (b *heldBackend) call(t *testing.T, client *http.Client, host string) <-chan error {
	t.Helper()
	client.Timeout = patience
	result := make(chan error, 1)
	go func() {
		_, err := (&tenant.Tenant{Name: host}).Call(t.Context(), client)
		result <- err
	}()
	select {
	case <-b.arrived:
	case err := <-result:
		t.Fatalf("the request to %s ended with %v, want it to reach the backend", host, err)
	}
	return result
}

// deployPublic creates a regional API with one integration, and returns the API's host name.
func deployPublic(t *testing.T, c *clusters.Cluster, integration map[string]any) string {
	t.Helper()
	send := func(method, path string, in map[string]any, out any) uint64 {
		version, err := aws(t.Context(), c.Nodes[0], method, path, in, out)
		if err != nil {
			t.Fatalf("%s %s: %v", method, path, err)
		}
		return version
	}
	var api struct{ ID, RootResourceID string }
	regional := map[string]any{"types": []string{"REGIONAL"}}
	send("POST", "/restapis", map[string]any{"name": "public", "endpointConfiguration": regional}, &api)
	get := "/restapis/" + api.ID + "/resources/" + api.RootResourceID + "/methods/GET"
	send("PUT", get, map[string]any{"authorizationType": "NONE"}, nil)
	send("PUT", get+"/responses/200", map[string]any{}, nil)
	send("PUT", get+"/integration", integration, nil)
	send("PUT", get+"/integration/responses/200", map[string]any{}, nil)
	mustWait(t, c, send("POST", "/restapis/"+api.ID+"/deployments", map[string]any{"stageName": "test"}, nil))
	return api.ID + ".execute-api.us-west-2.amazonaws.com"
}

func proxyTo(url, mode string) map[string]any {
	return map[string]any{"type": "HTTP_PROXY", "httpMethod": "GET", "uri": url, "responseTransferMode": mode}
}

// publicClient returns a client of an edge's public listener that speaks only HTTP/2, or only HTTP/1.1.
func publicClient(w *tenant.Tenant, edge *processes.Process, http2 bool) *http.Client {
	var protocols http.Protocols
	protocols.SetHTTP1(!http2)
	protocols.SetHTTP2(http2)
	return &http.Client{Transport: &http.Transport{
		Protocols:       &protocols,
		TLSClientConfig: &tls.Config{RootCAs: w.Roots},
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, edge.Public)
		},
	}}
}

// beginStop sends SIGTERM, and returns when the process reports that it is not ready.
func beginStop(t *testing.T, p *processes.Process) {
	t.Helper()
	// With a context that has ended, Stop only sends the signal.
	_, _ = p.Stop(within(t, 0))
	eventually(t, p.ID+" is not ready", func() error {
		if p.Ready(t.Context()) == nil {
			return fmt.Errorf("%s is still ready", p.ID)
		}
		return nil
	})
}

func awaitExit(t *testing.T, p *processes.Process) int {
	t.Helper()
	select {
	case <-p.Ended():
	case <-within(t, patience).Done():
		t.Fatalf("%s is still running, want it to exit", p.ID)
	}
	return p.ExitCode()
}

func TestStoppingEdgeFinishesLongRequests(t *testing.T) {
	t.Parallel()
	c := start(t, clusters.Config{Nodes: 1, Edges: 1, OwnPorts: true})
	edge := c.Edges[0]
	w := settle(t, c)
	backend := holdBackend(t)
	mustWait(t, c, slow(t.Context(), t, c.Nodes[0], w, backend.url))
	buffered := deployPublic(t, c, proxyTo(backend.url, "BUFFERED"))
	streamed := deployPublic(t, c, proxyTo(backend.url+"/stream", "STREAM"))
	results := map[string]<-chan error{
		"private":           backend.call(t, w.Client(edge), w.Name),
		"HTTP/1.1":          backend.call(t, publicClient(w, edge, false), buffered),
		"HTTP/2":            backend.call(t, publicClient(w, edge, true), buffered),
		"streamed HTTP/1.1": backend.call(t, publicClient(w, edge, false), streamed),
		"streamed HTTP/2":   backend.call(t, publicClient(w, edge, true), streamed),
	}

	beginStop(t, edge)
	time.Sleep(longRequest)
	if err := edge.Ready(t.Context()); err == nil || !strings.Contains(err.Error(), "draining") {
		t.Errorf("/readyz of the stopping edge: got %v, want it to report the draining", err)
	}
	backend.release()
	for name, result := range results {
		if err := <-result; err != nil {
			t.Errorf("%s: %v, want the whole response", name, err)
		}
	}
	if exit := awaitExit(t, edge); exit != 0 {
		t.Errorf("the edge exited with code %d, want 0", exit)
	}
}

// startHolding returns a cluster whose edge has a request in flight.
func startHolding(t *testing.T, edgeArgs ...string) (*clusters.Cluster, *tenant.Tenant, *heldBackend, <-chan error) {
	c := start(t, clusters.Config{Nodes: 1, Edges: 1, OwnPorts: true, EdgeArgs: edgeArgs})
	w := settle(t, c)
	backend := holdBackend(t)
	integration := proxyTo(backend.url+"/stream", "STREAM")
	integration["timeoutInMillis"] = 900_000
	host := deployPublic(t, c, integration)
	return c, w, backend, backend.call(t, publicClient(w, c.Edges[0], false), host)
}

func TestDrainTimeoutCutsRequests(t *testing.T) {
	t.Parallel()
	c, _, _, result := startHolding(t, "--drain-timeout", "1s")
	beginStop(t, c.Edges[0])
	if exit := awaitExit(t, c.Edges[0]); exit != 0 {
		t.Errorf("the edge exited with code %d, want 0", exit)
	}
	if <-result == nil {
		t.Error("the client got a whole response, want a broken connection")
	}
}

func TestSecondSignalEndsTheDrain(t *testing.T) {
	t.Parallel()
	c, _, _, result := startHolding(t, "--drain-timeout", "1h")
	eventually(t, "the edge exits", func() error {
		_, err := c.Edges[0].Stop(within(t, time.Second))
		return err
	})
	if <-result == nil {
		t.Error("the client got a whole response, want a broken connection")
	}
}

// An edge that leaves the cluster must hold up waits for as long as it serves, and must exit as soon as it is idle.
func TestDrainingEdgeHoldsUpWaits(t *testing.T) {
	for _, flags := range []string{"--leave", "--ephemeral --max-staleness 1h"} {
		t.Run(flags, func(t *testing.T) {
			t.Parallel()
			c, w, backend, result := startHolding(t, strings.Fields("--drain-timeout 1h "+flags)...)
			edge := c.Edges[0]
			beginStop(t, edge)
			if err := edge.Pause(); err != nil {
				t.Fatal(err)
			}
			version, err := w.Touch(t.Context(), c.Nodes[0], "changed")
			if err != nil {
				t.Fatal(err)
			}
			r := wait(t, c, "--index", fmt.Sprint(version), "--for", "edges", "--timeout", "2s")
			if r.Exit != 1 || !strings.Contains(r.Stdout+r.Stderr, edge.ID) {
				t.Errorf("a wait beside a paused, draining edge: got %+v, want it to fail and name the edge", r)
			}
			if err := edge.Resume(); err != nil {
				t.Fatal(err)
			}
			// The wait can pass only because the draining edge still installs new versions.
			mustWait(t, c, version)

			backend.release()
			if err := <-result; err != nil {
				t.Errorf("the request in flight: %v, want the whole response", err)
			}
			if exit := awaitExit(t, edge); exit != 0 {
				t.Errorf("the edge exited with code %d, want 0", exit)
			}
			if version, err = w.Touch(t.Context(), c.Nodes[0], "left"); err != nil {
				t.Fatal(err)
			}
			mustWait(t, c, version)
		})
	}
}

// createServiceRole returns the ARN of a role with which integrations can do everything.
func createServiceRole(t *testing.T, node *processes.Process) string {
	t.Helper()
	const (
		trust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"sts:AssumeRole",` +
			`"Principal":{"Service":"apigateway.amazonaws.com"}}]}`
		everything = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`
	)
	conn, err := node.Conn()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	iam := iamv1.NewIAMClient(conn)
	name := new("integration")
	created, err := iam.CreateRole(t.Context(), &iamv1.CreateRoleRequest{RoleName: name, AssumeRolePolicyDocument: new(trust)})
	if err != nil {
		t.Fatal(err)
	}
	policy := &iamv1.PutRolePolicyRequest{RoleName: name, PolicyName: name, PolicyDocument: new(everything)}
	if _, err := iam.PutRolePolicy(t.Context(), policy); err != nil {
		t.Fatal(err)
	}
	return created.GetRole().GetArn()
}

func TestStoppingNodeFinishesRelayedCalls(t *testing.T) {
	t.Parallel()
	backend := holdBackend(t)
	c := start(t, clusters.Config{Nodes: 1, Edges: 1, NodeArgs: []string{"--other-services", "missing=" + backend.url}})
	node := c.Nodes[0]
	w := settle(t, c)
	host := deployPublic(t, c, map[string]any{
		"type":        "AWS",
		"httpMethod":  "POST",
		"uri":         "arn:aws:apigateway:us-west-2:dynamodb:action/ListTables",
		"credentials": createServiceRole(t, node),
	})
	result := backend.call(t, publicClient(w, c.Edges[0], false), host)

	beginStop(t, node)
	time.Sleep(longRequest)
	backend.release()
	if err := <-result; err != nil {
		t.Errorf("the relayed request: %v, want the whole response", err)
	}
	if exit := awaitExit(t, node); exit != 0 {
		t.Errorf("the node exited with code %d, want 0", exit)
	}
}
