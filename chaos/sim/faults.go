package sim

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/lab"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/fault"
)

// faultInjector injects and ends faults in the simulated cluster, as package lab does for real processes.
type faultInjector struct {
	*cluster
	// keepLoadActive keeps the simulated clients sending requests for the duration d. Without it the clients go idle,
	// which lets the simulation fast-forward its virtual clock.
	keepLoadActive func(d time.Duration)
	// down contains the members that an operation has killed or paused.
	down        map[string]bool
	lastFaultID int
}

// activeFault is an active fault.
type activeFault struct {
	fault     fault.Fault
	injection *runner.Injection
	// hits counts the operations that the fault has affected, except for snapshots (see faultHitCount).
	hits     int64
	endEvent *event
	// dnsFaultID is set only for a DNS fault. It is the ID under which the fault is stored in the cluster's
	// state, which endFault needs in order to clear it.
	dnsFaultID string
}

var _ runner.Cluster = (*faultInjector)(nil)

// checkFaultSupported returns an error if a fault cannot be simulated.
func checkFaultSupported(f fault.Fault) error {
	// Name servers do not draw a share of their queries from the simulation's seed.
	if f.Has(fault.Simulated) && (f.Kind != fault.DNS || !f.IsPartial()) {
		return nil
	}
	return fmt.Errorf("the fault %q needs real processes: run the experiment without --sim", f)
}

// InjectFault implements runner.Cluster.
func (b *faultInjector) InjectFault(ctx context.Context, f fault.Fault, lasts time.Duration) (*runner.Injection, error) {
	var in fault.Fault
	err := b.retryDuringElection(ctx, func() (err error) {
		in, err = f.Resolve(b.faultMembers())
		return err
	})
	if err != nil {
		return nil, err
	}
	if in.Kind == fault.Process {
		if _, err := b.filterRunning(in.On); err != nil {
			return nil, fmt.Errorf("%s: %w", in, err)
		}
	}
	b.lastFaultID++
	id := b.lastFaultID
	members := slices.Compact(slices.Sorted(slices.Values(slices.Concat(in.On, in.To))))
	if f.Kind == fault.DNS {
		members = []string{history.Clients}
	}
	b.recorder.addEvent(history.Line{Kind: history.Fault, Key: fmt.Sprint(id), Value: in.String(), Members: members})
	h := &activeFault{fault: in, injection: &runner.Injection{Fault: in, Began: b.clients.Now()}}
	if in.Kind == fault.Process || in.SkewsClock() {
		h.hits = int64(len(in.On))
	}
	b.activeFaults[id] = h
	if lasts > 0 {
		h.endEvent = b.world.scheduleAt(b.world.now()+lasts, b.clients, func() { b.clients.startTask(func() { b.endFault(id) }) })
	}
	b.keepLoadActive(loadActiveTime)
	err = b.applyActiveFaults(ctx)
	if in.Kind == fault.DNS {
		h.dnsFaultID, err = b.injectDNSFault(ctx, in)
	}
	if err != nil {
		b.endFault(id)
		return nil, err
	}
	for _, earlierID := range slices.Sorted(maps.Keys(b.activeFaults)) {
		if earlier := b.activeFaults[earlierID]; earlier != nil && in.Replaces(earlier.fault) && earlier.injection.RecordReplacement(in) {
			b.endFault(earlierID)
		}
	}
	b.recorder.addEvent(history.Line{Kind: history.Imposed, Key: fmt.Sprint(id)})
	return h.injection, nil
}

func (b *faultInjector) endFault(id int) {
	h := b.activeFaults[id]
	if h == nil {
		return
	}
	hits := b.faultHitCount(id)
	h.injection.RecordEnd(b.clients.Now(), hits)
	b.recorder.addEvent(history.Line{Kind: history.Lifted, Key: fmt.Sprint(id)})
	b.recorder.addEvent(history.Line{Kind: history.Hits, Key: fmt.Sprint(id), Value: fmt.Sprint(hits)})
	delete(b.activeFaults, id)
	if h.endEvent != nil {
		h.endEvent.do = nil
	}
	b.keepLoadActive(loadActiveTime)
	// Ignore the error: this only reapplies the other active faults, which were applied successfully
	// before.
	_ = b.applyActiveFaults(context.Background())
	sharesRecord := func(other *activeFault) bool { return other.dnsFaultID == h.dnsFaultID }
	if h.dnsFaultID != "" && !slices.ContainsFunc(slices.Collect(maps.Values(b.activeFaults)), sharesRecord) {
		b.clearDNSFault(h.dnsFaultID)
	}
	b.recorder.addEvent(history.Line{Kind: history.Healed, Key: fmt.Sprint(id)})
}

