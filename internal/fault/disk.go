package fault

import (
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Operation is a kind of file operation.
type Operation int

// The operations.
const (
	Read Operation = iota
	Write
	Sync
	// Modify creates, renames, truncates or deletes a file.
	Modify
)

// diskFaults is the combined effect of all faults on a disk.
type diskFaults struct {
	counters   counters
	slow       time.Duration
	hang, full bool
	// The probability, from 0 to 1, that an operation fails or is damaged in each way.
	readError, torn, lost, flip float64

	mu *sync.Mutex
	// random decides which operations a fault affects, and where their data is torn or flipped. It is
	// guarded by mu.
	random *rand.Rand
}

func newDiskFaults(faults counters, random *rand.Rand) diskFaults {
	d := diskFaults{mu: new(sync.Mutex), random: random}
	for _, c := range faults {
		f := c.Fault
		if f.Kind != Disk {
			continue
		}
		d.counters = append(d.counters, c)
		switch f.Effect {
		case Slow:
			d.slow += f.Time
		case Hang:
			d.hang = true
		case Full:
			d.full = true
		case ReadError:
			d.readError = either(d.readError, f.Percent/100)
		case Torn:
			d.torn = either(d.torn, f.Percent/100)
		case Lost:
			d.lost = either(d.lost, f.Percent/100)
		case Flip:
			d.flip = either(d.flip, f.Percent/100)
		}
	}
	return d
}

// either returns the probability that one or both of two things happen.
func either(a, b float64) float64 { return a + b - a*b }

// Outcome describes how faults affect one operation.
type Outcome struct {
	// Err, if set, is returned instead of performing the operation. It is ENOSPC or EIO.
	Err    error
	effect Effect
	at     uint64
}

// Disk is called before each file operation. It blocks while the disk is slow or hung, at most until that
// fault ends, and then returns the operation's outcome. As on a frozen file system, only reads pass a hung disk.
func (s *Set) Disk(op Operation) Outcome {
	if s == nil {
		return Outcome{}
	}
	now := s.now.Load()
	if now == nil || now.disk.counters == nil {
		return Outcome{}
	}
	return s.disk(now, op)
}

func (s *Set) disk(now *state, op Operation) Outcome {
	for now != nil && now.disk.hang && op != Read {
		now.disk.counters.hit(Hang)
		<-now.changed
		now = s.now.Load()
	}
	if now == nil || now.disk.counters == nil {
		return Outcome{}
	}
	d := &now.disk
	if d.slow > 0 && op == Sync {
		d.counters.hit(Slow)
		t := time.NewTimer(d.slow)
		select {
		case <-t.C:
		case <-now.changed:
			t.Stop()
		}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	happens := func(effect Effect, p float64) bool {
		if p == 0 || d.random.Float64() >= p {
			return false
		}
		d.counters.hit(effect)
		return true
	}
	switch {
	case op == Read && happens(ReadError, d.readError):
		return Outcome{Err: syscall.EIO}
	case op != Write:
	case d.full:
		d.counters.hit(Full)
		return Outcome{Err: syscall.ENOSPC}
	case happens(Lost, d.lost):
		return Outcome{effect: Lost}
	case happens(Torn, d.torn):
		return Outcome{effect: Torn, at: d.random.Uint64()}
	case happens(Flip, d.flip):
		return Outcome{effect: Flip, at: d.random.Uint64()}
	}
	return Outcome{}
}

// Reaches returns the data that is actually stored when p is written: p itself, a part of it, nothing, or a
// copy with a flipped bit. The writer gets no error.
func (o Outcome) Reaches(p []byte) []byte {
	if len(p) == 0 {
		return p
	}
	switch o.effect {
	case Lost:
		return nil
	case Torn:
		return p[:o.at%uint64(len(p))]
	case Flip:
		p = slices.Clone(p)
		p[o.at/8%uint64(len(p))] ^= 1 << (o.at % 8)
	}
	return p
}
