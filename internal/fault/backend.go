package fault

import "strings"

// RepeatsBackendFault reports whether f and earlier are identical backend faults. Adding f then replaces earlier, unless a
// running command holds earlier, and f starts with no hits. Faults of one backend that are not identical stay active together.
func (f Fault) RepeatsBackendFault(earlier Fault) bool {
	return f.Kind == Backend && f.String() == earlier.String()
}

// selectFaults decides which backend faults affect a new connection or the next request on a connection, and lists the others
// in to.spared. The effect Refuse counts only new connections, and the other effects count only requests.
func (s *state) selectFaults(to *peer, isDial bool) {
	to.spared = nil
	for _, c := range s.counters {
		if c.Fault.Kind != Backend || !to.in(Targets{c.Fault.Address}) {
			continue
		}
		var applies bool
		switch effect := c.Fault.Effect; {
		case effect == Respond, effect == Down && isDial:
		case isDial == (effect == Refuse):
			applies = c.Selects(c.rule)
			// A refusal and a cut count their hits when they break the connection.
			if applies && (effect == Slow || effect == Down) {
				c.Hit()
			}
		default:
			// A handshake, and a connection that is already open, suffer with the request that will be counted.
			applies = !c.Fault.IsPartial() && !c.IsUsedUp(c.rule)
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
		isTarget := c.Fault.Address == address || c.Fault.Address == strings.Replace(address, "localhost:", "127.0.0.1:", 1)
		if c.Fault.Effect == Respond && isTarget && c.Selects(c.rule) {
			// Count the hit for every identical fault, because each command that holds the fault has its own counter.
			now.counters.hitIf(c.Fault.RepeatsBackendFault)
			return c.Fault.Status
		}
	}
	return 0
}

// asks reports whether writing data starts a new request. Further data of a request whose response has not begun does not.
// Only Write calls asks.
func (s *stream) asks(data []byte) bool {
	if len(data) == 0 || isTLSControl(data) || s.asked && s.answered.Load() == 0 {
		return false
	}
	s.asked = true
	return true
}

// isTLSControl reports whether data belongs to the handshake or the end of a TLS connection.
func isTLSControl(data []byte) bool {
	const changeCipherSpec, alert, handshake, applicationData = 20, 21, 22, 23
	// TLS 1.3 disguises an alert as application data. No request is that short.
	const encryptedAlertSize = 24
	switch data[0] {
	case changeCipherSpec, alert, handshake:
		return true
	}
	return data[0] == applicationData && len(data) == encryptedAlertSize
}
