package fault

import "sync/atomic"

// counted returns the request counters of the faults that apply only to the first N requests. A fault that
// was already in force keeps its counter.
func (s *state) counted(faults []Leased) map[string]*atomic.Int64 {
	var begun map[string]*atomic.Int64
	for _, f := range faults {
		if f.Fault.First == 0 {
			continue
		}
		if begun == nil {
			begun = map[string]*atomic.Int64{}
		}
		if s != nil && s.begun[f.ID] != nil {
			begun[f.ID] = s.begun[f.ID]
		} else {
			begun[f.ID] = new(atomic.Int64)
		}
	}
	return begun
}

// request counts one request to a peer for each fault that affects only the first N requests. It lists the
// faults that have reached their N in to.over. dialled is true if the event is a new connection: a fault
// that refuses connections counts only new connections, and the other faults count only requests.
func (s *state) request(to *peer, dialled bool) {
	to.over = nil
	for _, f := range s.list() {
		n := s.begun[f.ID]
		if n == nil || !to.in(Targets{f.Fault.Address}) {
			continue
		}
		number := n.Load() + 1
		if dialled == (f.Fault.Effect == Refuse) {
			number = n.Add(1)
		}
		if number > f.Fault.First {
			to.over = append(to.over, f.ID)
		}
	}
}

// request is called when another request is written on a connection. It counts the request against the
// "first N" faults and updates the connection's faults, since some may now be used up.
func (n *network) request(w *wire) {
	now := n.set.now.Load()
	if now == nil || now.begun == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	now.request(&w.peer, false)
	n.look(w)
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
