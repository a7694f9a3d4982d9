package sim

import (
	"cmp"
	"slices"
	"time"
)

// resetElectionTimer schedules the next check for a leader. As in hashicorp/raft, a heartbeat does not reset the timer, so a
// follower notices a silent leader after one to three timeouts.
func (c *raftNode) resetElectionTimer() {
	var timer *event
	expire := func() {
		if c.electionTimer == timer {
			c.handleElectionTimeout()
		}
	}
	timer = c.p.world.scheduleAfter(c.randomize(c.timeout), c.p, func() { c.inMainLoop(expire) })
	c.electionTimer = timer
}

func (c *raftNode) handleElectionTimeout() {
	if c.role == roleLeader {
		return
	}
	c.resetElectionTimer()
	if c.p.world.steady-c.lastLeaderContact < c.timeout {
		return
	}
	c.setRole(roleFollower, "")
	if c.disk.isFull() {
		return
	}
	c.preVoting = true
	c.votes = map[string]bool{}
	c.requestVotes(c.peers, true, c.term+1)
	c.handleVoteGranted(c.id, true, c.term+1)
}

// requestVotes requests votes, or pre-votes if pre is true.
func (c *raftNode) requestVotes(peers []string, pre bool, term uint64) {
	request := voteRequest{candidate: c.id, pre: pre, term: term, lastIndex: c.lastIndex(), lastTerm: c.termOf(c.lastIndex())}
	serve := func(to *raftNode, reply func(func())) {
		respond := func(granted bool) {
			theirs := to.term
			reply(func() {
				if granted {
					c.inMainLoop(func() { c.handleVoteGranted(to.id, pre, term) })
				} else if theirs > term {
					c.maybeAdoptTerm(theirs)
				}
			})
		}
		to.inMainLoop(func() { to.handleVoteRequest(request, respond) })
	}
	for _, id := range peers {
		c.call(id, headerBytes, serve, func() {})
	}
}

type voteRequest struct {
	candidate                 string
	pre                       bool
	term, lastTerm, lastIndex uint64
}

// compareLog returns a positive number if this node's log is more up to date than a log with the given end.
func (c *raftNode) compareLog(lastTerm, lastIndex uint64) int {
	return cmp.Or(cmp.Compare(c.termOf(c.lastIndex()), lastTerm), cmp.Compare(c.lastIndex(), lastIndex))
}

func (c *raftNode) handleVoteRequest(r voteRequest, respond func(granted bool)) {
	isEligible := r.term >= c.term && c.compareLog(r.lastTerm, r.lastIndex) <= 0
	if r.pre {
		// A node supports no other candidate until its own timer has found the leader silent.
		respond(isEligible && (c.leader == "" || c.leader == r.candidate))
		return
	}
	c.maybeAdoptTerm(r.term)
	if !isEligible || c.vote != "" && c.vote != r.candidate || c.disk.isFull() {
		respond(false)
		return
	}
	c.persistVote(r.candidate, func() {
		c.lastLeaderContact = c.p.world.steady
		respond(c.term == r.term)
	})
}

// persistVote takes two disk writes, as raft stores a vote under two keys. The vote is valid after the second write.
func (c *raftNode) persistVote(candidate string, then func()) {
	c.persist(func(*persistentState) {}, func() {})
	c.persist(func(s *persistentState) { s.vote = candidate }, then)
}

// handleVoteGranted counts a vote. A majority of pre-votes starts the election, and a majority of votes wins it.
func (c *raftNode) handleVoteGranted(by string, pre bool, term uint64) {
	isCurrent := pre && c.preVoting && term == c.term+1 || !pre && c.role == roleCandidate && term == c.term
	if !isCurrent {
		return
	}
	c.votes[by] = true
	switch {
	case !c.isMajority(len(c.votes)):
	case pre:
		c.resetElectionTimer()
		c.startElection()
	default:
		c.becomeLeader()
	}
}

