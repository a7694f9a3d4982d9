package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/lab"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/fault"
)

// breaker injects and ends faults in the simulated cluster, as package lab does for real processes.
type breaker struct {
	*cluster
	calls *calls.Tally
	judge func(guarantee int) (holds bool, evidence any)
	// stir keeps the simulated clients sending requests for the duration d. Without it the clients go idle,
	// which lets the simulation fast-forward its virtual clock.
	stir func(d time.Duration)
	// down contains the members that an operation has killed or paused.
	down   map[string]bool
	serial int
}

// held is an active fault.
type held struct {
	fault     fault.Fault
	injection *runner.Injection
	// hits counts the operations that the fault has affected, except for snapshots (see hitsOf).
	hits int64
	over *event
	// recorded is set only for a DNS fault. It is the ID under which the fault is stored in the cluster's
	// state, which heal needs in order to clear it.
	recorded string
}

var _ runner.Cluster = (*breaker)(nil)

// supported lists the faults that can be simulated. The remaining faults need real programs, sockets or
// machines.
var supported = map[fault.Kind][]fault.Effect{
	fault.Link:      {fault.Cut, fault.Blackhole, fault.Delay, fault.Loss, fault.Corrupt, fault.Rate},
	fault.Disk:      {fault.Slow, fault.Hang, fault.Full, fault.Torn, fault.Lost},
	fault.Process:   {fault.Kill, fault.Pause},
	fault.Clock:     {fault.Jump, fault.Rate},
	fault.Snapshots: {fault.Corrupt, fault.Unsigned, fault.Old, fault.Uncompilable},
	// A certificate fault is simulated by refusing new connections between its target and the other
	// processes of the cluster.
	fault.Certificate: {fault.Expired, fault.WrongName},
	fault.DNS:         {fault.Down, fault.ServFail, fault.Lag},
}

// unsupported returns an error if a fault cannot be simulated.
func unsupported(f fault.Fault) error {
	if slices.Contains(supported[f.Kind], f.Effect) {
		return nil
	}
	return fmt.Errorf("the fault %q needs real processes: run the experiment without --sim", f)
}

// Break implements runner.Cluster.
func (b *breaker) Break(ctx context.Context, f fault.Fault, lasts time.Duration) (*runner.Injection, error) {
	var in fault.Fault
	err := b.patiently(ctx, func() (err error) {
		in, err = f.Resolve(b.describe())
		return err
	})
	if err != nil {
		return nil, err
	}
	if in.Kind == fault.Process {
		if _, err := b.running(in.On); err != nil {
			return nil, fmt.Errorf("%s: %w", in, err)
		}
	}
	b.serial++
	id := b.serial
	members := slices.Compact(slices.Sorted(slices.Values(slices.Concat(in.On, in.To))))
	if f.Kind == fault.DNS {
		members = []string{history.Clients}
	}
	b.record.event(history.Line{Kind: history.Fault, Key: fmt.Sprint(id), Value: in.String(), Members: members})
	h := &held{fault: in, injection: &runner.Injection{Fault: in, Began: b.clients.Now()}}
	if in.Kind == fault.Process || in.SkewsClock() {
		h.hits = int64(len(in.On))
	}
	b.held[id] = h
	if lasts > 0 {
		h.over = b.world.at(b.world.now()+lasts, b.clients, func() { b.clients.begin(func() { b.heal(id) }) })
	}
	b.stir(stirred)
	err = b.apply(ctx)
	if in.Kind == fault.DNS {
		h.recorded, err = b.nameServers(ctx, in)
	}
	if err != nil {
		b.heal(id)
		return nil, err
	}
	b.record.event(history.Line{Kind: history.Imposed, Key: fmt.Sprint(id)})
	return h.injection, nil
}

func (b *breaker) heal(id int) {
	h := b.held[id]
	if h == nil {
		return
	}
	hits := b.hitsOf(id)
	h.injection.End(b.clients.Now(), hits)
	b.record.event(history.Line{Kind: history.Hits, Key: fmt.Sprint(id), Value: fmt.Sprint(hits)})
	delete(b.held, id)
	if h.over != nil {
		h.over.do = nil
	}
	b.stir(stirred)
	// Ignore the error: this only reapplies the other active faults, which were applied successfully
	// before.
	_ = b.apply(context.Background())
	if h.recorded != "" {
		b.clear(h.recorded)
	}
	b.record.event(history.Line{Kind: history.Healed, Key: fmt.Sprint(id)})
}

// apply brings the simulated cluster in line with the currently active faults. It updates the network,
// kills or pauses the members that a fault targets, and restarts or resumes the others.
func (b *breaker) apply(ctx context.Context) error {
	var links []fault.Fault
	kill, pause := map[string]bool{}, map[string]bool{}
	b.network.refused = map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(b.held)) {
		f := b.held[id].fault
		switch f.Kind {
		case fault.Link:
			links = append(links, f)
		case fault.Certificate:
			for _, name := range f.On {
				b.network.refused[name] = true
			}
		case fault.Process:
			for _, name := range f.On {
				if f.Effect == fault.Kill {
					kill[name] = true
				} else {
					pause[name] = true
				}
			}
		}
	}
	b.network.changed(links)
	var errs []error
	for _, m := range b.members {
		switch {
		case kill[m.name]:
			b.kill(m)
		case b.down[m.name]:
		case m.process == nil:
			errs = append(errs, b.start(m))
		case pause[m.name]:
			m.process.pause()
		default:
			m.process.resume()
		}
		b.faulty(m)
	}
	return errors.Join(errs...)
}

