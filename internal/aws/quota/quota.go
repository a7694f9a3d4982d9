// Package quota holds the rules of a usage plan's quota that edges and the control plane
// must apply alike: when its periods begin, and what edges learn of its use. It also reads
// the limit of accounts. It is pure.
//
// Days are counted from 1970-01-01, UTC.
package quota

import "time"

// The periods of quotas.
const (
	Day   = "DAY"
	Week  = "WEEK"
	Month = "MONTH"
)

const secondsPerDay = 24 * 60 * 60

// DayOf returns the day of a time.
func DayOf(t time.Time) int32 { return int32(t.Unix() / secondsPerDay) }

// FirstDay returns the first day of the period that contains a day. The offset moves the
// beginning of a week from Sunday, and of a month from its first day, to a later one.
func FirstDay(period string, offset, day int32) int32 {
	switch period {
	case Week:
		const firstSunday = 3 // 1970-01-04
		return day - modulo(day-firstSunday-offset, 7)
	case Month:
		y, m, d := time.Unix(int64(day)*secondsPerDay, 0).UTC().Date()
		if int32(d) <= offset {
			m--
		}
		return DayOf(time.Date(y, m, 1+int(offset), 0, 0, 0, 0, time.UTC))
	}
	return day
}

func modulo(n, by int32) int32 { return (n%by + by) % by }

// Known returns what edges are told of the calls that are used of those allowed: it
// changes when no more than a quarter, a sixteenth and so on is left, and at the end. So
// all edges together get a few messages for a key and period, however many calls there
// are, and an edge believes in at most four times as many calls as are left.
func Known(allowed, used int64) int64 {
	left := allowed - used
	if left <= 0 {
		return max(allowed, 0)
	}
	believed := allowed
	for believed/4 >= left {
		believed /= 4
	}
	return allowed - believed
}

// Reserve returns how many calls an edge may count before it must report them at once, if
// it believes that so many are left and knows the number of edges. Together the edges
// then hold back no more calls than are left, so that they stop in time.
func Reserve(left int64, edges int) int64 { return max(1, left/int64(4*max(edges, 1))) }
