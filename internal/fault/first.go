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

// request counts a request to a peer against the faults that affect only the first N requests, and lists in
// to.over those whose N is used up. dialled is true for a new connection. A fault that refuses connections
// counts only those; the other faults count only requests.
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

// asks reports whether writing data starts a new request. It does not if data is a TLS handshake record, or
// if it continues a request to which nothing has been answered yet. Only Write calls it.
func (s *stream) asks(data []byte) bool {
	const changeCipherSpec, handshake = 20, 22
	if len(data) == 0 || data[0] == changeCipherSpec || data[0] == handshake || s.asked && s.answered.Load() == 0 {
		return false
	}
	s.asked = true
	return true
}
