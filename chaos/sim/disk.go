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
	// hit counts an operation that a fault with this effect has affected.
	hit func(fault.Effect)
	// powerOff is called when a simulated power failure interrupts a write.
	powerOff func()
	// refused is called when there is no room for a write.
	refused func()
	kept    saved
	waiting []write
	syncing bool
	// hung contains the operations that continue when the disk stops hanging.
	hung []func()
}

// saved is the persistent raft state of a node, which it reads when it restarts.
type saved struct {
	term uint64
	vote string
	// base is the index of the last entry that the raft snapshot replaces.
	base     uint64
	baseTerm uint64
	snapshot []byte
	// log contains the entries from index base+1.
	log []entry
}

// write is a pending change of the saved state.
type write struct {
	change func(s *saved)
	done   func()
}

const (
	fastSync = 300 * time.Microsecond
	slowSync = 1500 * time.Microsecond
)

// interrupted reports whether a power failure interrupts a write, which is then torn or lost.
func interrupted(p *process, faults []fault.Fault, hit func(fault.Effect)) bool {
	for _, f := range faults {
		if (f.Effect == fault.Torn || f.Effect == fault.Lost) && p.world.random.Float64() < f.Percent/100 {
			hit(f.Effect)
			return true
		}
	}
	return false
}

// full reports whether nothing more can be written.
func (d *disk) full() bool { return d.has(fault.Full) }

func (d *disk) hangs() bool { return d.has(fault.Hang) }

func (d *disk) has(effect fault.Effect) bool {
	return slices.ContainsFunc(d.faults, func(f fault.Fault) bool { return f.Effect == effect })
}

// save writes and syncs, and later calls done in the process. If the disk is full, writes are retried in
// order, because a log cannot have gaps.
func (d *disk) save(p *process, change func(s *saved), done func()) {
	d.waiting = append(d.waiting, write{change, done})
	d.sync(p)
}

// sync makes all pending writes durable in one batch.
func (d *disk) sync(p *process) {
	if d.syncing || len(d.waiting) == 0 {
		return
	}
	d.syncing = true
	if d.hangs() {
		d.hit(fault.Hang)
		d.hung = append(d.hung, func() { d.syncing = false; d.sync(p) })
		return
	}
	took := fastSync + time.Duration(p.world.random.Int64N(int64(slowSync-fastSync)))
	for _, f := range d.faults {
		if f.Effect == fault.Slow {
			d.hit(fault.Slow)
			took += f.Time
		}
	}
	batch := len(d.waiting)
	p.world.after(took, p, func() {
		if d.hangs() {
			d.hit(fault.Hang)
			d.hung = append(d.hung, func() { d.syncing = false; d.sync(p) })
			return
		}
		if interrupted(p, d.faults, d.hit) {
			d.powerOff()
			// Return without syncing. The writes stay pending, so a crash loses some of them.
			return
		}
		if d.full() {
			d.hit(fault.Full)
			d.refused()
			p.world.after(100*time.Millisecond, p, func() { d.syncing = false; d.sync(p) })
			return
		}
		writes := slices.Clone(d.waiting[:batch])
		d.waiting = d.waiting[batch:]
		d.syncing = false
		for _, w := range writes {
			w.change(&d.kept)
		}
		for _, w := range writes {
			w.done()
		}
		d.sync(p)
	})
}

// changed updates the disk after its faults have changed.
func (d *disk) changed(p *process, faults []fault.Fault) {
	d.faults = faults
	if d.hangs() {
		return
	}
	hung := d.hung
	d.hung = nil
	for _, f := range hung {
		p.world.after(0, p, f)
	}
}

// crash discards the unsynced writes, except for a prefix that the operating system may have written.
func (d *disk) crash(p *process) {
	if n := len(d.waiting); n > 0 && !d.full() {
		for _, w := range d.waiting[:p.world.random.IntN(n+1)] {
			w.change(&d.kept)
		}
	}
	d.waiting = nil
	d.syncing = false
	d.hung = nil
}
