package sim

import (
	"cmp"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// epoch is when every simulation begins: a virtual clock must not show the real date.
var epoch = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// world has the time, and all that is going to happen. Nothing in it runs concurrently.
//
// There are two clocks. What the experiment and its clients do happens at instants of the
// calendar. The timers of processes follow a steady clock, which stands still while quiet
// time is skipped: in a cluster without load and faults, an hour of heartbeats ends in the
// state in which it began.
type world struct {
	random  *rand.Rand
	steady  time.Duration
	skipped time.Duration // calendar - steady

	timers   events // by the steady clock
	calendar events
	count    uint64 // events made

	running *task
	free    []*worker // those without a task
	// quiet reports whether only timers would do anything now.
	quiet  func() bool
	busyAt time.Duration // when quiet was last false, by the steady clock
}

func newWorld(seed uint64) *world {
	return &world{random: rand.New(rand.NewPCG(seed, 0))}
}

// end ends the coroutines, when all processes have ended.
func (w *world) end() {
	for _, k := range w.free {
		k.stop()
	}
	w.free = nil
}

// now returns the time since the simulation began.
func (w *world) now() time.Duration { return w.steady + w.skipped }

// event is something that happens at one time. Its process may have ended by then.
type event struct {
	at time.Duration
	in *process
	do func() // nil if it was stopped
}

// events is a heap.
type events []place

// place is that of an event in the order of all.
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

// after makes an event of the steady clock.
func (w *world) after(d time.Duration, in *process, do func()) *event {
	w.count++
	e := &event{at: w.steady + max(d, 0), in: in, do: do}
	w.timers.push(e, w.count)
	return e
}

// at makes an event of the calendar.
func (w *world) at(at time.Duration, in *process, do func()) *event {
	w.count++
	e := &event{at: max(at, w.now()), in: in, do: do}
	w.calendar.push(e, w.count)
	return e
}

const (
	// settles is how long it must have been quiet before time is skipped.
	settles = 3 * time.Second
	// wakes is how long before the next event of the calendar skipping ends, so that the
	// processes are in a usual state then.
	wakes = 2 * time.Second
)

// step lets the next event happen. It returns false if there is none.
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

// process is a process of the cluster, or all clients together.
type process struct {
	world   *world
	name    string
	ended   bool
	paused  bool
	dated   bool     // its timers follow the calendar
	late    []*event // what did not happen while it was paused
	waiting []*task  // for channels
	tasks   map[*task]bool
	ahead   time.Duration // of its wall clock
	rate    float64       // of its wall clock, since rated; 0 is 1
	rated   time.Duration
	onEnd   []func()
}

func (w *world) newProcess(name string) *process {
	return &process{world: w, name: name, tasks: map[*task]bool{}}
}

// alarm makes an event of the process when d has passed.
func (p *process) alarm(d time.Duration, do func()) *event {
	if p.dated {
		return p.world.at(p.world.now()+max(d, 0), p, do)
	}
	return p.world.after(d, p, do)
}

// wall is the time of day as the process believes it.
func (p *process) wall() time.Time {
	now := p.world.now()
	t := epoch.Add(now + p.ahead)
	if p.rate != 0 {
		t = t.Add(time.Duration((p.rate - 1) * float64(now-p.rated)))
	}
	return t
}

// kill ends the process at once: nothing of it runs any more.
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

// Level implements slog.Leveler. The tasks of a killed process have nothing to say while they unwind.
func (p *process) Level() slog.Level {
	if p.ended {
		return math.MaxInt
	}
	return slog.LevelInfo
}

func (p *process) pause() { p.paused = true }

// resume lets everything happen at once that should have happened meanwhile.
func (p *process) resume() {
	if !p.paused {
		return
	}
	p.paused = false
	late := p.late
	p.late = nil
	for _, e := range late {
		if e.do != nil { // and can still be stopped
			p.world.count++
			e.at = p.world.steady
			p.world.timers.push(e, p.world.count)
		}
	}
}
