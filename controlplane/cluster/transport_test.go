package cluster

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestConfirmed(t *testing.T) {
	start := time.Now()
	before, after := start.Add(-time.Nanosecond), start.Add(time.Nanosecond)
	voters := func(ids ...raft.ServerID) (s []raft.Server) {
		for _, id := range ids {
			s = append(s, raft.Server{ID: id, Suffrage: raft.Voter})
		}
		return s
	}
	nonvoter := raft.Server{ID: "x", Suffrage: raft.Nonvoter}
	tests := []struct {
		name     string
		contacts map[raft.ServerID]contact
		servers  []raft.Server
		want     bool
	}{
		{"alone", nil, voters("me"), true},
		{"nobody answered", nil, voters("me", "b", "c"), false},
		{"one of two others", map[raft.ServerID]contact{"b": {term: 2, sentAt: after}}, voters("me", "b", "c"), true},
		{"an answer to what was sent before counts for nothing", map[raft.ServerID]contact{"b": {term: 2, sentAt: before}, "c": {term: 2, sentAt: start}}, voters("me", "b", "c"), false},
		{"an answer of another term counts for nothing", map[raft.ServerID]contact{"b": {term: 1, sentAt: after}}, voters("me", "b", "c"), false},
		{"a non-voter counts for nothing", map[raft.ServerID]contact{"x": {term: 2, sentAt: after}}, append(voters("me", "b", "c"), nonvoter), false},
		{"one of four others", map[raft.ServerID]contact{"b": {term: 2, sentAt: after}}, voters("me", "b", "c", "d", "e"), false},
		{"two of four others", map[raft.ServerID]contact{"b": {term: 2, sentAt: after}, "e": {term: 2, sentAt: after}}, voters("me", "b", "c", "d", "e"), true},
		{"one of two", nil, voters("me", "b"), false},
		{"a leader that is no voter", map[raft.ServerID]contact{"b": {term: 2, sentAt: after}}, voters("b", "c"), false},
		{"no servers", nil, nil, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			tr := &transport{contacts: test.contacts}
			if got := tr.quorumAckedSince("me", 2, start, test.servers); got != test.want {
				t.Errorf("confirmed = %v", got)
			}
		})
	}
}

type tcp struct{ net.Listener }

func (tcp) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", string(to), timeout)
}

func TestGate(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	admission := newTestAdmission(t, testNode{id: "n1"})
	g := newGatedStreamLayer(tcp{ln}, admission, "n1:4781")
	defer func() { _ = g.Close() }()
	if g.Addr().String() != "n1:4781" {
		t.Errorf("address %s", g.Addr())
	}
	to := dialTarget("n1", ln.Addr().String())
	accepted := make(chan net.Conn)
	go func() {
		for {
			c, err := g.Accept()
			if err != nil {
				close(accepted)
				return
			}
			// The first read answers the handshake, for which Dial waits.
			go func() { _, _ = c.Read(make([]byte, 1)) }()
			accepted <- c
		}
	}()
	out, err := g.Dial(to, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	in := <-accepted

	g.close()
	for _, c := range []net.Conn{in, out} {
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("a connection outlives the cut: %v", err)
		}
		_ = c.Close()
	}
	g.waitForHandlers()
	if _, err := g.Dial(to, time.Second); !errors.Is(err, errGateShut) {
		t.Errorf("dial through a shut gate: %v", err)
	}
	// The listener still accepts connections from others, and closes them.
	stranger, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := stranger.Read(make([]byte, 1)); err == nil {
		t.Error("a stranger is served while the gate is shut")
	}

	g.open()
	out, err = g.Dial(to, time.Second)
	if err != nil {
		t.Fatal(err)
	}
	in = <-accepted
	_ = out.Close()
	_ = in.Close()
	if len(g.conns) != 0 {
		t.Errorf("%d closed connections are remembered", len(g.conns))
	}
}

// Entries for an unresponsive peer are sent once a heartbeat gets through, and
// not at all once this node has stopped replicating to it.
func TestEntriesWaitForHeartbeat(t *testing.T) {
	var replicates atomic.Bool
	replicates.Store(true)
	var up atomic.Bool
	silent := errors.New("nobody there")
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	peer := raft.NewNetworkTransport(tcp{ln}, 1, time.Second, io.Discard)
	defer func() { _ = peer.Close() }()
	done := make(chan struct{})
	defer close(done)
	go func() {
		for {
			select {
			case rpc := <-peer.Consumer():
				rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
			case <-done:
				return
			}
		}
	}()
	own, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	inner := raft.NewNetworkTransport(switched{tcp{own}, &up, silent}, 1, time.Second, io.Discard)
	defer func() {
		inner.CloseStreams() // Close leaves them open, and the peer would wait for more
		_ = inner.Close()
	}()
	tr := newTransport(inner, func(uint64, raft.ServerID, raft.ServerAddress) bool { return replicates.Load() }, nil, nil)
	send := func(entries ...*raft.Log) error {
		return tr.AppendEntries("b", raft.ServerAddress(ln.Addr().String()), &raft.AppendEntriesRequest{Term: 7, Entries: entries}, &raft.AppendEntriesResponse{})
	}

	if err := send(); !errors.Is(err, silent) || !tr.isDown("b") {
		t.Fatalf("heartbeat: %v, down: %v", err, tr.isDown("b"))
	}
	sent := make(chan error, 1)
	go func() { sent <- send(&raft.Log{Index: 1, Term: 7}) }()
	replicates.Store(false)
	if err := <-sent; !errors.Is(err, errNotReplicating) {
		t.Errorf("entries of a leader that is none any more: %v", err)
	}
	replicates.Store(true)
	go func() { sent <- send(&raft.Log{Index: 1, Term: 7}) }()
	up.Store(true)
	if err := send(); err != nil {
		t.Fatal(err)
	}
	if err := <-sent; err != nil {
		t.Errorf("entries after the peer came back: %v", err)
	}
	if c := tr.lastContact("b"); c.term != 7 || tr.isDown("b") {
		t.Errorf("contact %v, down %v", c, tr.isDown("b"))
	}
}

// switched can only dial while it is up.
type switched struct {
	tcp
	up   *atomic.Bool
	down error
}

func (s switched) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if !s.up.Load() {
		return nil, s.down
	}
	return s.tcp.Dial(to, timeout)
}

// A request must never declare an entry committed that lies beyond its own end.
func TestShorten(t *testing.T) {
	entries := func(sizes ...int) (logs []*raft.Log) {
		for i, size := range sizes {
			logs = append(logs, &raft.Log{Index: uint64(i + 10), Data: make([]byte, size)})
		}
		return logs
	}
	const half = maxAppendBytes / 2
	tests := []struct {
		name      string
		entries   []*raft.Log
		sent      int
		committed uint64
	}{
		{"no entries", nil, 0, 9},
		{"all fit", entries(1, 2, 3), 3, 12},
		{"a large one goes alone", entries(3*maxAppendBytes, 1), 1, 10},
		{"a large one goes later", entries(1, 3*maxAppendBytes, 1), 1, 10},
		{"as many as fit", entries(half-200, half-200, 200, half), 2, 11},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			req := &raft.AppendEntriesRequest{PrevLogEntry: 9, Entries: test.entries, LeaderCommitIndex: 99}
			limitEntriesSize(req, maxAppendBytes)
			limitCommitIndex(req)
			if len(req.Entries) != test.sent || req.LeaderCommitIndex != test.committed {
				t.Errorf("%d entries, commit index %d; want %d, %d", len(req.Entries), req.LeaderCommitIndex, test.sent, test.committed)
			}
		})
	}
}
