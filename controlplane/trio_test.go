package controlplane

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/test/poll"
	"github.com/posternhq/postern/test/wires"
)

// trio is a cluster of three nodes in this process.
type trio struct {
	ca    *pki.CA
	nodes []*Server
	wires *wires.Net
}

func startTrio(t testing.TB, change func(*Config)) *trio {
	t.Helper()
	ca, err := pki.LoadOrCreateCA(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := &trio{ca: ca, wires: wires.New()}
	listen := func() net.Listener {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return ln
	}
	var listeners []net.Listener
	var voters []cluster.Server
	for i := range 3 {
		ln, id := listen(), "n"+strconv.Itoa(i+1)
		listeners = append(listeners, ln)
		voters = append(voters, cluster.Server{ID: id, Address: ln.Addr().String()})
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	for i, v := range voters {
		identity, err := ca.Identity(pki.RoleServer, v.ID)
		if err != nil {
			t.Fatal(err)
		}
		cfg := Config{
			ID: v.ID, Dir: t.TempDir(), CA: ca, Identity: identity, GRPC: listeners[i], API: listen(), Auth: AuthNone,
			Bootstrap: voters, Network: c.wires.Add(v.ID, v.Address), KeepLeadership: true, HeartbeatTimeout: poll.LongHeartbeat,
			Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(),
		}
		if change != nil {
			change(&cfg)
		}
		s, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		c.nodes = append(c.nodes, s)
		running.Go(func() {
			if err := s.Run(ctx); err != nil && !errors.Is(err, cluster.ErrRemoved) {
				t.Errorf("running node %s failed: %v", v.ID, err)
			}
		})
	}
	c.awaitReady(t, c.nodes...)
	return c
}

// shortHeartbeat selects the product's default, for tests that cut a node off.
func shortHeartbeat(cfg *Config) { cfg.HeartbeatTimeout = 0 }

func (c *trio) awaitReady(t testing.TB, nodes ...*Server) {
	t.Helper()
	poll.Until(t, "all nodes are ready", func() bool {
		return !slices.ContainsFunc(nodes, func(s *Server) bool { return s.Ready() != nil })
	})
}

// setCut cuts nodes off from all other nodes, or reconnects them.
func (c *trio) setCut(cut bool, nodes ...*Server) {
	for _, node := range nodes {
		c.wires.SetCut(node.cfg.ID, cut)
	}
}

// others returns all nodes except one.
func (c *trio) others(one *Server) []*Server {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(s *Server) bool { return s == one })
}

// leader waits for a leader among nodes.
func (c *trio) leader(t *testing.T, among ...*Server) (found *Server) {
	t.Helper()
	poll.Until(t, "a leader", func() bool {
		i := slices.IndexFunc(among, func(s *Server) bool { return s.node.IsLeader() })
		if i >= 0 {
			found = among[i]
		}
		return i >= 0
	})
	return found
}

// within returns a context for one call.
func within(t *testing.T, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}
