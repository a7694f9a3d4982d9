// Package fairshare divides a server's resources among their users, so that an API whose backend hangs or that is
// overloaded does not stop other APIs.
//
// A Limit counts a resource such as connections or bytes, and refuses at once. A Queue lets expensive computations
// take turns. Both are safe for concurrent use, and a Claim and a Ticket are not. A Line is the rule by which a Queue and
// the processes of a function choose among their waiters.
package fairshare

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
)

// Resource is something that can run short.
type Resource struct {
	// Name labels the resource in metrics and logs.
	Name string
	// Problem tells an operator what is missing, and how to get more.
	Problem string
}

// Shortage is the error for a holder that has used up its share of a resource.
type Shortage struct {
	Resource Resource
	Holder   string
}

func (s *Shortage) Error() string {
	return fmt.Sprintf("%s has used up its share of %s", s.Holder, s.Resource.Problem)
}

// heldPerFree is how many units one holder may have for each unit that remains free.
const heldPerFree = 16

// WithReserve returns the size of a Limit of which a lone holder can use n units.
func WithReserve(n int64) int64 { return n + (n+heldPerFree-1)/heldPerFree }

// Limit counts the units of a resource that each holder has. Its exported fields must not change while it is in use.
//
// A holder may have 16 times as much as remains free. A lone holder therefore gets 94 %, the largest holder is always
// refused first, and several greedy holders converge to equal shares that leave room for the modest ones. Switches divide
// their buffers by this rule (Choudhury and Hahne's dynamic thresholds).
type Limit struct {
	Resource Resource
	Size     int64
	// MaxPerHolder limits each holder further, unless it is 0.
	MaxPerHolder int64

	// used changes only while mu is held.
	used atomic.Int64
	mu   sync.Mutex
	held map[string]int64
}

// Used returns the number of units that all holders have together.
func (l *Limit) Used() int64 { return l.used.Load() }

// Claim returns an empty claim of a holder.
func (l *Limit) Claim(holder string) Claim { return Claim{limit: l, holder: holder} }

func (l *Limit) allows(held, used int64) bool {
	return held <= heldPerFree*(l.Size-used) && (l.MaxPerHolder == 0 || held <= l.MaxPerHolder)
}

func (l *Limit) take(holder string, n int64) bool {
	if used := l.Used(); n == 0 && l.allows(used, used) {
		// No holder can be above its share, so the check needs no lock.
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.allows(l.held[holder]+n, l.Used()+n) {
		return false
	}
	l.add(holder, n)
	return true
}

// add changes a holder's count. The caller holds mu.
func (l *Limit) add(holder string, n int64) {
	if l.held == nil {
		l.held = map[string]int64{}
	}
	l.used.Add(n)
	if held := l.held[holder] + n; held == 0 {
		delete(l.held, holder)
	} else {
		l.held[holder] = held
	}
}

// Claim is the part of a holder's units that one request or connection uses. The zero Claim can only be released.
type Claim struct {
	limit  *Limit
	holder string
	units  int64
}

// Holder returns the name to which the claim is charged.
func (c *Claim) Holder() string { return c.holder }

// Take adds n units to the claim, or returns a *Shortage. Take(0) checks that the holder is still within its share.
func (c *Claim) Take(n int64) error {
	if !c.limit.take(c.holder, n) {
		return &Shortage{Resource: c.limit.Resource, Holder: c.holder}
	}
	c.units += n
	return nil
}

// Release returns all units of the claim, which remains usable.
func (c *Claim) Release() {
	if c.units == 0 {
		return
	}
	c.limit.mu.Lock()
	defer c.limit.mu.Unlock()
	c.limit.add(c.holder, -c.units)
	c.units = 0
}

// Reader returns a reader that takes a unit for each byte of r. A large Content-Length alone therefore reserves nothing.
func (c *Claim) Reader(r io.Reader) io.Reader { return chargedReader{r, c} }

type chargedReader struct {
	from  io.Reader
	claim *Claim
}

func (r chargedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if shortage := r.claim.Take(int64(n)); shortage != nil {
		return 0, shortage
	}
	return n, err
}

// UnverifiedBodies returns a Limit for the bytes that a server reads in order to verify signatures. Any client that knows
// the ID of an access key can send them, so one holder gets only a quarter, or else room for the largest body.
func UnverifiedBodies(size, largestBody int64) *Limit {
	return &Limit{
		Resource:     Resource{Name: "unverified_bodies", Problem: "the space for bodies whose signatures are not verified yet"},
		Size:         WithReserve(size),
		MaxPerHolder: max(size/4, largestBody),
	}
}
