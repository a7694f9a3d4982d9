package cluster_test

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/test/poll"
)

// firewall tracks the raft connections of a lab.
type firewall struct {
	// open has a key for each open *trackedConn.
	open sync.Map
	// timeouts counts the requests that have waited for their whole deadline on a forgotten connection.
	timeouts atomic.Int64
}

type firewalledStream struct {
	raft.StreamLayer
	firewall *firewall
}

func (s firewalledStream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.StreamLayer.Dial(to, timeout)
	if err != nil {
		return nil, err
	}
	tracked := &trackedConn{Conn: conn, firewall: s.firewall}
	s.firewall.open.Store(tracked, nil)
	return tracked, nil
}

type trackedConn struct {
	net.Conn
	firewall    *firewall
	isForgotten atomic.Bool
}

func (c *trackedConn) Write(b []byte) (int, error) {
	if c.isForgotten.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *trackedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.isForgotten.Load() && errors.Is(err, os.ErrDeadlineExceeded) {
		c.firewall.timeouts.Add(1)
	}
	return n, err
}

func (c *trackedConn) Close() error {
	c.firewall.open.Delete(c)
	return c.Conn.Close()
}

func (f *firewall) connsTo(address string) (conns []*trackedConn) {
	for key := range f.open.Range {
		if conn := key.(*trackedConn); conn.RemoteAddr().String() == address {
			conns = append(conns, conn)
		}
	}
	return conns
}

// firewalledLab returns three nodes whose followers have opened their standing connections.
func firewalledLab(t *testing.T) (*lab, *firewall) {
	f := &firewall{}
	l := newLab(t, func(cfg *cluster.Config) {
		cfg.HeartbeatTimeout = 2 * time.Second
		cfg.LeaseTimeout = cfg.HeartbeatTimeout
		cfg.KeepLeadership = true
		cfg.Stream = firewalledStream{cfg.Stream, f}
	})
	l.start("n1", "n2", "n3")
	l.ready()
	poll.Until(t, "the standing connections", func() bool { return len(f.connsTo(l.raft[l.leader()])) > 4 })
	return l, f
}

func TestElectionReplacesForgottenConnections(t *testing.T) {
	l, f := firewalledLab(t)
	leader := l.leader()
	for conn := range f.open.Range {
		conn.(*trackedConn).isForgotten.Store(true)
	}
	l.stop(leader)
	l.write("a", "after")
	if n := f.timeouts.Load(); n > 0 {
		t.Errorf("%d requests timed out before the first write, want none", n)
	}
}

func TestRemovedNodeLeavesNoConnections(t *testing.T) {
	l, f := firewalledLab(t)
	l.stop("n3")
	l.onLeader(func(n *labNode) error { return n.RemovePeer(ctx(t), "n3") })
	poll.Until(t, "no connection to the removed node", func() bool { return len(f.connsTo(l.raft["n3"])) == 0 })
}

// batchRecorder records the most entries that one request has carried.
type batchRecorder struct {
	cluster.RaftTransport
	largest *atomic.Int64
}

func (r batchRecorder) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	err := r.RaftTransport.AppendEntries(id, to, req, resp)
	if size := int64(len(req.Entries)); resp.Success && size > r.largest.Load() {
		r.largest.Store(size)
	}
	return err
}

func TestSmallEntriesShareARoundTrip(t *testing.T) {
	var largest atomic.Int64
	l := newLab(t, func(cfg *cluster.Config) {
		cfg.WrapTransport = func(inner cluster.RaftTransport, _ chan<- raft.RPC) cluster.RaftTransport {
			return batchRecorder{inner, &largest}
		}
	})
	l.start("n1", "n2", "n3")
	l.ready()
	l.stop("n3")
	for i := range 100 {
		l.write("a", fmt.Sprint(i))
	}
	l.add("n3")
	poll.Until(t, "a request with most of the missed entries", func() bool { return largest.Load() >= 80 })
}
