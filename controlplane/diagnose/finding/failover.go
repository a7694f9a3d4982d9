package finding

import (
	"github.com/posternhq/postern/controlplane/diagnose/access"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// stoppedStandby finds a name that works for a client now, but has an address at which its requests would stop.
func stoppedStandby(r *review) []problem {
	var stopped []*access.Attempt
	for _, a := range r.result.AttemptsByName() {
		if a.Standby == nil || !a.NameWorks || a.Verdict == access.Blocked || a.Verdict == access.Partial {
			continue
		}
		for _, p := range a.Standby.Paths {
			if one := a.Standby.Along(p); p.Verdict == access.Blocked && !endsAtIntendedStandby(one) {
				stopped = append(stopped, one)
			}
		}
	}
	example := furthest(stopped)
	if example == nil {
		return nil
	}
	return []problem{r.stopOf(example, "After a failover, "+example.Name.Host+" can lead to "+example.Path.GetAddress()+".")}
}

// endsAtIntendedStandby reports whether a stopped path ends at something that may replace the API on purpose: another API,
// which is judged by itself, a fixed page, a server, or a host outside of the project.
func endsAtIntendedStandby(a *access.Attempt) bool {
	p := a.Path
	return a.ReachesOtherAPI() || p.Reason.GetReason() == hopv1.Reason_REASON_RULE_RESPONDS || p.LacksProgram() ||
		leavesProject(p.ConnectionPath, p.Reason)
}

// stoppedAfterFailover finds a name that leads to another API now, and would lead nobody to the stage after a failover.
func stoppedAfterFailover(r *review, name access.Name) []problem {
	var failed []*access.Attempt
	for _, a := range r.attemptsUnder(name) {
		if a.NameWorks {
			return nil
		}
		if a.Standby == nil {
			continue
		}
		for _, p := range a.Standby.Paths {
			if p.Enters && p.Verdict != access.Blocked {
				return nil
			}
			if other := a.Standby.Along(p); !other.ReachesOtherAPI() {
				failed = append(failed, other)
			}
		}
	}
	return r.furthestStop(failed, "After a failover, nobody could call the stage as "+name.Description+".")
}
