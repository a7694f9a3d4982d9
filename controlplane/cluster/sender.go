package cluster

import (
	"sync"

	"github.com/hashicorp/raft"
)

// peerSender sends messages of one kind to the peers, at most one at a time to
// each. A hanging peer neither delays the others nor accumulates messages.
type peerSender struct {
	// answered has capacity 1 and signals that a message was answered. A failure is not signaled, because the
	// receiver would repeat the message at once, and spin while the failure is immediate.
	answered chan struct{}

	group sync.WaitGroup
	mu    sync.Mutex
	busy  map[raft.ServerID]bool
}

func newPeerSender() *peerSender {
	return &peerSender{answered: make(chan struct{}, 1), busy: make(map[raft.ServerID]bool)}
}

// maybeSend calls f in a goroutine. It returns false without calling f if a message
// to this peer is in flight.
func (s *peerSender) maybeSend(to raft.Server, f func() error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy[to.ID] {
		return false
	}
	s.busy[to.ID] = true
	s.group.Go(func() {
		err := f()
		s.mu.Lock()
		delete(s.busy, to.ID)
		s.mu.Unlock()
		if err == nil {
			trySignal(s.answered)
		}
	})
	return true
}

// wait returns when no message is in flight.
func (s *peerSender) wait() { s.group.Wait() }
