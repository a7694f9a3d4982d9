package controlplane

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/test/poll"
)

// wires is the network between the nodes of a trio. It loses what nodes send to each
// other once they are cut; nobody is told. All others reach every node.
type wires struct {
	mu   sync.Mutex
	cut  map[string]bool       // nodes by id
	mute map[string]bool       // nodes whose own connections are cut, and no others
	name map[string]string     // address to id
	made map[string][]net.Conn // by id of the node that dialled
	rate atomic.Int64          // bytes per second in each direction of a connection; 0 is unlimited
}

func (w *wires) set(cut bool, nodes ...*Server) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range nodes {
		w.cut[n.cfg.ID] = cut
	}
}

func (w *wires) silence(node *Server) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.mute[node.cfg.ID] = true
}

// hangUp ends the connections that a node has made to others.
func (w *wires) hangUp(node *Server) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, conn := range w.made[node.cfg.ID] {
		_ = conn.Close()
	}
	delete(w.made, node.cfg.ID)
}

func (w *wires) open(from, address string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return !w.cut[from] && !w.cut[w.name[address]] && !w.mute[from]
}

// wiresOf is the network of a node.
type wiresOf struct {
	netx.Network
	wires *wires
	id    string
}

func (n wiresOf) Dial(ctx context.Context, network, address string, opts ...netx.Option) (net.Conn, error) {
	open := func() bool { return n.wires.open(n.id, address) }
	if !open() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	conn, err := n.Network.Dial(ctx, network, address, opts...)
	if err != nil {
		return nil, err
	}
	n.wires.mu.Lock()
	defer n.wires.mu.Unlock()
	n.wires.made[n.id] = append(n.wires.made[n.id], conn)
	return wire{conn, open, &n.wires.rate}, nil
}

type wire struct {
	net.Conn
	open func() bool
	rate *atomic.Int64
}

func (w wire) Read(b []byte) (int, error) {
	for {
		n, err := w.Conn.Read(b)
		if rate := w.rate.Load(); rate > 0 {
			time.Sleep(time.Duration(n) * time.Second / time.Duration(rate))
		}
		if err != nil || w.open() {
			return n, err
		}
	}
}

func (w wire) Write(b []byte) (int, error) {
	if !w.open() {
		return len(b), nil
	}
	if rate := w.rate.Load(); rate > 0 {
		time.Sleep(time.Duration(len(b)) * time.Second / time.Duration(rate))
	}
	return w.Conn.Write(b)
}

// trio is a cluster of three nodes in this process.
type trio struct {
	ca    *pki.CA
	nodes []*Server
	wires *wires
}

func startTrio(t *testing.T, change func(*Config)) *trio {
	t.Helper()
	ca, err := pki.LoadOrCreateCA(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c := &trio{ca: ca, wires: &wires{cut: map[string]bool{}, mute: map[string]bool{}, name: map[string]string{}, made: map[string][]net.Conn{}}}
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
		c.wires.name[ln.Addr().String()] = id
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
			Bootstrap: voters, Network: wiresOf{netx.Host(), c.wires, v.ID}, KeepLeadership: true,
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
				t.Errorf("%s: %v", v.ID, err)
			}
		})
	}
	c.awaitReady(t, c.nodes...)
	return c
}

func (c *trio) awaitReady(t *testing.T, nodes ...*Server) {
	t.Helper()
	poll.Until(t, "all nodes are ready", func() bool {
		return !slices.ContainsFunc(nodes, func(s *Server) bool { return s.Ready() != nil })
	})
}

// others returns the nodes but one.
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
