package cluster

import (
	"errors"
	"sync"
	"time"

	"github.com/hashicorp/raft"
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
	return skipBrokenConnections(func() error { return t.NetworkTransport.RequestVote(id, to, req, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t *transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return skipBrokenConnections(func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) })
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
