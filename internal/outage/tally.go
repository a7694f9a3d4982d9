package outage

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

// Count selects the requests that one fault affects, and counts its hits. The zero value is ready for use.
type Count struct {
	met, hits atomic.Int64
	// file, if set, has a byte for each request that any process has numbered.
	file string
}

// Selects decides whether a fault affects the next request. It does not count a hit.
func (c *Count) Selects(o *outagev1.Outage) bool {
	first := o.GetFirst()
	if first > 0 && (c.met.Load() >= first || c.nextNumber() > first) {
		return false
	}
	return first > 0 && o.GetShare() == 0 || rand.Float64() < o.GetShare()
}

// IsUsedUp reports whether the first requests of a fault are known to be over.
func (c *Count) IsUsedUp(o *outagev1.Outage) bool {
	return o.GetFirst() > 0 && c.met.Load() >= o.GetFirst()
}

// nextNumber numbers a request. If the shared file cannot be written, this process counts on alone.
func (c *Count) nextNumber() int64 {
	if c.file != "" {
		if number, err := appendByte(c.file); err == nil {
			c.met.Store(number)
			return number
		}
	}
	return c.met.Add(1)
}

// appendByte returns the position after the new byte. Appending is atomic, so no two callers get the same position.
func appendByte(path string) (int64, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return 0, err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	if _, err := file.Write([]byte{'.'}); err != nil {
		return 0, err
	}
	return file.Seek(0, io.SeekCurrent)
}

// Hit counts an operation that the fault has affected.
func (c *Count) Hit() { c.hits.Add(1) }

// Hits returns the number of hits in this process.
func (c *Count) Hits() int64 { return c.hits.Load() }

// Tally holds the Count of each outage that requests have met in one edge or node. It is safe for concurrent use. A nil
// Tally counts nothing, and selects no request for an outage with first N.
type Tally struct {
	dir     string
	onHit   func(fault string)
	started time.Time

	mu     sync.Mutex
	counts map[string]*Count
}

// NewTally returns a Tally that also reports each hit to onHit, which may be nil. The tallies of one data directory number
// the first requests to a resource together, which needs neither a leader nor a network. If dataDir is "", the Tally counts alone.
func NewTally(dataDir string, onHit func(fault string)) *Tally {
	t := &Tally{onHit: onHit, started: time.Now(), counts: map[string]*Count{}}
	if dataDir != "" {
		t.dir = filepath.Join(dataDir, "first-requests")
	}
	return t
}

// IsShared reports whether first N means N requests in the whole cluster.
func (t *Tally) IsShared() bool { return t != nil && t.dir != "" }

// Key identifies an outage in a report of hits. An outage that is added again starts afresh.
func Key(o *outagev1.Outage) string { return fmt.Sprint(o.GetBeganAt(), " ", o.GetFault()) }

func (t *Tally) countOf(o *outagev1.Outage) *Count {
	key := Key(o)
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.counts[key]
	if c == nil {
		c = &Count{}
		// Each node counts the calls of the AWS API by itself.
		if t.IsShared() && (o.GetApi() != "" || o.GetFunction() != "" || len(o.GetInterfaces()) > 0) {
			c.file = filepath.Join(t.dir, fmt.Sprintf("%.12x", sha256.Sum256([]byte(key))))
		}
		t.counts[key] = c
	}
	return c
}

// meet decides whether an outage affects a request, and counts the hit.
func (t *Tally) meet(o *outagev1.Outage) bool {
	if t == nil {
		return o.GetFirst() == 0 && new(Count).Selects(o)
	}
	isSelected := t.countOf(o).Selects(o)
	if isSelected {
		t.Hit(o)
	}
	return isSelected
}

// Hit counts a request that an outage has affected.
func (t *Tally) Hit(o *outagev1.Outage) {
	if t == nil {
		return
	}
	t.countOf(o).Hit()
	if t.onHit != nil {
		t.onHit(o.GetFault())
	}
}

// Remaining returns the outages that can still affect a request.
func (t *Tally) Remaining(outages List) List {
	return outages.Where(func(o *outagev1.Outage) bool {
		if t == nil || o.GetFirst() == 0 {
			return true
		}
		c := t.countOf(o)
		shared, err := os.Stat(c.file)
		return !c.IsUsedUp(o) && (err != nil || shared.Size() < o.GetFirst())
	})
}

// Report returns the hits of some outages.
func (t *Tally) Report(outages List) *outagev1.Hits {
	report := &outagev1.Hits{ByKey: map[string]int64{}}
	if t != nil {
		report.Since = t.started.UnixNano()
		for _, o := range outages {
			report.ByKey[Key(o)] = t.countOf(o).Hits()
		}
	}
	return report
}
