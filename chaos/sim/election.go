package sim

import (
	"cmp"
	"time"
)

func (c *raftNode) handleElectionTimeout() {
	c.electionTimer = nil
	if c.role == roleLeader {
		return
	}
	c.setRole(roleFollower, "")
	c.resetElectionTimer(c.randomElectionTimeout())
	if c.disk.isFull() || c.diskStalled() {
		return
	}
	c.preVoting, c.votes = true, map[string]bool{c.id: true}
	c.requestVotes(true)
	c.tallyVotes()
}

// requestVotes requests votes, or pre-votes if pre is true.
func (c *raftNode) requestVotes(pre bool) {
	term := c.term
	last := c.lastIndex()
	lastTerm := c.termOf(last)
	if pre {
		term++
	}
	for _, id := range c.peers {
		c.send(id, headerBytes, func(to *raftNode) { to.handleVoteRequest(c, pre, term, last, lastTerm) })
	}
}

// send delivers a request, for which this node must be able to connect to the other node.
func (c *raftNode) send(id string, bytes int, do func(to *raftNode)) {
	if !c.cluster.network.hitsFirewall(c.id, id) {
		c.deliver(id, bytes, do)
	}
}

// deliver calls do on another node, if the request or response arrives.
func (c *raftNode) deliver(id string, bytes int, do func(to *raftNode)) {
	if c.isolated {
		return
	}
	m := c.cluster.runningMember(id)
	if m == nil || m.consensus == nil {
		return
	}
	to := m.consensus
	c.cluster.network.send(c.p, to.p, bytes, func() {
		if !to.isolated {
			do(to)
		}
	})
}

func (c *raftNode) handleVoteRequest(from *raftNode, pre bool, term, last, lastTerm uint64) {
	current := cmp.Compare(lastTerm, c.termOf(c.lastIndex()))
	upToDate := current > 0 || current == 0 && last >= c.lastIndex()
	if pre {
		// A node that is in contact with a leader votes for no other candidate.
		lost := c.role != roleLeader && (c.leader == "" || c.p.world.steady-c.lastLeaderContact > heartbeatTimeout/2)
		if lost && upToDate && term > c.term {
			c.deliver(from.id, headerBytes, func(to *raftNode) { to.handleVoteGranted(c.id, true, term) })
		}
		return
	}
	c.maybeAdoptTerm(term)
	if term < c.term || !upToDate || c.vote != "" && c.vote != from.id || c.disk.isFull() {
		return
	}
	c.resetElectionTimer(c.randomElectionTimeout())
	c.persist(func(s *persistentState) { s.vote = from.id }, func() {
		if c.term == term {
			c.deliver(from.id, headerBytes, func(to *raftNode) { to.handleVoteGranted(c.id, false, term) })
		}
	})
}

func (c *raftNode) handleVoteGranted(by string, pre bool, term uint64) {
	switch {
	case pre && c.preVoting && term == c.term+1, !pre && c.role == roleCandidate && term == c.term:
		c.votes[by] = true
		c.tallyVotes()
	}
}

// tallyVotes checks whether a majority has voted. After the pre-vote, the node then starts the real election;
// after the election, it becomes the leader.
func (c *raftNode) tallyVotes() {
	switch {
	case !c.isMajority(len(c.votes)):
	case c.preVoting:
		c.startElection()
	case c.role == roleCandidate:
		c.becomeLeader()
	}
}

func (c *raftNode) startElection() {
	c.preVoting = false
	c.votes = map[string]bool{}
	c.setRole(roleCandidate, "")
	term := c.term + 1
	c.persist(func(s *persistentState) { s.term, s.vote = term, c.id }, func() {
		if c.role != roleCandidate || c.term != term {
			return
		}
		c.votes[c.id] = true
		c.requestVotes(false)
		c.tallyVotes()
	})
}

func (c *raftNode) becomeLeader() {
	c.nextIndex = map[string]uint64{}
	c.matchIndex = map[string]uint64{}
	c.sending = map[string]bool{}
	c.ackedRound, c.lastContact = map[string]uint64{}, map[string]time.Duration{}
	for _, id := range c.peers {
		c.nextIndex[id], c.lastContact[id] = c.lastIndex()+1, c.p.world.steady
	}
	c.lastCallable = c.p.world.steady
	c.setRole(roleLeader, c.id)
	c.termStartIndex = c.lastIndex() + 1
	c.appendEntry(nil)
	c.tickHeartbeat(c.term)
}

// tickHeartbeat sends heartbeats as long as this node leads in the term.
func (c *raftNode) tickHeartbeat(term uint64) {
	if c.role != roleLeader || c.term != term {
		return
	}
	heard := 1
	for _, id := range c.peers {
		if c.p.world.steady-c.lastContact[id] < heartbeatTimeout {
			heard++
		}
	}
	if c.isolated = c.diskStalled(); c.isolated || !c.isMajority(heard) || c.disk.isFull() && len(c.peers) > 0 {
		c.setRole(roleFollower, "")
		c.resetElectionTimer(2 * c.randomElectionTimeout())
		return
	}
	c.broadcastHeartbeat()
	c.yieldIfUncallable()
	c.p.world.scheduleAfter(heartbeatInterval, c.p, func() { c.tickHeartbeat(term) })
}

// broadcastHeartbeat begins a round of heartbeats, and returns its number.
func (c *raftNode) broadcastHeartbeat() uint64 {
	c.round++
	round, term := c.round, c.term
	for _, id := range c.peers {
		commit := min(c.commitIndex, c.matchIndex[id])
		c.send(id, headerBytes, func(to *raftNode) { to.handleHeartbeat(c, term, round, commit) })
	}
	return round
}

func (c *raftNode) handleHeartbeat(from *raftNode, term, round, commit uint64) {
	if !c.maybeFollowLeader(from, term) {
		return
	}
	c.commitAndApply(min(commit, c.lastIndex()))
	c.deliver(from.id, headerBytes, func(to *raftNode) {
		if to.role == roleLeader && to.term == term {
			to.ackedRound[c.id] = max(to.ackedRound[c.id], round)
			to.recordPeerContact(c.id)
			to.maybeSendAppend(c.id)
		}
	})
}

func (c *raftNode) recordPeerContact(by string) {
	c.lastContact[by] = c.p.world.steady
	close(c.roundAcked)
	c.roundAcked = make(chan struct{})
}

// maybeFollowLeader handles a message from a leader, and makes this node its follower. If the leader's term is
// outdated, maybeFollowLeader sends it the current term instead and returns false.
func (c *raftNode) maybeFollowLeader(from *raftNode, term uint64) bool {
	c.maybeAdoptTerm(term)
	if term < c.term {
		newer := c.term
		c.deliver(from.id, headerBytes, func(to *raftNode) { to.maybeAdoptTerm(newer) })
		return false
	}
	c.preVoting = false
	c.setRole(roleFollower, from.id)
	c.lastLeaderContact = c.p.world.steady
	c.resetElectionTimer(c.randomElectionTimeout())
	return true
}
