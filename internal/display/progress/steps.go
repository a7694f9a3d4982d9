package progress

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Step describes how far one DNS change has propagated to one name server or resolver.
type Step struct {
	Change *adminv1.DnsChangeStatus
	Place  string
	// Kind is "authority" or "resolver". It is "server" if the DNS server has not received the change yet,
	// and "vpc" for private DNS.
	Kind  string
	State string
	// Until and UntilWall are when the step will leave its current state by itself, for example because a
	// cached answer expires. Until is on the simulated DNS clock, and UntilWall on the wall clock. Both are
	// zero if that never happens, and UntilWall is also zero while the DNS clock is frozen.
	Until, UntilWall time.Time
	// Now is the current time on the simulated DNS clock.
	Now time.Time
}

// The final states of a step. The other states are those of postern.dns.v1.ProgressState.
const (
	Done = "done"
	// Rejected means that the DNS server could not apply the change, and will not.
	Rejected = "rejected"
)

// Over reports whether the step has reached a final state.
func (s Step) Over() bool { return s.State == Done || s.State == Rejected }

// Steps flattens the response into one Step for each DNS change and each name server or resolver that
// reported on it, ordered by change.
func Steps(answer *adminv1.FollowDnsChangesResponse) []Step {
	changes := map[string]*adminv1.DnsChangeStatus{}
	for _, change := range answer.GetChanges() {
		changes[change.GetId()] = change
	}
	var out []Step
	for _, server := range answer.GetServers() {
		p := server.GetProgress()
		for _, progress := range p.GetChanges() {
			change := changes[progress.GetChange()]
			if len(progress.GetPlaces()) == 0 {
				state := "not there yet"
				for _, r := range answer.GetRejections() {
					if r.GetResource() == "change/"+change.GetId() && strings.HasPrefix(r.GetPlace(), server.GetId()+"-") {
						state = Rejected
					}
				}
				out = append(out, Step{Change: change, Place: server.GetId(), Kind: "server", State: state, Now: time.Unix(0, p.GetNow())})
			}
			for _, place := range progress.GetPlaces() {
				state := strings.ToLower(strings.TrimPrefix(place.GetState().String(), "PROGRESS_STATE_"))
				out = append(out, Step{
					change, place.GetPlace(), place.GetKind(), state,
					instant(place.GetUntil()), instant(place.GetUntilWall()), time.Unix(0, p.GetNow()),
				})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b Step) int { return cmp.Compare(a.Change.GetIndex(), b.Change.GetIndex()) })
	return out
}

// instant converts Unix nanoseconds to a time.Time. It returns the zero Time for 0, which means that the
// field is unset.
func instant(nanos int64) time.Time {
	if nanos == 0 {
		return time.Time{}
	}
	return time.Unix(0, nanos)
}

// Words describes the state for people.
func (s Step) Words() string {
	var text string
	switch s.State {
	case Done:
		if s.Kind == "resolver" {
			return "no older answers"
		}
		return "visible"
	case "waiting":
		if text = "not visible"; s.Kind == "resolver" {
			text = "may still get the older answer"
		}
	case "stale":
		text = "a cache holds an older answer"
	case "lost":
		return "lost: deploy the API, or make the same change, again"
	case "overtaken":
		text = "overtaken: an older change took effect after it"
	default:
		return s.State
	}
	switch {
	case s.Until.IsZero():
		return text
	case s.UntilWall.IsZero():
		return text + ", DNS clock frozen"
	}
	return text + ", for " + For(time.Until(s.UntilWall))
}

// For formats a duration for display.
func For(d time.Duration) string {
	if d = max(d, 0); d >= time.Minute {
		return d.Round(time.Second).String()
	}
	return fmt.Sprintf("%.1fs", d.Seconds())
}

// Share returns the step's progress from 0 to 1. That is the elapsed fraction of the period from the
// submission of the DNS change to its expected end, UntilWall.
func (s Step) Share() float64 {
	committed := time.Unix(0, s.Change.GetSubmittedAtUnixNano())
	switch {
	case s.State == Done:
		return 1
	case !s.UntilWall.After(committed):
		// Progress is undefined, because the step never ends or the DNS clock is frozen.
		return 0
	}
	return min(1, time.Since(committed).Seconds()/s.UntilWall.Sub(committed).Seconds())
}
