package sim

// raftHandler serves a Raft request on the node to. It responds by passing a function to reply, which runs on the caller.
type raftHandler func(to *raftNode, reply func(onResponse func()))

// call sends a request over a standing TCP connection, on which lost or blocked data arrives late. Either the response or
// failed runs later on this node.
func (c *raftNode) call(id string, bytes int, serve raftHandler, failed func()) {
	m := c.cluster.runningMember(id)
	var link *conn
	if m != nil && m.consensus != nil && !c.isolated {
		link = c.cluster.network.standingConn(c.p, m.process)
	}
	if link == nil {
		c.p.world.scheduleAfter(minLatency, c.p, failed)
		return
	}
	to := m.consensus
	link.onReset[0] = failed
	timeout := c.p.world.scheduleAfter(c.callTimeout(), c.p, link.reset)
	reply := func(onResponse func()) {
		link.send(1, headerBytes, func() {
			timeout.do = nil
			link.close()
			onResponse()
		})
	}
	link.send(0, bytes, func() {
		if to.isolated {
			link.reset()
			return
		}
		serve(to, reply)
	})
}

// lane is a sequence of a leader's requests to one peer, of which only one is in flight at a time.
type lane struct {
	peer    string
	purpose purpose
}

type purpose int

const (
	forEntries purpose = iota
	forHeartbeats
	forReads
	forCommits
)

// callFollower sends a leader's request, unless its lane is busy. serve runs if the peer accepts this node as its leader. done
// reports whether the peer has responded, and runs only if this node still leads in the same term.
func (c *raftNode) callFollower(l lane, bytes int, serve func(to *raftNode, respond func()), done func(ok bool)) {
	if c.sending[l] {
		return
	}
	c.sending[l] = true
	term, round := c.term, c.round
	finish := func(ok bool) {
		if !c.leadsTerm(term) {
			return
		}
		c.sending[l] = false
		if ok {
			c.recordPeerContact(l.peer, round)
		}
		done(ok)
	}
	handler := func(to *raftNode, reply func(func())) {
		respond := func() {
			theirs := to.term
			reply(func() {
				c.maybeAdoptTerm(theirs)
				finish(true)
			})
		}
		handle := func() {
			if to.maybeFollowLeader(c, term) {
				serve(to, respond)
			} else {
				respond()
			}
		}
		// Heartbeats bypass the main loop, so that a follower with a slow disk still responds.
		if l.purpose == forEntries {
			to.inMainLoop(handle)
		} else {
			handle()
		}
	}
	c.call(l.peer, bytes, handler, func() { finish(false) })
}

func (c *raftNode) recordPeerContact(id string, round uint64) {
	c.ackedRound[id] = max(c.ackedRound[id], round)
	c.lastContact[id] = c.p.world.steady
	c.signalProgress()
}

func (c *raftNode) signalProgress() {
	close(c.progressed)
	c.progressed = make(chan struct{})
}
