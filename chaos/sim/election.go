package sim

import (
	"cmp"
	"time"
)

// late is called when the election timer expires.
func (c *consensus) late() {
	c.timeout = nil
	if c.role == leads {
		return
	}
	c.became(follower, "")
	c.expect(c.patience())
	if c.disk.full() || c.hangs() {
		return
	}
	c.preparing, c.votes = true, map[string]bool{c.id: true}
	c.ask(true)
	c.counted()
}

// ask requests votes, or pre-votes if pre is true.
func (c *consensus) ask(pre bool) {
	term := c.term
	last := c.last()
	lastTerm := c.termOf(last)
	if pre {
		term++
	}
	for _, id := range c.peers {
		c.send(id, overhead, func(to *consensus) { to.elect(c, pre, term, last, lastTerm) })
	}
}

// send calls do on another node, if the message arrives.
func (c *consensus) send(id string, bytes int, do func(to *consensus)) {
	if c.gated {
		return
	}
	m := c.lab.running(id)
	if m == nil || m.consensus == nil {
		return
	}
	to := m.consensus
	c.lab.network.send(c.p, to.p, bytes, func() {
		if !to.gated {
			do(to)
		}
	})
}

// elect answers a candidate's request for a vote.
func (c *consensus) elect(from *consensus, pre bool, term, last, lastTerm uint64) {
	current := cmp.Compare(lastTerm, c.termOf(c.last()))
	upToDate := current > 0 || current == 0 && last >= c.last()
	if pre {
		// A node that is in contact with a leader votes for no other candidate.
		lost := c.role != leads && (c.leader == "" || c.p.world.steady-c.heard > heartbeatTimeout/2)
		if lost && upToDate && term > c.term {
			c.send(from.id, overhead, func(to *consensus) { to.voted(c.id, true, term) })
		}
		return
	}
	c.meet(term)
	if term < c.term || !upToDate || c.vote != "" && c.vote != from.id || c.disk.full() {
		return
	}
	c.expect(c.patience())
	c.write(func(s *saved) { s.vote = from.id }, func() {
		if c.term == term {
			c.send(from.id, overhead, func(to *consensus) { to.voted(c.id, false, term) })
		}
	})
}

func (c *consensus) voted(by string, pre bool, term uint64) {
	switch {
	case pre && c.preparing && term == c.term+1, !pre && c.role == candidate && term == c.term:
		c.votes[by] = true
		c.counted()
	}
}

// counted checks whether a majority has voted. After the pre-vote, the node then starts the real election;
// after the election, it becomes the leader.
func (c *consensus) counted() {
	switch {
	case !c.majority(len(c.votes)):
	case c.preparing:
		c.preparing, c.votes = false, map[string]bool{}
		c.became(candidate, "")
		term := c.term + 1
		c.write(func(s *saved) { s.term, s.vote = term, c.id }, func() {
			if c.role != candidate || c.term != term {
				return
			}
			c.votes[c.id] = true
			c.ask(false)
			c.counted()
		})
	case c.role == candidate:
		c.lead()
	}
}

func (c *consensus) lead() {
	c.next = map[string]uint64{}
	c.match = map[string]uint64{}
	c.sending = map[string]bool{}
	c.confirmed, c.contact = map[string]uint64{}, map[string]time.Duration{}
	for _, id := range c.peers {
		c.next[id], c.contact[id] = c.last()+1, c.p.world.steady
	}
	c.became(leads, c.id)
	c.began = c.last() + 1
	c.append(nil)
	c.beat(c.term)
}

// beat sends heartbeats as long as this node leads in the term.
func (c *consensus) beat(term uint64) {
	if c.role != leads || c.term != term {
		return
	}
	heard := 1
	for _, id := range c.peers {
		if c.p.world.steady-c.contact[id] < heartbeatTimeout {
			heard++
		}
	}
	if c.gated = c.hangs(); c.gated || !c.majority(heard) || c.disk.full() && len(c.peers) > 0 {
		c.became(follower, "")
		c.expect(2 * c.patience())
		return
	}
	c.confirm()
	c.p.world.after(heartbeatEvery, c.p, func() { c.beat(term) })
}

// confirm begins a round of heartbeats, and returns its number.
func (c *consensus) confirm() uint64 {
	c.round++
	round, term := c.round, c.term
	for _, id := range c.peers {
		commit := min(c.commit, c.match[id])
		c.send(id, overhead, func(to *consensus) { to.heartbeat(c, term, round, commit) })
	}
	return round
}

func (c *consensus) heartbeat(from *consensus, term, round, commit uint64) {
	if !c.follow(from, term) {
		return
	}
	c.committed(min(commit, c.last()))
	c.send(from.id, overhead, func(to *consensus) {
		if to.role == leads && to.term == term {
			to.confirmed[c.id] = max(to.confirmed[c.id], round)
			to.answered(c.id)
			to.replicate(c.id)
		}
	})
}

func (c *consensus) answered(by string) {
	c.contact[by] = c.p.world.steady
	close(c.rounds)
	c.rounds = make(chan struct{})
}

// follow handles a message from a leader, and makes this node its follower. If the leader's term is
// outdated, follow sends it the current term instead and returns false.
func (c *consensus) follow(from *consensus, term uint64) bool {
	c.meet(term)
	if term < c.term {
		newer := c.term
		c.send(from.id, overhead, func(to *consensus) { to.meet(newer) })
		return false
	}
	c.preparing = false
	c.became(follower, from.id)
	c.heard = c.p.world.steady
	c.expect(c.patience())
	return true
}
