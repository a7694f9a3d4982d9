package clock

import "time"

// Steady returns a clock that follows now, but ignores forward jumps: it never advances by more than the
// time that has really passed since this call. Use it to expire data, so that a clock jump does not delete
// the data too early. passed is a monotonic measure of elapsed time.
//
// If a clock that was behind is corrected, the returned clock stays behind until the process exits.
func Steady(now func() time.Time, passed func() time.Duration) func() time.Time {
	began, before := now(), passed()
	return func() time.Time {
		t := now()
		if latest := began.Add(passed() - before); t.After(latest) {
			return latest
		}
		return t
	}
}
