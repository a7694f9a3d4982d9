package posterntest_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/posterntest"
	"github.com/posternhq/postern/test/poll"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// deploy creates an API that forwards to a backend, and returns the URL of its method.
func deploy(t *testing.T, cluster *posterntest.Cluster, backend string) string {
	t.Helper()
	return cluster.Deploy(t, fmt.Sprintf(`{"openapi": "3.0.1", "info": {"title": "shop"}, "paths": {"/pets": {"get": {
		"x-amazon-apigateway-integration": {"type": "http_proxy", "httpMethod": "GET", "uri": %q}}}}}`, backend)).URL + "/pets"
}

// get sends a request on a new connection. It returns the status and the edge's name, or 0 if there is no response.
func get(cluster *posterntest.Cluster, url string) (status int, edge string) {
	client := cluster.Client("internet")
	defer client.CloseIdleConnections()
	res, err := client.Get(url)
	if err != nil {
		return 0, ""
	}
	defer res.Body.Close()
	return res.StatusCode, res.Header.Get("x-postern-edge")
}

func TestResilience(t *testing.T) {
	ctx := t.Context()
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer backend.Close()
	cluster := posterntest.Options{Nodes: 3, Edges: 2}.Start(t)
	url := deploy(t, cluster, backend.URL)

	must(t, cluster.AddFault(ctx, "backend "+backend.Listener.Addr().String()+" refuse"))
	if status, _ := get(cluster, url); status < http.StatusInternalServerError {
		t.Errorf("status %d while the backend refuses connections", status)
	}
	must(t, cluster.ClearFaults(ctx))
	if status, _ := get(cluster, url); status != http.StatusOK {
		t.Errorf("status %d after the fault has ended", status)
	}

	must(t, cluster.AddFault(ctx, "dns all servfail"))
	poll.Until(t, "the name stops resolving", func() bool {
		must(t, cluster.AdvanceDNS(ctx, time.Hour))
		status, _ := get(cluster, url)
		return status == 0
	})
	must(t, cluster.ClearFaults(ctx))
	must(t, cluster.AdvanceDNS(ctx, time.Hour))

	must(t, cluster.StopEdge(ctx, "edge1"))
	must(t, cluster.StopLeader(ctx))
	poll.Until(t, "a new leader is elected", func() bool { return cluster.Wait(ctx) == nil })
	if status, edge := get(cluster, deploy(t, cluster, backend.URL)); status != http.StatusOK || edge != "edge2" {
		t.Errorf("status %d from %q after edge1 and the leader have stopped", status, edge)
	}
	must(t, cluster.StopLeader(ctx))
	if err := cluster.StopLeader(ctx); err == nil {
		t.Error("a leader was stopped in a cluster without a majority")
	}
}

func TestImpossibleActionsFail(t *testing.T) {
	ctx := t.Context()
	cluster := posterntest.Start(t)
	must(t, cluster.StopEdge(ctx, "edge1"))
	for want, err := range map[string]error{
		"cluster up":      cluster.AddFault(ctx, "disk leader hang"),
		"ns9":             cluster.AddFault(ctx, "dns ns9 down"),
		"3 nodes":         cluster.StopLeader(ctx),
		"already stopped": cluster.StopEdge(ctx, "edge1"),
		"one of edge1":    cluster.StopEdge(ctx, "edge2"),
		"forward":         cluster.AdvanceDNS(ctx, -time.Second),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	// The test's cleanup closes the cluster a second time.
	must(t, cluster.Close())
}