// applyActiveFaults brings the simulated cluster in line with the currently active faults. It updates the network,
// kills or pauses the members that a fault targets, and restarts or resumes the others.
func (b *faultInjector) applyActiveFaults(ctx context.Context) error {
	var links []fault.Fault
	kill, pause := map[string]bool{}, map[string]bool{}
	b.network.badCertificate = map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(b.activeFaults)) {
		f := b.activeFaults[id].fault
		switch f.Kind {
		case fault.Link:
			links = append(links, f)
		case fault.Certificate:
			for _, name := range f.On {
				b.network.badCertificate[name] = true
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
	b.network.setFaults(links)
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
		b.applyMemberFaults(m)
	}
	return errors.Join(errs...)
}

// applyMemberFaults applies the active disk, clock and snapshot faults to one running member.
func (l *cluster) applyMemberFaults(m *member) {
	if m.process == nil {
		return
	}
	var disk []fault.Fault
	var snapshots []fault.Leased
	ahead, rate := time.Duration(0), 1.0
	for _, id := range slices.Sorted(maps.Keys(l.activeFaults)) {
		f := l.activeFaults[id].fault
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
	if rate != 1 && p.clockRate == 0 {
		p.clockRate, p.rateSetAt = rate, l.world.now()
	} else if rate == 1 {
		p.clockRate = 0
	}
	p.clockOffset = ahead
	if m.disk != nil {
		m.disk.setFaults(p, disk)
	} else {
		m.dir.faults = disk
	}
	if n := m.node; n != nil {
		l.world.scheduleAfter(0, p, func() { n.faults.Hold(snapshots...) })
	}
}

// ControlProcesses implements runner.Cluster.
func (b *faultInjector) ControlProcesses(ctx context.Context, operation string, on fault.Targets) ([]string, error) {
	var names []string
	err := b.retryDuringElection(ctx, func() (err error) {
		names, err = on.Resolve(b.faultMembers())
		return err
	})
	if err != nil {
		return nil, err
	}
	if operation == experiment.Transfer || operation == experiment.TryTransfer {
		return names, b.transferToEach(ctx, operation, names)
	}
	if operation == "kill" || operation == "pause" || operation == "resume" {
		alive, err := b.filterRunning(names)
		if len(alive) == 0 {
			return nil, err
		}
		names = alive
	}
	b.keepLoadActive(loadActiveTime)
	for _, name := range names {
		if !lab.IsDisruptiveOperation(operation) {
			break
		}
		b.recorder.addEvent(history.Line{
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
		b.recorder.addEvent(history.Line{Kind: history.Healed, Key: "process " + name})
	}
	return names, nil
}

// filterRunning returns the named members that are running, and an error if any is not.
func (b *faultInjector) filterRunning(names []string) (alive []string, err error) {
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
	// loadActiveTime is how long the simulated clients keep sending requests after a fault begins or ends. After
	// that they go idle, so that time can be skipped.
	loadActiveTime = 12 * time.Second
	// roleTimeout is how long a fault or operation that targets a role, such as "leader", waits for
	// some member to have that role, for example during an election.
	roleTimeout = 10 * time.Second
)

// retryDuringElection retries do for up to roleTimeout of virtual time, because a target such as "leader"
// matches no member during an election.
func (b *faultInjector) retryDuringElection(ctx context.Context, do func() error) error {
	for began := b.world.now(); ; {
		err := do()
		if err == nil || b.world.now()-began > roleTimeout || ctx.Err() != nil {
			return err
		}
		b.clients.Wait(ctx, 100*time.Millisecond)
	}
}

// EndAllFaults implements runner.Cluster. It also restarts killed members and resumes paused ones.
func (b *faultInjector) EndAllFaults(ctx context.Context) error {
	for _, id := range slices.Sorted(maps.Keys(b.activeFaults)) {
		b.endFault(id)
	}
	if len(b.down) == 0 {
		return nil
	}
	_, err := b.ControlProcesses(ctx, "start", slices.Sorted(maps.Keys(b.down)))
	return err
}
