package propagation

import (
	"math"
	"time"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// VisibleAt returns the DNS time at which a change becomes visible on a name server, which is the earliest
// arrival of any of its attempts. It returns false if no attempt takes effect, because all were lost or
// because this binary does not know the recorded profile.
func VisibleAt(change *statev1.DnsChange, authority int) (time.Time, bool) {
	return earliestArrival(change, authority, 0)
}

// SettledAt returns the time from which a change is permanent on a name server, so that no older change can
// overwrite it. Normally that is when the change becomes visible. Under the dns-reorder fault, it is when a
// resent copy of the change arrives. SettledAt returns false in the same cases as VisibleAt.
func SettledAt(change *statev1.DnsChange, authority int) (time.Time, bool) {
	if !IsReordered(change, authority) {
		return earliestArrival(change, authority, 0)
	}
	return earliestArrival(change, authority, 1)
}

// IsReordered reports whether the dns-reorder fault applies to this change at a name server, so that an older
// change that arrives later overwrites it.
func IsReordered(change *statev1.DnsChange, authority int) bool {
	return change.GetReorderedAt()&(1<<authority) != 0
}

// earliestArrival returns the first time at which a change arrives at an authority. A change can be sent several
// times; earliestArrival ignores lost attempts, and attempts whose index is below from.
func earliestArrival(change *statev1.DnsChange, authority, from int) (time.Time, bool) {
	p, err := ResolveProfile(change.GetProfile(), change.GetCustomProfile())
	if err != nil {
		return time.Time{}, false
	}
	var first time.Time
	found := false
	for i, at := range change.GetAttempts() {
		if i < from || isAttemptLost(p, change, i, authority) {
			continue
		}
		t := time.Unix(0, at).Add(p.Delay(change.GetSeed(), change.GetId(), i, authority) + lagOf(change, authority)).UTC()
		if !found || t.Before(first) {
			first, found = t, true
		}
	}
	return first, found
}

func lagOf(change *statev1.DnsChange, authority int) time.Duration {
	if lag := change.GetLag(); authority < len(lag) {
		return time.Duration(lag[authority])
	}
	return 0
}

// InSyncAt returns the time at which a change becomes visible on the last name server. It returns false in
// the same cases as VisibleAt.
func InSyncAt(change *statev1.DnsChange) (time.Time, bool) {
	var last time.Time
	for a := range Authorities {
		t, ok := VisibleAt(change, a)
		if !ok {
			return time.Time{}, false
		}
		if t.After(last) {
			last = t
		}
	}
	return last, true
}

// IsLost reports whether a change never takes effect at some name server. It stays invisible there until a
// deployment sends it again.
func IsLost(change *statev1.DnsChange) bool {
	_, ok := InSyncAt(change)
	return !ok
}

// IsSettledEverywhere reports whether, at the time at, a change is visible on every name server and no older change
// can replace it. If not, a deployment can send the change again.
func IsSettledEverywhere(change *statev1.DnsChange, at time.Time) bool {
	for a := range Authorities {
		if !isSettledBy(change, a, at) {
			return false
		}
	}
	return true
}

func isSettledBy(change *statev1.DnsChange, authority int, at time.Time) bool {
	if attempts := change.GetAttempts(); len(attempts) > 0 && time.Unix(0, attempts[0]).After(at) {
		// Delays are never negative, so there is no need to compute the schedule.
		return false
	}
	t, ok := SettledAt(change, authority)
	return ok && !t.After(at)
}

// EventuallySettles reports whether every name server eventually shows a change permanently.
func EventuallySettles(change *statev1.DnsChange) bool {
	return IsSettledEverywhere(change, time.Unix(0, math.MaxInt64))
}

// isAttemptLost reports whether an attempt is lost at an authority. The fault
// dns-lost affects only the first attempt of a change; a profile can lose any.
func isAttemptLost(p Profile, change *statev1.DnsChange, attempt, authority int) bool {
	if attempt == 0 && (change.GetLost() || change.GetLostAt()&(1<<authority) != 0) {
		return true
	}
	return p.IsLost(change.GetSeed(), change.GetId(), attempt)
}
