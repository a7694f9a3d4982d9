package propagation

import (
	"math"
	"time"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Clock is the DNS clock as last recorded: at wall time WallTime it showed
// DNSTime, and since then it has run Speed times as fast as the wall clock.
// The zero Speed is a frozen clock.
type Clock struct {
	DNSTime  time.Time
	WallTime time.Time
	Speed    float64
}

// ClockOf decodes a recorded clock. Without a record, the DNS clock equals the
// wall clock.
func ClockOf(c *statev1.DnsClock) Clock {
	if c == nil {
		epoch := time.Unix(0, 0).UTC()
		return Clock{DNSTime: epoch, WallTime: epoch, Speed: 1}
	}
	return Clock{
		DNSTime:  time.Unix(0, c.GetDnsTime()).UTC(),
		WallTime: time.Unix(0, c.GetWallTime()).UTC(),
		Speed:    c.GetSpeed(),
	}
}

// maxDNSTime is the maximum DNS time; the clock stops there. Times are int64 nanoseconds since 1970, which
// overflow in 2262. The remaining years leave room for delays and TTLs.
var maxDNSTime = time.Date(2250, 1, 1, 0, 0, 0, 0, time.UTC)

// Proto returns the clock in the form in which it is recorded.
func (c Clock) Proto() *statev1.DnsClock {
	return &statev1.DnsClock{DnsTime: c.DNSTime.UnixNano(), WallTime: c.WallTime.UnixNano(), Speed: c.Speed}
}

// Now converts a wall time to the simulated DNS time. If this machine's clock is behind c.WallTime, Now
// returns c.DNSTime, so the DNS clock never shows a time before its last recorded setting.
func (c Clock) Now(wall time.Time) time.Time {
	elapsed := max(wall.Sub(c.WallTime), 0)
	return clampToMaxDNSTime(c.DNSTime.Add(scaleDuration(elapsed, c.Speed)))
}

func clampToMaxDNSTime(t time.Time) time.Time {
	if t.After(maxDNSTime) {
		return maxDNSTime
	}
	return t.UTC()
}

// WallTimeOf returns the wall time at which the clock, at its current speed, reaches
// a DNS instant. It returns false if a frozen clock never reaches it.
func (c Clock) WallTimeOf(instant time.Time) (time.Time, bool) {
	d := instant.Sub(c.DNSTime)
	switch {
	case d <= 0:
		return c.WallTime, true
	case c.Speed <= 0:
		return time.Time{}, false
	}
	return c.WallTime.Add(scaleDuration(d, 1/c.Speed)).UTC(), true
}

// Advance returns the clock moved forward by d. A negative d has no effect.
func (c Clock) Advance(wall time.Time, d time.Duration) Clock {
	return Clock{DNSTime: clampToMaxDNSTime(c.Now(wall).Add(max(d, 0))), WallTime: c.wallTimeToRecord(wall), Speed: c.Speed}
}

// WithSpeed returns the clock running at another speed from the given wall time
// on. It continues from the time that it shows, so time does not jump.
func (c Clock) WithSpeed(wall time.Time, speed float64) Clock {
	return Clock{DNSTime: c.Now(wall), WallTime: c.wallTimeToRecord(wall), Speed: max(speed, 0)}
}

// wallTimeToRecord returns the wall time to record when the clock is advanced or its speed changes. It is never earlier
// than the recorded WallTime, so that a machine whose clock is behind does not count an interval twice.
func (c Clock) wallTimeToRecord(wall time.Time) time.Time {
	if wall.Before(c.WallTime) {
		return c.WallTime
	}
	return wall.Round(0).UTC()
}

// WallTTLSeconds converts a remaining DNS duration to the seconds of wall time for which a
// client may cache an answer, rounded down. It is 0 if the clock is frozen.
func (c Clock) WallTTLSeconds(remaining time.Duration) uint32 {
	if c.Speed <= 0 || remaining <= 0 {
		return 0
	}
	return uint32(min(scaleDuration(remaining, 1/c.Speed)/time.Second, math.MaxUint32))
}

// scaleDuration multiplies d by factor. It loses no nanoseconds at factor 1, and
// saturates on overflow.
func scaleDuration(d time.Duration, factor float64) time.Duration {
	if factor == 1 {
		return d
	}
	f := float64(d) * factor
	if f >= math.MaxInt64 {
		return math.MaxInt64
	}
	return time.Duration(f)
}
