package sim

import (
	"slices"
	"time"

	"github.com/posternhq/postern/internal/fault"
)

// disk is what a node has written. A write takes effect in the file system at once, and
// reaches the disk with a sync; what was not synced is lost when the process ends, perhaps
// only in part. It belongs to the machine, and so outlives the process.
type disk struct {
	faults []fault.Fault
	// powerOff is called when a write is interrupted, and nothing goes on.
	powerOff func()
	// refused is called when there is no room for a write.
	refused func()
	kept    saved
	waiting []write
	syncing bool
	hung    []func() // what goes on when the disk no longer hangs
}

// saved is the state of a node's log, as a restart finds it.
type saved struct {
	term     uint64
	vote     string
	base     uint64 // index of the last entry that the snapshot replaces
	baseTerm uint64
	snapshot []byte
	log      []entry // from base+1 on
}

// write changes what is saved.
type write struct {
	change func(s *saved)
	done   func()
}

const (
	fastSync = 300 * time.Microsecond
	slowSync = 1500 * time.Microsecond
)

// interrupted reports whether a power failure interrupts a write, which is then torn or lost.
func interrupted(p *process, faults []fault.Fault) bool {
	return slices.ContainsFunc(faults, func(f fault.Fault) bool {
		return (f.Effect == fault.Torn || f.Effect == fault.Lost) && p.world.random.Float64() < f.Percent/100
	})
}

// full reports whether nothing more can be written.
func (d *disk) full() bool { return d.has(fault.Full) }

func (d *disk) hangs() bool { return d.has(fault.Hang) }

func (d *disk) has(effect fault.Effect) bool {
	return slices.ContainsFunc(d.faults, func(f fault.Fault) bool { return f.Effect == effect })
}

// save writes and syncs. done is called in the process, later. What the disk has no room for
// is tried again, in the same order, since a log can't do without it.
func (d *disk) save(p *process, change func(s *saved), done func()) {
	d.waiting = append(d.waiting, write{change, done})
	d.sync(p)
}

// sync writes all that waits by then at once, as a log does.
func (d *disk) sync(p *process) {
	if d.syncing || len(d.waiting) == 0 {
		return
	}
	d.syncing = true
	if d.hangs() {
		d.hung = append(d.hung, func() { d.syncing = false; d.sync(p) })
		return
	}
	took := fastSync + time.Duration(p.world.random.Int64N(int64(slowSync-fastSync)))
	for _, f := range d.faults {
		if f.Effect == fault.Slow {
			took += f.Time
		}
	}
	batch := len(d.waiting)
	p.world.after(took, p, func() {
		if d.hangs() {
			d.hung = append(d.hung, func() { d.syncing = false; d.sync(p) })
			return
		}
		if interrupted(p, d.faults) {
			d.powerOff()
			return // a crash loses some of it
		}
		if d.full() {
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

// changed applies other faults.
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

// crash loses what was not synced. The system may have written the beginning of it.
func (d *disk) crash(p *process) {
	if n := len(d.waiting); n > 0 && !d.full() {
		for _, w := range d.waiting[:p.world.random.IntN(n+1)] {
			w.change(&d.kept)
		}
	}
	d.waiting, d.syncing, d.hung = nil, false, nil
}