// faulty applies the active disk, clock and snapshot faults to one running member.
func (l *cluster) faulty(m *member) {
	if m.process == nil {
		return
	}
	var disk []fault.Fault
	var snapshots []fault.Leased
	ahead, rate := time.Duration(0), 1.0
	for _, id := range slices.Sorted(maps.Keys(l.held)) {
		f := l.held[id].fault
		concerned := slices.Contains(f.On, m.name)
		switch {
		case f.Kind == fault.Snapshots:
			snapshots = append(snapshots, fault.Leased{ID: fmt.Sprint(id), Fault: f})
		case !concerned:
		case f.Kind == fault.Disk:
			disk = append(disk, f)
		case f.Kind == fault.Clock && f.Effect == fault.Jump:
			ahead += f.Time
		case f.Kind == fault.Clock:
			rate *= f.Factor
		}
	}
	p := m.process
	if rate != 1 && p.rate == 0 {
		p.rate, p.rated = rate, l.world.now()
	} else if rate == 1 {
		p.rate = 0
	}
	p.ahead = ahead
	if m.disk != nil {
		m.disk.changed(p, disk)
	} else {
		m.dir.faults = disk
	}
	if n := m.node; n != nil {
		l.world.after(0, p, func() { n.faults.Hold(snapshots...) })
	}
}

// Operate implements runner.Cluster.
func (b *breaker) Operate(ctx context.Context, operation string, on fault.Targets) ([]string, error) {
	var names []string
	err := b.patiently(ctx, func() (err error) {
		names, err = on.Resolve(b.describe())
		return err
	})
	if err != nil {
		return nil, err
	}
	if operation == "kill" || operation == "pause" || operation == "resume" {
		alive, err := b.running(names)
		if len(alive) == 0 {
			return nil, err
		}
		names = alive
	}
	b.stir(stirred)
	for _, name := range names {
		if !lab.Disturbs(operation) {
			break
		}
		b.record.event(history.Line{
			Kind:    history.Fault,
			Key:     "process " + name,
			Value:   "process " + name + " " + operation,
			Members: []string{name},
		})
	}
	for _, name := range names {
		m := b.byName[name]
		switch operation {
		case "kill":
			b.down[name] = true
			b.kill(m)
			continue
		case "pause":
			b.down[name] = true
			m.process.pause()
			continue
		case "restart":
			b.kill(m)
			b.clients.Wait(ctx, restartTime)
		}
		delete(b.down, name)
		if err := b.start(m); err != nil {
			return nil, err
		}
		b.record.event(history.Line{Kind: history.Healed, Key: "process " + name})
	}
	return names, nil
}

// running returns the named members that are running, and an error if any is not.
func (b *breaker) running(names []string) (alive []string, err error) {
	for _, name := range names {
		if b.byName[name].process != nil {
			alive = append(alive, name)
		} else {
			err = errors.Join(err, fmt.Errorf("%s does not run", name))
		}
	}
	return alive, err
}

const (
	// restartTime is how long a process needs to start.
	restartTime = 300 * time.Millisecond
	// stirred is how long the simulated clients keep sending requests after a fault begins or ends. After
	// that they go idle, so that time can be skipped.
	stirred = 12 * time.Second
	// electionPatience is how long a fault or operation that targets a role, such as "leader", waits for
	// some member to have that role, for example during an election.
	electionPatience = 10 * time.Second
)

// patiently retries do for up to electionPatience of virtual time, because a target such as "leader"
// matches no member during an election.
func (b *breaker) patiently(ctx context.Context, do func() error) error {
	for began := b.world.now(); ; {
		err := do()
		if err == nil || b.world.now()-began > electionPatience || ctx.Err() != nil {
			return err
		}
		b.clients.Wait(ctx, 100*time.Millisecond)
	}
}

// Holds implements runner.Cluster.
func (b *breaker) Holds(_ context.Context, guarantee int) (bool, any, error) {
	holds, evidence := b.judge(guarantee)
	return holds, evidence, nil
}

// Calls implements runner.Cluster.
func (b *breaker) Calls(of string) calls.Stats { return b.calls.Of(of, b.record.Waiting()...) }

// End implements runner.Cluster. It also restarts killed members and resumes paused ones.
func (b *breaker) End(ctx context.Context) error {
	for _, id := range slices.Sorted(maps.Keys(b.held)) {
		b.heal(id)
	}
	if len(b.down) == 0 {
		return nil
	}
	_, err := b.Operate(ctx, "start", slices.Sorted(maps.Keys(b.down)))
	return err
}