// startElection goes through the voters in order, as raft does. The later voters are thus asked only after this node has
// stored its own vote.
func (c *raftNode) startElection() {
	c.preVoting = false
	c.votes = map[string]bool{}
	c.setRole(roleCandidate, "")
	term := c.term + 1
	position := slices.Index(c.cluster.nodes, c.id)
	c.persist(func(s *persistentState) { s.term, s.vote = term, "" }, func() { c.requestVotes(c.peers[:position], false, term) })
	c.persistVote(c.id, func() {
		c.requestVotes(c.peers[position:], false, term)
		c.handleVoteGranted(c.id, false, term)
	})
}

func (c *raftNode) becomeLeader() {
	c.nextIndex = map[string]uint64{}
	c.matchIndex = map[string]uint64{}
	c.sending = map[lane]bool{}
	c.ackedRound, c.lastContact = map[string]uint64{}, map[string]time.Duration{}
	for _, id := range c.peers {
		c.nextIndex[id], c.lastContact[id] = c.lastIndex()+1, c.p.world.steady
		c.scheduleHeartbeat(id, c.term, 0)
	}
	c.syncedIndex = c.lastIndex()
	c.lastCallable = c.p.world.steady
	c.setRole(roleLeader, c.id)
	// Raft writes an empty entry, and package cluster adds a barrier.
	c.appendEntry(nil)
	c.appendEntry(nil)
	c.barrierIndex = c.lastIndex()
	c.checkLeadership(c.term)
}

func (c *raftNode) leadsTerm(term uint64) bool { return c.role == roleLeader && c.term == term }

func (c *raftNode) stepDown() {
	c.setRole(roleFollower, "")
	c.resetElectionTimer()
}

// checkLeadership makes the leader step down once it has lost its majority or its disk.
func (c *raftNode) checkLeadership(term uint64) {
	if !c.leadsTerm(term) {
		return
	}
	heard := 1
	for _, id := range c.peers {
		if c.p.world.steady-c.lastContact[id] < c.timeout {
			heard++
		}
	}
	if c.diskStalled() {
		c.isolate()
	}
	if c.isolated || !c.isMajority(heard) || c.disk.isFull() && len(c.peers) > 0 {
		c.stepDown()
		return
	}
	c.yieldIfUncallable()
	c.p.world.scheduleAfter(c.timeout/10, c.p, func() { c.checkLeadership(term) })
}

// scheduleHeartbeat keeps sending heartbeats to a peer. Each waits for the response to the one before, so a long round trip can
// cost a leader its majority.
func (c *raftNode) scheduleHeartbeat(id string, term uint64, backoff time.Duration) {
	next := func(ok bool) {
		if !ok {
			c.scheduleHeartbeat(id, term, min(max(2*backoff, minBackoff), c.timeout/2))
			return
		}
		c.maybeSendAppend(id)
		c.scheduleHeartbeat(id, term, 0)
	}
	c.p.world.scheduleAfter(backoff+c.randomize(c.timeout/10), c.p, func() {
		if c.leadsTerm(term) {
			c.sendHeartbeat(lane{id, forHeartbeats}, next)
		}
	})
}

// sendHeartbeat sends a request without entries, which also announces the last commit.
func (c *raftNode) sendHeartbeat(l lane, done func(ok bool)) {
	commit, commitTerm := c.commitIndex, c.termOf(c.commitIndex)
	serve := func(to *raftNode, respond func()) {
		if commit > to.commitIndex && to.hasEntry(commit, commitTerm) {
			to.inMainLoop(func() { to.commitAndApply(commit) })
		}
		respond()
	}
	c.callFollower(l, headerBytes, serve, done)
}

// maybeFollowLeader makes this node the follower of a message's sender. It returns false if the message's term is outdated.
func (c *raftNode) maybeFollowLeader(from *raftNode, term uint64) bool {
	c.maybeAdoptTerm(term)
	if term < c.term {
		return false
	}
	c.preVoting = false
	c.setRole(roleFollower, from.id)
	c.lastLeaderContact = c.p.world.steady
	c.watchLeader(from)
	return true
}
