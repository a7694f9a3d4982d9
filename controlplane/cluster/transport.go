package cluster

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/posternhq/postern/internal/liveness"
)

// transport wraps raft's network transport and adds three things.
//
// It records which peers accepted this node as leader, in which term, and when the accepted request was
// sent. Linearizable reads (see read.go) and the reachability in Node.Peers rely on this record.
//
// It holds back entries for an unresponsive peer until a heartbeat gets through. Raft retries failed
// entries only after up to 10 s, but heartbeats after half a heartbeat timeout, so a returning peer catches
// up sooner this way.
//
// It fills and limits messages by their size in bytes.
type transport struct {
	*raft.NetworkTransport
	// isReplicatingTo reports whether this node, as far as it knows, leads the term and
	// has the peer as a member.
	isReplicatingTo func(term uint64, id raft.ServerID, at raft.ServerAddress) bool
	// stateAndTerm returns raft's state and term.
	stateAndTerm func() (raft.RaftState, uint64)
	// lastIndex returns the index of this node's last entry.
	lastIndex func() uint64
	// preempt is Config.Preempt.
	preempt func()
	// holdBack is Node.holdBackDemotion, or nil.
	holdBack func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest) error
	// log supplies further entries for a message. It may be nil.
	log raft.LogStore
	// retire is gatedStreamLayer.retire.
	retire func(selects func(*gatedConn) bool)
	timing liveness.Source
	// requests carries the requests that the inbox has checked.
	requests chan raft.RPC

	mu       sync.Mutex
	contacts map[raft.ServerID]contact
	// down holds the peers whose last request failed. The channel is closed when
	// the peer answers again.
	down map[raft.ServerID]chan struct{}
	// entriesFailed is true for the peers that did not respond to the last request with entries.
	entriesFailed map[raft.ServerID]bool
	limits        map[raft.ServerID]messageLimit
}

// contact records the latest AppendEntries request that a peer accepted from this node as leader.
type contact struct {
	term uint64
	// sentAt is the time just before the request was sent.
	sentAt     time.Time
	answeredAt time.Time
	// lastLog is the index of the peer's last entry when it received the request.
	lastLog uint64
}

func (c contact) sentInTermAfter(term uint64, instant time.Time) bool {
	return c.term == term && c.sentAt.After(instant)
}

func newTransport(
	inner *raft.NetworkTransport,
	replicating func(uint64, raft.ServerID, raft.ServerAddress) bool,
	stateAndTerm func() (raft.RaftState, uint64),
	lastIndex func() uint64,
) *transport {
	return &transport{
		NetworkTransport: inner,
		isReplicatingTo:  replicating,
		stateAndTerm:     stateAndTerm,
		lastIndex:        lastIndex,
		retire:           func(func(*gatedConn) bool) {},
		requests:         make(chan raft.RPC),
		contacts:         make(map[raft.ServerID]contact),
		down:             make(map[raft.ServerID]chan struct{}),
		entriesFailed:    make(map[raft.ServerID]bool),
		limits:           make(map[raft.ServerID]messageLimit),
	}
}

// Consumer implements raft.Transport.
func (t *transport) Consumer() <-chan raft.RPC { return t.requests }

// EncodePeer encodes a node's address for messages to other nodes. It strips the "id@" prefix that
// addressProvider adds for dialing.
func (t *transport) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	if t.preempt != nil {
		t.preempt()
	}
	return []byte(address)
}

// DecodePeer decodes the address in another node's message. It strips the raft ID that identifyCandidate appends.
func (t *transport) DecodePeer(encoded []byte) raft.ServerAddress {
	address, _, _ := strings.Cut(string(encoded), candidateSeparator)
	return raft.ServerAddress(address)
}

// addFollowingEntries fills a request that raft has ended at maxAppendEntries. Only one request is in flight, so a distant
// follower would otherwise receive just that many entries for each round trip.
func (t *transport) addFollowingEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, limit int) {
	if t.log == nil || len(req.Entries) < maxAppendEntries {
		return
	}
	entries := req.Entries
	size := entriesBytes(entries)
	last := t.lastIndex()
	for next := entries[len(entries)-1].Index + 1; next <= last && size < limit; next++ {
		entry := &raft.Log{}
		if t.log.GetLog(next, entry) != nil {
			// Raft handles the error when it builds the next request.
			break
		}
		entries = append(entries, entry)
		size += entryBytes(entry)
	}
	// Another leader may have replaced the end of the log meanwhile.
	if t.isReplicatingTo(req.Term, id, to) {
		req.Entries = entries
	}
}

// limitEntriesSize removes the entries beyond a limit in bytes. Raft looks at the request to see
// which entries were sent, and continues after them.
func limitEntriesSize(req *raft.AppendEntriesRequest, limit int) {
	size := 0
	for i, log := range req.Entries {
		if size += entryBytes(log); i > 0 && size > limit {
			req.Entries = req.Entries[:i]
			return
		}
	}
}

