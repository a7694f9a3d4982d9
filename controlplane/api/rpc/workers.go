package rpc

import (
	"context"
	"sync"

	"github.com/posternhq/postern/internal/sched"
)

// maxIdleWorkers is the number of goroutines that workers retains.
const maxIdleWorkers = 128

// workers runs each task at once in a goroutine. It reuses the goroutines, because a call needs a deep stack, which a
// new goroutine would have to grow first.
type workers struct {
	sched sched.Scheduler

	mu     sync.Mutex
	idle   []*worker
	closed bool
}

type worker struct {
	// task is set before wake is signaled. If it is nil, the worker exits.
	task func()
	wake chan struct{}
}

func (p *workers) start(task func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		p.sched.Go(func() { p.work(&worker{task: task, wake: make(chan struct{}, 1)}) })
		return
	}
	w := p.idle[len(p.idle)-1]
	p.idle = p.idle[:len(p.idle)-1]
	w.task = task
	sched.Signal(w.wake)
}

func (p *workers) work(w *worker) {
	for w.task != nil {
		w.task()
		w.task = nil
		if p.retain(w) {
			p.sched.Wait(context.Background(), sched.Forever, w.wake)
		}
	}
}

func (p *workers) retain(w *worker) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle) >= maxIdleWorkers {
		return false
	}
	p.idle = append(p.idle, w)
	return true
}

// close makes each goroutine exit once it is idle.
func (p *workers) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, w := range p.idle {
		sched.Signal(w.wake)
	}
	p.idle = nil
	p.closed = true
}
