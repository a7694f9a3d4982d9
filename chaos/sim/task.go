package sim

import (
	"context"
	"iter"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// task is the simulated equivalent of a goroutine. It runs until it waits.
type task struct {
	in     *process
	number uint64
	by     *worker

	// The following fields are set while the task waits.
	ended <-chan struct{}
	on    [3]<-chan struct{}
	many  int
	alarm *event
	woke  int
}

// worker is a coroutine that runs tasks in sequence. Reusing it avoids growing a new stack for each task.
type worker struct {
	next  func() (struct{}, bool)
	stop  func()
	yield func(struct{}) bool
	// do is the function of the worker's current task. It is nil while the worker is idle.
	do func()
}

func newWorker() *worker {
	k := &worker{}
	k.next, k.stop = iter.Pull(func(yield func(struct{}) bool) {
		k.yield = yield
		for more := true; more; more = yield(struct{}{}) {
			k.work()
			k.do = nil
		}
	})
	return k
}

// work runs a task to its end, or until its process is killed.
func (k *worker) work() {
	defer func() {
		if r := recover(); r != nil {
			if _, ok := r.(killed); !ok {
				panic(r)
			}
		}
	}()
	k.do()
}

// killed is the panic that unwinds the tasks of a process that ends.
type killed struct{}

var _ sched.Scheduler = (*process)(nil)

// Now implements sched.Scheduler.
func (p *process) Now() time.Time {
	if p.dated {
		return epoch.Add(p.world.now())
	}
	return epoch.Add(p.world.steady)
}

// Below implements sched.Scheduler.
func (p *process) Below(n int64) int64 { return p.world.random.Int64N(n) }

// After implements sched.Scheduler.
func (p *process) After(d time.Duration, f func()) (stop func()) {
	e := p.alarm(d, func() { p.begin(f) })
	return func() { e.do = nil }
}

// Go implements sched.Scheduler.
func (p *process) Go(f func()) { p.world.after(0, p, func() { p.begin(f) }) }

// begin runs a new task until it waits.
func (p *process) begin(f func()) {
	if p.ended {
		return
	}
	w := p.world
	w.count++
	t := &task{in: p, number: w.count}
	if last := len(w.free) - 1; last >= 0 {
		t.by, w.free = w.free[last], w.free[:last]
	} else {
		t.by = newWorker()
	}
	t.by.do = f
	p.tasks[t] = true
	t.run()
}

// run continues the task until it waits again or ends. If its process has ended, it
// unwinds.
func (t *task) run() {
	w := t.in.world
	before := w.running
	w.running = t
	t.by.next()
	w.running = before
	if t.by.do == nil {
		delete(t.in.tasks, t)
		w.free = append(w.free, t.by)
	}
}

// Wait implements sched.Scheduler.
func (p *process) Wait(ctx context.Context, d time.Duration, on ...<-chan struct{}) int {
	w := p.world
	t := w.running
	if p.ended {
		panic(killed{})
	}
	t.ended, t.many = ctx.Done(), copy(t.on[:], on)
	first := 0
	// If several channels are ready, choose one at random, as select does.
	if t.many > 1 {
		first = int(w.random.Uint32() % uint32(t.many))
	}
	if found, ok := t.ready(first); ok {
		return found
	}
	if d >= 0 {
		t.alarm = p.alarm(d, func() { t.wake(sched.Late) })
	}
	if t.many > 0 || t.ended != nil {
		p.waiting = append(p.waiting, t)
	}
	t.by.yield(struct{}{})
	if p.ended {
		panic(killed{})
	}
	return t.woke
}

// ready returns the index of a ready channel among the channels that the task waits for. The argument first
// is the index at which the search starts.
func (t *task) ready(first int) (int, bool) {
	for i := range t.many {
		n := first + i
		if n >= t.many {
			n -= t.many
		}
		select {
		case <-t.on[n]:
			return n, true
		default:
		}
	}
	select {
	case <-t.ended:
		return sched.Ended, true
	default:
		return 0, false
	}
}

// look wakes the tasks whose channels are ready.
func (p *process) look() {
	// lasts caches the Done channel of the context most recently found to be still active. Many tasks wait
	// on the same context. A task that waits only on this channel can be skipped without another check.
	var lasts <-chan struct{}
	for i := 0; i < len(p.waiting); {
		t := p.waiting[i]
		if t.many == 0 && t.ended == lasts {
			i++
			continue
		}
		found, ok := t.ready(0)
		if !ok && t.many == 0 {
			lasts = t.ended
		}
		if !ok {
			i++
			continue
		}
		p.waiting = append(p.waiting[:i], p.waiting[i+1:]...)
		if t.alarm != nil {
			t.alarm.do, t.alarm = nil, nil
		}
		p.world.after(0, p, func() { t.resume(found) })
	}
}

// wake resumes a waiting task.
func (t *task) wake(why int) {
	t.alarm = nil
	for i, other := range t.in.waiting {
		if other == t {
			t.in.waiting = append(t.in.waiting[:i], t.in.waiting[i+1:]...)
			break
		}
	}
	t.resume(why)
}

func (t *task) resume(why int) {
	if t.in.ended {
		return
	}
	t.woke = why
	t.run()
}

// sleep suspends the running task of a process. Outside a task, which is the case only while a process is
// being assembled, it returns immediately.
func sleep(p *process, d time.Duration) {
	if p.world.running != nil && p.world.running.in == p {
		p.Wait(context.Background(), d)
	}
}
