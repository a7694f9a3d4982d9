package cloudformation_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/posternhq/postern/controlplane"
	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/test/poll"
	"github.com/posternhq/postern/test/wires"
)

// testCluster is a cluster of complete nodes in this process.
type testCluster struct {
	nodes []*member
	wires *wires.Net
}

// member is a running node with its configuration.
type member struct {
	*controlplane.Server
	cfg controlplane.Config
}

// startNode starts a cluster of one node, for tests that are not about the cluster. Such tests can run in parallel,
// unless they use an httptest.Server, whose Close method also closes the connections of http.DefaultClient.
func startNode(t *testing.T) *member {
	t.Helper()
	return startCluster(t, 1, nil).nodes[0]
}

// startTrio starts a cluster of three nodes. If change is not nil, it adjusts each node's configuration.
func startTrio(t *testing.T, change func(*controlplane.Config)) *testCluster {
	t.Helper()
	return startCluster(t, 3, change)
}

// shortHeartbeat selects the product's default, for tests that cut a node off.
func shortHeartbeat(cfg *controlplane.Config) { cfg.HeartbeatTimeout = 0 }

// startCluster starts a cluster and waits until it is ready.
func startCluster(t *testing.T, size int, change func(*controlplane.Config)) *testCluster {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	listen := func() net.Listener {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		check(err)
		return ln
	}
	ca, err := pki.LoadOrCreateCA(t.TempDir())
	check(err)
	var listeners []net.Listener
	var voters []cluster.Server
	for i := range size {
		listeners = append(listeners, listen())
		voters = append(voters, cluster.Server{ID: "n" + strconv.Itoa(i+1), Address: listeners[i].Addr().String()})
	}

	c := &testCluster{wires: wires.New()}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	for i, voter := range voters {
		identity, err := ca.Identity(pki.RoleServer, voter.ID)
		check(err)
		cfg := controlplane.Config{
			ID:               voter.ID,
			Dir:              t.TempDir(),
			CA:               ca,
			Identity:         identity,
			GRPC:             listeners[i],
			API:              listen(),
			Auth:             controlplane.AuthNone,
			Bootstrap:        voters,
			Network:          c.wires.Add(voter.ID, voter.Address),
			KeepLeadership:   true,
			HeartbeatTimeout: poll.LongHeartbeat,
			Logger:           slog.New(slog.DiscardHandler),
			Registerer:       prometheus.NewRegistry(),
		}
		if change != nil {
			change(&cfg)
		}
		server, err := controlplane.New(cfg)
		check(err)
		c.nodes = append(c.nodes, &member{server, cfg})
		running.Go(func() {
			if err := server.Run(ctx); err != nil {
				t.Errorf("running node %s failed: %v", voter.ID, err)
			}
		})
	}
	poll.Until(t, "all nodes are ready", func() bool {
		return !slices.ContainsFunc(c.nodes, func(m *member) bool { return m.Ready() != nil })
	})
	return c
}

// others returns all nodes except one.
func (c *testCluster) others(one *member) []*member {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(m *member) bool { return m == one })
}

// leader waits until one of the given nodes is the leader, and returns that node.
func (c *testCluster) leader(t *testing.T, among ...*member) *member {
	t.Helper()
	found := -1
	poll.Until(t, "a leader", func() bool {
		found = slices.IndexFunc(among, func(m *member) bool { return m.Node().IsLeader() })
		return found >= 0
	})
	return among[found]
}

// within returns a context for one call.
func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// send sends a request and returns the status and the body of the response.
func send(t *testing.T, r *http.Request) (int, string) {
	t.Helper()
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(body)
}
