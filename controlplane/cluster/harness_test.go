package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/freeport"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/poll"
)

// lab is a cluster on loopback TCP. A node's address changes only through move.
type lab struct {
	t    testing.TB
	dir  string
	tune func(*cluster.Config)

	mu    sync.Mutex
	raft  map[string]string // id → raft address
	grpc  map[string]string // raft address → gRPC address
	conns map[route]*grpc.ClientConn
	nodes map[string]*labNode
	// cut holds the raft addresses with broken links.
	cut map[string]bool
	// between holds the raft addresses of two nodes without a link.
	between [2]string
	// wires holds the raft addresses with slow links.
	wires map[string]*wire
}

// route identifies a node's connection to a gRPC address.
type route struct {
	from *labNode
	to   string
}

// wire is a link that all connections to an address share.
type wire struct {
	rate int // bytes per second
	mu   sync.Mutex
}

func (w *wire) carry(n int) {
	if w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		time.Sleep(time.Duration(n) * time.Second / time.Duration(w.rate))
	}
}

type labNode struct {
	*cluster.Node
	registry *prometheus.Registry
	stop     context.CancelFunc
	ended    chan error
	server   *grpc.Server
}

func newLab(t testing.TB, tune func(*cluster.Config)) *lab {
	t.Helper()
	l := &lab{
		t: t, dir: t.TempDir(), tune: tune,
		raft: map[string]string{}, grpc: map[string]string{}, conns: map[route]*grpc.ClientConn{},
		nodes: map[string]*labNode{}, cut: map[string]bool{}, wires: map[string]*wire{},
	}
	t.Cleanup(func() {
		for id := range l.nodes {
			l.stop(id)
		}
		for _, c := range l.conns {
			_ = c.Close()
		}
	})
	return l
}

// stream is raft's connections over plain TCP, with links that can be cut.
type stream struct {
	net.Listener
	lab  *lab
	self string
}

var errDown = errors.New("the link is down")

// errCut is the error returned when dialing over a cut link.
var errCut = errDown

func (s *stream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if s.lab.isCut(s.self, string(to)) {
		return nil, errCut
	}
	c, err := net.DialTimeout("tcp", string(to), timeout)
	if err != nil {
		return nil, err
	}
	s.lab.mu.Lock()
	defer s.lab.mu.Unlock()
	return &link{Conn: c, down: func() bool { return s.lab.isCut(s.self, string(to)) }, wire: s.lab.wires[string(to)]}, nil
}

// link drops the data sent while it is down, like a broken network.
type link struct {
	net.Conn
	down func() bool
	wire *wire
}

func (c *link) Write(b []byte) (int, error) {
	if c.down() {
		return len(b), nil
	}
	c.wire.carry(len(b))
	return c.Conn.Write(b)
}

// setCutBetween cuts the link between two nodes.
func (l *lab) setCutBetween(a, b string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.between = [2]string{l.raft[a], l.raft[b]}
}

// isCut takes the addresses of one node, or of the two ends of a link.
func (l *lab) isCut(addresses ...string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(addresses) == 2 && (l.between == [2]string{addresses[0], addresses[1]} || l.between == [2]string{addresses[1], addresses[0]}) {
		return true
	}
	for _, a := range addresses {
		if l.cut[a] {
			return true
		}
	}
	return false
}

func (l *lab) setCut(id string, cut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut[l.raft[id]] = cut
}

// slow limits the link to a stopped node to rate bytes per second.
func (l *lab) slow(id string, rate int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.wires[l.raft[id]] = &wire{rate: rate}
}

func (l *lab) listen(id string) net.Listener {
	l.t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	address := l.raft[id]
	if address == "" {
		port, err := freeport.Find()
		if err != nil {
			l.t.Fatal(err)
		}
		address = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		l.raft[id] = address
	}
	ln, err := net.Listen("tcp", address)
	if err != nil {
		l.t.Fatal(err)
	}
	return ln
}

