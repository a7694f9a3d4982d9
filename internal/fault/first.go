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

// request counts a request to a peer, and records which first-N faults no longer apply to it. A fault that
// refuses connections counts dials; the other faults count requests.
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

// request is called when a connection carries another request.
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

// asks reports whether data is the start of a request, as opposed to part of a TLS handshake, which is
// recognized by its record types. Only Write calls it.
func (s *stream) asks(data []byte) bool {
	const changeCipherSpec, handshake = 20, 22
	if len(data) == 0 || data[0] == changeCipherSpec || data[0] == handshake || s.asked && s.answered.Load() == 0 {
		return false
	}
	s.asked = true
	return true
}
