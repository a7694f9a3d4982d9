package cluster

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/internal/liveness"
)

// poolSize is the number of idle raft connections that a node keeps to each peer. A leader can use that many at once: for
// entries, for heartbeats, for confirming reads and for announcing commits.
const poolSize = 4

// fillPool opens connections to a peer, and replaces broken ones. Raft's pool only takes connections that have carried a
// request, so fillPool sends concurrent requests of term 0, which every node ignores.
func (t *transport) fillPool(peer raft.Server) error {
	request := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	var errs [poolSize]error
	var group sync.WaitGroup
	for i := range errs {
		group.Go(func() {
			errs[i] = skipBrokenConnections(func() error {
				return t.NetworkTransport.AppendEntries(peer.ID, peer.Address, request, &raft.AppendEntriesResponse{})
			})
		})
	}
	group.Wait()
	return errors.Join(errs[:]...)
}

// RequestVote implements raft.Transport.
func (t *transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return t.askVoter(id, func() error { return t.NetworkTransport.RequestVote(id, to, req, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return t.askVoter(id, func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) })
}

// askVoter sends a request for a vote. If the response is late, it replaces all standing connections to the voter, because a
// firewall that has forgotten them drops their packets, and each of them would cost a full timeout.
func (t *transport) askVoter(id raft.ServerID, send func() error) error {
	began := time.Now()
	late := time.AfterFunc(t.timing.Duration(standingConnectionLimit), func() {
		t.retire(func(c *gatedConn) bool { return c.peerID() == id && c.openedAt.Before(began) })
	})
	err := skipBrokenConnections(send)
	if wasLate := !late.Stop(); wasLate && err != nil {
		return skipBrokenConnections(send)
	}
	return err
}

// standingConnectionLimit is short enough for a second attempt within the same election.
var standingConnectionLimit = liveness.Limit{Heartbeats: 0.25, RoundTrips: 2}

// closeObsoleteConnections closes the idle connections to former members, and to former addresses of members.
func (n *Node) closeObsoleteConnections() {
	n.gate.retire(func(c *gatedConn) bool {
		current, _ := addressProvider{n}.ServerAddr(c.peerID())
		return c.isIdle.Load() && c.target != current
	})
}

// skipBrokenConnections repeats an idempotent request that has failed without a timeout. A pooled connection breaks unnoticed
// when its peer restarts, and each attempt discards one connection. Raft asks for a vote only once in an election.
func skipBrokenConnections(send func() error) error {
	began := time.Now()
	for attempt := 0; ; attempt++ {
		err := send()
		if err == nil || attempt == poolSize || isConnectionRefused(err) || time.Since(began) >= minTransportTimeout {
			return err
		}
	}
}

// minTransportTimeout is the least time that a peer gets to respond to a raft request.
const minTransportTimeout = time.Second
