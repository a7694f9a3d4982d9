package sim

import (
	"slices"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

// disk simulates a node's storage. A write is visible immediately, and becomes durable with a sync. When
// the process dies, some or all unsynced writes are lost. The disk belongs to the machine, so it outlives
// the process.
type disk struct {
	faults []fault.Fault
	// countHit counts an operation that a fault with this effect has affected.
	countHit func(fault.Effect)
	// powerOff is called when a simulated power failure interrupts a write.
	powerOff func()
	// onFull is called when there is no room for a write.
	onFull  func()
	durable persistentState
	pending []pendingWrite
	syncing bool
	// syncEnd is the end of the sync in progress, or nil.
	syncEnd *event
	// hung contains the operations that continue when the disk stops hanging.
	hung []func()
}

// persistentState is the persistent raft state of a node, which it reads when it restarts.
type persistentState struct {
	term uint64
	vote string
	// base is the index of the last entry that the raft snapshot replaces.
	base     uint64
	baseTerm uint64
	snapshot []byte
	// log contains the entries from index base+1.
	log []entry
}

// pendingWrite is a pending change of the saved state.
type pendingWrite struct {
	change func(s *persistentState)
	done   func()
}

const (
	minSyncTime = 300 * time.Microsecond
	maxSyncTime = 1500 * time.Microsecond
)

// rollPowerFailure reports whether a power failure interrupts a write, which is then torn or lost.
func rollPowerFailure(p *process, faults []fault.Fault, hit func(fault.Effect)) bool {
	for _, f := range faults {
		if (f.Effect == fault.Torn || f.Effect == fault.Lost) && p.world.random.Float64() < f.Percent/100 {
			hit(f.Effect)
			return true
		}
	}
	return false
}

func (d *disk) isFull() bool { return d.hasFault(fault.Full) }

func (d *disk) isHung() bool { return d.hasFault(fault.Hang) }

func (d *disk) hasFault(effect fault.Effect) bool {
	return slices.ContainsFunc(d.faults, func(f fault.Fault) bool { return f.Effect == effect })
}

// save writes and syncs, and later calls done in the process. If the disk is full, writes are retried in
// order, because a log cannot have gaps.
func (d *disk) save(p *process, change func(s *persistentState), done func()) {
	d.pending = append(d.pending, pendingWrite{change, done})
	d.sync(p)
}

// sync makes the oldest pending write durable.
func (d *disk) sync(p *process) {
	if d.syncing || len(d.pending) == 0 {
		return
	}
	d.syncing = true
	if d.isHung() {
		d.countHit(fault.Hang)
		d.hung = append(d.hung, func() { d.syncing = false; d.sync(p) })
		return
	}
	took := minSyncTime + time.Duration(p.world.random.Int64N(int64(maxSyncTime-minSyncTime)))
	for _, f := range d.faults {
		if f.Effect == fault.Slow {
			d.countHit(fault.Slow)
			took += f.Time
		}
	}
	d.syncEnd = p.world.scheduleAfter(took, p, func() {
		d.syncEnd = nil
		if d.isHung() {
			d.countHit(fault.Hang)
			d.hung = append(d.hung, func() { d.syncing = false; d.sync(p) })
			return
		}
		if rollPowerFailure(p, d.faults, d.countHit) {
			d.powerOff()
			// Return without syncing. The writes stay pending, so a crash loses some of them.
			return
		}
		if d.isFull() {
			d.countHit(fault.Full)
			d.onFull()
			p.world.scheduleAfter(100*time.Millisecond, p, func() { d.syncing = false; d.sync(p) })
			return
		}
		w := d.pending[0]
		d.pending = d.pending[1:]
		d.syncing = false
		w.change(&d.durable)
		w.done()
		d.sync(p)
	})
}

// setFaults updates the disk after its faults have changed.
func (d *disk) setFaults(p *process, faults []fault.Fault) {
	wasSlow := d.hasFault(fault.Slow)
	d.faults = faults
	if end := d.syncEnd; end != nil && end.at > p.world.steady && wasSlow && !d.hasFault(fault.Slow) {
		// A slow sync ends with its fault.
		d.syncEnd = p.world.scheduleAfter(0, p, end.do)
		end.do = nil
	}
	if d.isHung() {
		return
	}
	hung := d.hung
	d.hung = nil
	for _, f := range hung {
		p.world.scheduleAfter(0, p, f)
	}
}

// crash discards the unsynced writes, except for a prefix that the operating system may have written.
func (d *disk) crash(p *process) {
	if n := len(d.pending); n > 0 && !d.isFull() {
		for _, w := range d.pending[:p.world.random.IntN(n+1)] {
			w.change(&d.durable)
		}
	}
	d.pending = nil
	d.syncEnd = nil
	d.syncing = false
	d.hung = nil
}