func (l *lab) peerConn(from string, n *labNode) func(string) (grpc.ClientConnInterface, error) {
	return func(to string) (grpc.ClientConnInterface, error) {
		if l.isCut(from, to) {
			return nil, errCut
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		address := l.grpc[to]
		if address == "" {
			return nil, fmt.Errorf("nobody at %s", to)
		}
		if c := l.conns[route{n, address}]; c != nil {
			return c, nil
		}
		options := append(n.DialOptions(), grpc.WithTransportCredentials(insecure.NewCredentials()))
		c, err := grpc.NewClient("passthrough:///"+address, options...)
		if err == nil {
			l.conns[route{n, address}] = c
		}
		return c, err
	}
}

// start starts the initial voters together, since they must know each other's addresses.
func (l *lab) start(founders ...string) {
	l.t.Helper()
	listeners := map[string]net.Listener{}
	var servers []cluster.Server
	for _, id := range founders {
		listeners[id] = l.listen(id)
		servers = append(servers, cluster.Server{ID: id, Address: l.raft[id]})
	}
	for _, id := range founders {
		l.launch(id, listeners[id], servers)
	}
}

// add starts a node that waits to be added, or restarts a stopped node.
func (l *lab) add(id string) *labNode {
	l.t.Helper()
	return l.launch(id, l.listen(id), nil)
}

func (l *lab) launch(id string, ln net.Listener, bootstrap []cluster.Server) *labNode {
	l.t.Helper()
	n, err := l.open(id, ln, bootstrap)
	if err != nil {
		l.t.Fatal(err)
	}
	return n
}

func (l *lab) open(id string, ln net.Listener, bootstrap []cluster.Server) (*labNode, error) {
	l.t.Helper()
	n := &labNode{registry: prometheus.NewRegistry(), ended: make(chan error, 1)}
	address := ln.Addr().String()
	cfg := cluster.Config{
		ID: id, Dir: l.folder(id), Address: address, Stream: &stream{ln, l, address}, Bootstrap: bootstrap,
		PeerConn: l.peerConn(address, n), Registerer: n.registry,
		HeartbeatTimeout: 150 * time.Millisecond, ElectionTimeout: 150 * time.Millisecond, LeaseTimeout: 100 * time.Millisecond,
	}
	if os.Getenv("POSTERN_TEST_LOG") != "" {
		cfg.Logger = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug})).With("node", id)
	}
	if l.tune != nil {
		l.tune(&cfg)
	}
	var err error
	if n.Node, err = cluster.New(cfg); err != nil {
		return nil, err
	}
	front, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		l.t.Fatal(err)
	}
	n.server = grpc.NewServer(n.ServerOptions()...)
	clusterv1.RegisterPeerServer(n.server, n.PeerServer())
	go func() { _ = n.server.Serve(front) }()
	l.mu.Lock()
	l.grpc[address] = front.Addr().String()
	l.nodes[id] = n
	l.mu.Unlock()
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	go func() { n.ended <- n.Run(ctx) }()
	return n, nil
}

// move makes a stopped node start at another address.
func (l *lab) move(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.raft, id)
}

func (l *lab) folder(id string) string { return filepath.Join(l.dir, id) }

func (l *lab) stop(id string) {
	l.mu.Lock()
	n := l.nodes[id]
	delete(l.nodes, id)
	l.mu.Unlock()
	if n == nil {
		return
	}
	n.server.Stop()
	n.stop()
	select {
	case err := <-n.ended:
		if err != nil && !errors.Is(err, cluster.ErrForgotten) {
			l.t.Errorf("node %s: %v", id, err)
		}
	case <-time.After(10 * time.Second):
		l.t.Errorf("node %s does not stop", id)
		_ = pprof.Lookup("goroutine").WriteTo(os.Stderr, 1)
	}
}

// running returns the nodes, for clients that work while nodes come and go.
func (l *lab) running() map[string]*labNode {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.nodes)
}

// leader waits for a leader among the running nodes, except the given ones.
func (l *lab) leader(but ...string) (id string) {
	l.t.Helper()
	poll.Until(l.t, "a leader", func() bool {
		for name, n := range l.nodes {
			excluded := false
			for _, b := range but {
				excluded = excluded || b == name
			}
			if !excluded && n.IsLeader() {
				id = name
				return true
			}
		}
		return false
	})
	return id
}

func (l *lab) ready() {
	l.t.Helper()
	poll.Until(l.t, "all nodes ready", func() bool {
		for _, n := range l.nodes {
			if n.Ready() != nil {
				return false
			}
		}
		return true
	})
}

func ctx(t testing.TB) context.Context {
	t.Helper()
	c, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	t.Cleanup(cancel)
	return c
}

func key(id string) state.Key {
	return state.Key{Type: statev1.Type_TYPE_REST_API, Account: "1", Region: "r", ID: id}
}

func put(id, value string) *statev1.Txn {
	return &statev1.Txn{Puts: []*statev1.Record{{
		Key:   key(id).Proto(),
		Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{Id: proto.String(id), Description: proto.String(value)}},
	}}}
}

func value(v *state.View, id string) string { return v.Get(key(id)).GetRestApi().GetDescription() }

// write proposes on the current leader until the write is acknowledged.
func (l *lab) write(id, value string) state.Result {
	l.t.Helper()
	var result state.Result
	poll.Until(l.t, "write "+id, func() bool {
		for _, n := range l.nodes {
			if n.IsLeader() {
				r, err := n.Propose(ctx(l.t), put(id, value))
				result = r
				return err == nil
			}
		}
		return false
	})
	return result
}

// onLeader calls do on the leader. It retries if the leader changes, as happens under load.
func (l *lab) onLeader(do func(*labNode) error) {
	l.t.Helper()
	poll.Until(l.t, "done on the leader", func() bool {
		err := do(l.nodes[l.leader()])
		if err != nil && !errors.Is(err, cluster.ErrNotLeader) && !errors.Is(err, cluster.ErrUnknownOutcome) {
			l.t.Fatal(err)
		}
		return err == nil
	})
}

// transfer makes a node the leader.
func (l *lab) transfer(to string) {
	l.t.Helper()
	poll.Until(l.t, to+" leads", func() bool {
		if !l.nodes[to].IsLeader() {
			_ = l.nodes[l.leader()].TransferLeader(ctx(l.t), to)
		}
		return l.nodes[to].IsLeader()
	})
}

func metric(t testing.TB, n *labNode, name string) float64 {
	t.Helper()
	families, err := n.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			m := f.GetMetric()[0] // It is either a counter or a gauge.
			return m.GetCounter().GetValue() + m.GetGauge().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}
