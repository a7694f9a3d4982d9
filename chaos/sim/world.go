package sim

import (
	"cmp"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// epoch is the virtual time at which every simulation starts. It is fixed, so that runs do not depend on
// the real date.
var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// world holds the virtual time and all scheduled events. Nothing in it runs concurrently.
//
// To make long experiments fast, the world skips idle periods, and so has two clocks. The calendar clock
// includes the skipped time; the experiment and its clients follow it. The steady clock excludes it; the
// timers of the cluster's processes follow that one. Skipping is safe because, without requests and faults,
// an hour of heartbeats leaves a cluster in the state in which it began.
type world struct {
	random *rand.Rand
	steady time.Duration
	// skipped is the total idle time that was skipped, which is how far the calendar clock is ahead of the
	// steady clock.
	skipped time.Duration

	// timers contains the events that are scheduled on the steady clock, which excludes skipped idle time.
	timers   events
	calendar events
	// count is the number of events created so far.
	count uint64

	running *task
	// free contains the idle workers.
	free []*worker
	// quiet reports whether the cluster is idle apart from its timers.
	quiet func() bool
	// busyAt is the last time at which the cluster was not idle (quiet returned false), on the clock that
	// excludes skipped time.
	busyAt time.Duration
}

func newWorld(seed uint64) *world {
	return &world{random: rand.New(rand.NewPCG(seed, 0))}
}

// end stops the worker coroutines. It is called after all processes have exited.
func (w *world) end() {
	for _, k := range w.free {
		k.stop()
	}
	w.free = nil
}

// now returns the time since the simulation began.
func (w *world) now() time.Duration { return w.steady + w.skipped }

// event is a function that is scheduled to run at a virtual time. Its process may have exited by then.
type event struct {
	at time.Duration
	in *process
	// do is nil if the event was canceled.
	do func()
}

// events is a heap.
type events []place

// place is an element of the event heap: an event with its sort key, which is its time and sequence number.
type place struct {
	at     time.Duration
	number uint64
	*event
}

func (a *place) before(b *place) bool { return a.at < b.at || a.at == b.at && a.number < b.number }

func (q *events) push(e *event, number uint64) {
	*q = append(*q, place{e.at, number, e})
	list := *q
	for i := len(list) - 1; i > 0; {
		up := (i - 1) / 2
		if list[up].before(&list[i]) {
			break
		}
		list[up], list[i] = list[i], list[up]
		i = up
	}
}

func (q *events) pop() *event {
	list := *q
	first, last := list[0].event, len(list)-1
	list[0], list[last] = list[last], place{}
	list = list[:last]
	for i := 0; ; {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < last; child++ {
			if list[child].before(&list[least]) {
				least = child
			}
		}
		if least == i {
			break
		}
		list[i], list[least] = list[least], list[i]
		i = least
	}
	*q = list
	return first
}

// first returns the next event that was not stopped, nil if there is none.
func (q *events) first() *event {
	for len(*q) > 0 {
		if e := (*q)[0].event; e.do != nil {
			return e
		}
		q.pop()
	}
	return nil
}

// after schedules do to run in the process after d. The delay is measured on the steady clock, which
// excludes skipped idle time.
func (w *world) after(d time.Duration, in *process, do func()) *event {
	w.count++
	e := &event{at: w.steady + max(d, 0), in: in, do: do}
	w.timers.push(e, w.count)
	return e
}

// at schedules an event at an absolute time on the calendar clock, which includes skipped time.
func (w *world) at(at time.Duration, in *process, do func()) *event {
	w.count++
	e := &event{at: max(at, w.now()), in: in, do: do}
	w.calendar.push(e, w.count)
	return e
}

const (
	// settles is how long the cluster must be idle before time is skipped.
	settles = 3 * time.Second
	// wakes is the margin that the simulation leaves when it skips idle time. A skip ends this long before
	// the next action of the experiment or its clients, so that the cluster's processes run normally for a
	// moment first.
	wakes = 2 * time.Second
)

// step runs the next event. It returns false if there is none.
func (w *world) step() bool {
	timer, date := w.timers.first(), w.calendar.first()
	switch {
	case timer == nil && date == nil:
		return false
	case date != nil && (timer == nil || date.at <= timer.at+w.skipped):
		w.calendar.pop()
		w.steady = date.at - w.skipped
		w.happen(date)
		return true
	}
	if date != nil && date.at-w.now() > wakes+settles {
		if !w.quiet() {
			w.busyAt = w.steady
		} else if w.steady-w.busyAt > settles {
			w.skipped += date.at - w.now() - wakes
		}
	}
	w.timers.pop()
	w.steady = timer.at
	w.happen(timer)
	return true
}

func (w *world) happen(e *event) {
	p := e.in
	switch {
	case p == nil:
		e.do()
	case p.ended:
	case p.paused:
		p.late = append(p.late, e)
	default:
		e.do()
		p.look()
	}
}

// process is a simulated operating-system process. Each node, edge and DNS server has its own, and all
// clients share one.
type process struct {
	world  *world
	name   string
	ended  bool
	paused bool
	// dated is true if the process's timers use the calendar clock, which includes skipped time, instead of
	// the steady clock.
	dated bool
	// late contains the events that came due while the process was paused.
	late []*event
	// waiting contains the tasks that wait for channels.
	waiting []*task
	tasks   map[*task]bool
	// ahead is the offset of the process's wall clock.
	ahead time.Duration
	// rate is the speed factor of the process's wall clock, and rated is the time at which it was set. Zero
	// means normal speed.
	rate  float64
	rated time.Duration
	onEnd []func()
}

func (w *world) newProcess(name string) *process {
	return &process{world: w, name: name, tasks: map[*task]bool{}}
}

// alarm schedules an event in the process after d.
func (p *process) alarm(d time.Duration, do func()) *event {
	if p.dated {
		return p.world.at(p.world.now()+max(d, 0), p, do)
	}
	return p.world.after(d, p, do)
}

// wall returns the process's wall clock, including any clock faults.
func (p *process) wall() time.Time {
	now := p.world.now()
	t := epoch.Add(now + p.ahead)
	if p.rate != 0 {
		t = t.Add(time.Duration((p.rate - 1) * float64(now-p.rated)))
	}
	return t
}

// kill stops the process immediately. None of its tasks or timers run again.
func (p *process) kill() {
	if p.ended {
		return
	}
	p.ended = true
	all := make([]*task, 0, len(p.tasks))
	for t := range p.tasks {
		all = append(all, t)
	}
	slices.SortFunc(all, func(a, b *task) int { return cmp.Compare(a.number, b.number) })
	for _, t := range all {
		t.run()
	}
	p.waiting, p.late = nil, nil
	for _, f := range p.onEnd {
		f()
	}
}

// Level implements slog.Leveler. It silences the tasks of a killed process while they unwind.
func (p *process) Level() slog.Level {
	if p.ended {
		return math.MaxInt
	}
	return slog.LevelInfo
}

func (p *process) pause() { p.paused = true }

// resume immediately runs all events that came due during the pause.
func (p *process) resume() {
	if !p.paused {
		return
	}
	p.paused = false
	late := p.late
	p.late = nil
	for _, e := range late {
		// Requeue the event itself rather than a copy, so that its owner can still cancel it until it runs.
		if e.do != nil {
			p.world.count++
			e.at = p.world.steady
			p.world.timers.push(e, p.world.count)
		}
	}
}
