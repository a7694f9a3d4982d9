package cluster

import (
	"sync"

	"github.com/hashicorp/raft"
)

// sender sends messages of one kind to the peers, at most one at a time to
// each. A hanging peer neither delays the others nor accumulates messages.
type sender struct {
	// answered has capacity 1 and signals that a message was answered or failed.
	answered chan struct{}

	group sync.WaitGroup
	mu    sync.Mutex
	busy  map[raft.ServerID]bool
}

func newSender() *sender {
	return &sender{answered: make(chan struct{}, 1), busy: make(map[raft.ServerID]bool)}
}

// send calls f in a goroutine. It returns false without calling f if a message
// to this peer is in flight.
func (s *sender) send(to raft.Server, f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy[to.ID] {
		return false
	}
	s.busy[to.ID] = true
	s.group.Go(func() {
		f()
		s.mu.Lock()
		delete(s.busy, to.ID)
		s.mu.Unlock()
		signal(s.answered)
	})
	return true
}

// wait returns when no message is in flight.
func (s *sender) wait() { s.group.Wait() }
