package cluster

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"

	"github.com/hashicorp/raft"
)

// inbox passes the requests of other nodes to raft's main loop, and corrects those that raft would mishandle.
// Above all, it removes from them what this node already has.
//
// Hazard: a leader takes every rejection for a mismatch of the logs, even if a disk error caused it. The leader then goes
// back through its log, and finally sends its snapshot. Raft v1.7.3 installs any snapshot: the state returns to an
// earlier version, and the node deletes entries that it has acknowledged. A snapshot that was delayed in the network has
// the same effect.
type inbox struct {
	raft *raft.Raft
	log  raft.LogStore
	// to is the channel that raft's main loop reads. It has no buffer.
	to chan<- raft.RPC
}

// run forwards requests until ctx ends.
func (in inbox) run(ctx context.Context, from <-chan raft.RPC) {
	var discarding sync.WaitGroup
	defer discarding.Wait()
	for {
		var rpc raft.RPC
		select {
		case <-ctx.Done():
			return
		case rpc = <-from:
		}
		switch request := rpc.Command.(type) {
		case *raft.AppendEntriesRequest:
			skipAppliedEntries(request, in.raft.AppliedIndex())
		case *raft.RequestPreVoteRequest:
			in.forgetLeaderIfCandidate(ctx)
			in.acceptAsVoter(&request.RPCHeader)
		case *raft.RequestVoteRequest:
			identifyCandidate(&request.RPCHeader)
			in.forgetLeaderIfCandidate(ctx)
			in.acceptAsVoter(&request.RPCHeader)
		case *raft.InstallSnapshotRequest:
			if covered, err := in.hasLastEntryOf(ctx, request); covered || err != nil {
				discarding.Go(func() { in.discardSnapshot(rpc, request, err) })
				continue
			}
		}
		in.forward(ctx, rpc)
	}
}

func (in inbox) forward(ctx context.Context, rpc raft.RPC) {
	select {
	case in.to <- rpc:
	case <-ctx.Done():
	}
}

// forwardEmptyRequest gives raft a request that has no entries and names no leader.
func (in inbox) forwardEmptyRequest(ctx context.Context, term uint64) {
	request := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}
	in.forward(ctx, raft.RPC{Command: request, RespChan: make(chan raft.RPCResponse, 1)})
}

// forgetLeaderIfCandidate lets a candidate vote for another node.
//
// Hazard: raft v1.7.3 remains a candidate when it records the sender of a snapshot as its leader, or any leader during an
// election that TimeoutNow began. A node refuses votes while it has a leader, and only a follower forgets a silent one. If
// that leader fails and the candidate's log is too short to win, the cluster never elects another leader.
func (in inbox) forgetLeaderIfCandidate(ctx context.Context) {
	term := in.raft.CurrentTerm()
	if _, leader := in.raft.LeaderWithID(); leader != "" && in.raft.State() == raft.Candidate {
		in.forwardEmptyRequest(ctx, term)
	}
}

// candidateSeparator separates a candidate's address from its raft ID in a stored vote.
const candidateSeparator = " "

// identifyCandidate appends a candidate's raft ID to its address.
//
// Hazard: raft stores a vote under the candidate's address, and repeats the vote for that address without comparing logs. An
// address can pass to another node, which would get a second vote in the same term.
func identifyCandidate(candidate *raft.RPCHeader) {
	candidate.Addr = slices.Concat(candidate.Addr, []byte(candidateSeparator), candidate.ID)
}

// acceptAsVoter makes raft consider a candidate that is not a voter in this node's membership.
//
// Hazard: raft v1.7.3 refuses such a candidate. If the candidate was added recently and has the longest log, it is the only
// node that can win, so the cluster never elects a leader. The algorithm needs no such check (Ongaro's thesis, 4.1), and
// pre-votes keep removed nodes from disrupting the cluster. Raft uses the ID for nothing else.
func (in inbox) acceptAsVoter(candidate *raft.RPCHeader) {
	members := in.raft.GetConfiguration().Configuration().Servers
	var anyVoter raft.ServerID
	for _, s := range members {
		if s.Suffrage != raft.Voter {
			continue
		}
		if s.ID == raft.ServerID(candidate.ID) {
			return
		}
		anyVoter = s.ID
	}
	if anyVoter != "" {
		candidate.ID = []byte(anyVoter)
	}
}

// skipAppliedEntries removes the part of a request that this node has applied. Applied entries are committed, so every
// leader that raft accepts has the same ones. Raft would compare them with the log, and reject the request if a snapshot
// has replaced them.
func skipAppliedEntries(request *raft.AppendEntriesRequest, applied uint64) {
	if request.PrevLogEntry > applied {
		return
	}
	request.PrevLogEntry = 0
	request.PrevLogTerm = 0
	request.Entries = slices.DeleteFunc(request.Entries, func(entry *raft.Log) bool { return entry.Index <= applied })
}

// hasLastEntryOf reports whether this node has the last entry of a snapshot, and therefore all of its entries.
func (in inbox) hasLastEntryOf(ctx context.Context, snapshot *raft.InstallSnapshotRequest) (bool, error) {
	// The previous request may still change the log. Raft has finished that request when it takes this one, which it
	// ignores because of its term.
	in.forwardEmptyRequest(ctx, 0)
	if snapshot.LastLogIndex <= in.raft.AppliedIndex() {
		return true, nil
	}
	var entry raft.Log
	err := in.log.GetLog(snapshot.LastLogIndex, &entry)
	if errors.Is(err, raft.ErrLogNotFound) {
		return false, nil
	}
	return err == nil && entry.Term == snapshot.LastLogTerm, err
}

// discardSnapshot responds as if the snapshot had been installed, so that the leader continues with the entries after it.
func (in inbox) discardSnapshot(rpc raft.RPC, request *raft.InstallSnapshotRequest, failure error) {
	_, err := io.Copy(io.Discard, rpc.Reader)
	term := in.raft.CurrentTerm()
	rpc.Respond(&raft.InstallSnapshotResponse{Term: term, Success: term == request.Term}, errors.Join(failure, err))
}
