// Package clock provides this process's wall clock. It is the system clock, unless a fault has skewed it.
//
// Use Now where the time of day affects something that other processes see, such as the age of a signature,
// the validity of a certificate or the time of a commit. Timeouts, pauses and leases use package time,
// because a skewed clock doesn't change how fast time passes for them.
package clock

import (
	"sync/atomic"
	"time"
)

// wrong describes a skewed clock: its offset at a point in time, and the rate at which it has run since. It
// is immutable.
type wrong struct {
	since time.Time
	// ahead is the clock's offset from the system clock at the time in the field since.
	ahead time.Duration
	rate  float64
	// jump is the offset that was passed to Adjust. The rest of ahead is drift that accumulated under
	// earlier rates.
	jump time.Duration
}

var adjusted atomic.Pointer[wrong]

// Now returns the time of day, including any skew from a clock fault. A skewed result has no monotonic
// clock reading.
func Now() time.Time {
	now := time.Now()
	if w := adjusted.Load(); w != nil {
		return now.Add(w.at(now)).Round(0)
	}
	return now
}

// at returns by how much the clock is ahead.
func (w *wrong) at(now time.Time) time.Duration {
	return w.ahead + time.Duration((w.rate-1)*float64(now.Sub(w.since)))
}

// Adjust offsets the clock by jump and makes it run at rate from now on. Adjust(0, 1) restores the correct
// time. Calls of Adjust must not be concurrent.
func Adjust(jump time.Duration, rate float64) {
	if jump == 0 && rate == 1 {
		adjusted.Store(nil)
		return
	}
	w := &wrong{since: time.Now(), ahead: jump, rate: rate, jump: jump}
	// The drift accumulated so far persists as long as any clock fault is in force.
	if old := adjusted.Load(); old != nil {
		w.ahead += old.at(w.since) - old.jump
	}
	adjusted.Store(w)
}

// SetBackThreshold is the smallest step that counts as setting a clock back. Smaller differences arise from the
// regular synchronization of clocks, and between the readings of concurrent requests.
const SetBackThreshold = time.Second

// WentBack reports whether the clock was set back between two readings.
func WentBack(earlier, now time.Time) bool { return earlier.Sub(now) > SetBackThreshold }