// limitCommitIndex lowers a request's commit index to the last entry that the request proves the follower to
// share with the leader.
//
// Hazard: a follower of raft v1.7.3 commits its log up to the commit index, even if the request ends earlier. Its
// later entries may come from a former leader that never committed them. A request ends early if it was shortened,
// or if another follower acknowledged an entry while raft was building the request.
func limitCommitIndex(req *raft.AppendEntriesRequest) {
	// Write only if necessary, because requests without entries can be shared between goroutines.
	if last := req.PrevLogEntry + uint64(len(req.Entries)); req.LeaderCommitIndex > last {
		req.LeaderCommitIndex = last
	}
}

// AppendEntries sends a heartbeat or log entries to a peer. If the entries exceed the peer's messageLimit, it sends
// only the first ones.
func (t *transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	heartbeat := req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0 && len(req.Entries) == 0
	if !heartbeat {
		if err := t.waitForPeerUp(id, to, req.Term); err != nil {
			return err
		}
		limit := t.limitOf(id)
		t.addFollowingEntries(id, to, req, limit)
		if t.announcesRemoval(id, to, req) {
			return errNotReplicating
		}
		limitEntriesSize(req, limit)
		if t.holdBack != nil {
			if err := t.holdBack(id, to, req); err != nil {
				return err
			}
		}
		limitCommitIndex(req)
	}
	sent := time.Now()
	err := t.NetworkTransport.AppendEntries(id, to, req, resp)
	// Each attempt discards one pooled connection.
	for errors.Is(err, errReconnect) {
		err = t.NetworkTransport.AppendEntries(id, to, req, resp)
	}
	if err != nil && time.Since(sent) >= minTransportTimeout {
		// The other pooled connections would probably time out too, one after another.
		t.retire(func(c *gatedConn) bool { return c.peerID() == id && c.isIdle.Load() })
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(req.Entries) > 0 {
		t.entriesFailed[id] = err != nil
		t.limits[id] = t.limits[id].after(entriesBytes(req.Entries), time.Since(sent), t.timing.Current().RoundTrip, err)
	}
	switch up := t.down[id]; {
	case err != nil && up == nil:
		t.down[id] = make(chan struct{})
	case err == nil && up != nil:
		close(up)
		delete(t.down, id)
	}
	// Heartbeats and entries are sent from different goroutines. Record the request that was sent last, not
	// the request that was answered last.
	if err == nil && resp.Success && resp.Term == req.Term {
		if old := t.contacts[id]; req.Term > old.term || req.Term == old.term && sent.After(old.sentAt) {
			t.contacts[id] = contact{term: req.Term, sentAt: sent, answeredAt: time.Now(), lastLog: resp.LastLog}
		}
	}
	return err
}

// announcesRemoval reports whether a request contains the entry that removes its receiver from the cluster.
//
// Hazard: a node that has stored its own removal never campaigns. If the leader then fails, that node may have the longest
// log, and refuse the vote that the others need under the old membership.
func (t *transport) announcesRemoval(id raft.ServerID, at raft.ServerAddress, req *raft.AppendEntriesRequest) bool {
	return slices.ContainsFunc(req.Entries, func(entry *raft.Log) bool {
		if entry.Type != raft.LogConfiguration || memberList(raft.DecodeConfiguration(entry.Data).Servers).contains(string(id)) {
			return false
		}
		// A new member also receives the memberships from before it was added. Raft starts to send an entry just before
		// it updates its own membership, and appends nothing in between.
		return entry.Index == t.lastIndex() || !t.isReplicatingTo(req.Term, id, at)
	})
}

var errNotReplicating = errors.New("this node no longer replicates to the peer")

// waitForPeerUp waits until an unresponsive peer responds again, or until this node stops replicating to that
// peer. It polls for the second condition, because raft has no notification for it.
func (t *transport) waitForPeerUp(id raft.ServerID, at raft.ServerAddress, term uint64) error {
	t.mu.Lock()
	up := t.down[id]
	t.mu.Unlock()
	if up == nil {
		return nil
	}
	look := time.NewTicker(20 * time.Millisecond)
	defer look.Stop()
	for {
		select {
		case <-up:
			return nil
		case <-look.C:
			if !t.isReplicatingTo(term, id, at) {
				return errNotReplicating
			}
		}
	}
}

func (t *transport) limitOf(id raft.ServerID) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.limits[id].bytes()
}

func (t *transport) isDown(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.down[id] != nil
}

// lastEntriesFailed reports whether a peer is down, or did not respond to the last request with entries.
func (t *transport) lastEntriesFailed(id raft.ServerID) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.entriesFailed[id] || t.down[id] != nil
}

func (t *transport) lastContact(id raft.ServerID) contact {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.contacts[id]
}

// quorumAckedSince reports whether a majority of the voters, including this node,
// accepted it as leader of the term in requests sent after the given instant.
func (t *transport) quorumAckedSince(self raft.ServerID, term uint64, after time.Time, servers []raft.Server) bool {
	voters, votes := 0, 0
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if s.ID == self || t.contacts[s.ID].sentInTermAfter(term, after) {
			votes++
		}
	}
	return votes > voters/2
}
