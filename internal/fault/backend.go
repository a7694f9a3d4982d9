package fault

// selectFaults decides which backend faults affect a new connection or the next request on a connection, and lists the others
// in to.spared. The effect Refuse counts only new connections, and the other effects count only requests.
func (s *state) selectFaults(to *peer, isDial bool) {
	to.spared = nil
	for _, c := range s.counters {
		if c.Fault.Kind != Backend || !to.in(Targets{c.Fault.Address}) {
			continue
		}
		var applies bool
		switch c.Fault.Effect {
		case Refuse:
			applies = !c.IsUsedUp(c.rule) && (!isDial || c.Selects(c.rule))
		case Cut:
			// Only a long response is a hit.
			applies = !isDial && c.Selects(c.rule)
		case Slow, Down:
			if applies = !isDial && c.Selects(c.rule); applies {
				c.Hit()
			}
		}
		if !applies {
			to.spared = append(to.spared, c.ID)
		}
	}
}

// request is called when another request is written on a connection. It updates the connection's backend faults.
func (n *network) request(w *wire) {
	now := n.set.now.Load()
	if now == nil || !now.hasBackends {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	now.selectFaults(&w.peer, false)
	n.look(w)
}

// BackendStatus returns the status that replaces the response to the next request to a HOST:PORT, or 0. A connection cannot
// apply this effect, because TLS may hide the request.
func (s *Set) BackendStatus(address string) int {
	now := s.now.Load()
	if now == nil {
		return 0
	}
	for _, c := range now.counters {
		if c.Fault.Effect == Respond && c.Fault.Address == address && c.Selects(c.rule) {
			c.Hit()
			return c.Fault.Status
		}
	}
	return 0
}

// asks reports whether writing data starts a new request. A TLS handshake record does not. Neither does
// further data of a request whose response has not begun. Only Write calls asks.
func (s *stream) asks(data []byte) bool {
	const changeCipherSpec, handshake = 20, 22
	if len(data) == 0 || data[0] == changeCipherSpec || data[0] == handshake || s.asked && s.answered.Load() == 0 {
		return false
	}
	s.asked = true
	return true
}
