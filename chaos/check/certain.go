package check

import (
	"slices"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

// certainFaults tracks when faults are certainly in force. A checker that excuses a failure may use the whole period
// from a fault's Fault line to its Healed line. A checker that demands an effect of the fault must use this shorter
// period, or it would blame the cluster for the time that the lab needs to start or end the fault.
type certainFaults struct {
	byKey map[string]*certainty
	// returning contains the processes that may be running without their faults, by the key of the fault whose end
	// restarts or resumes them.
	returning map[string][]string
	// lapsed contains the keys of the faults that turned out not to have been in force all the time.
	lapsed []string
}

// certainty describes one active fault.
type certainty struct {
	line history.Line
	// since is the time of the fault's start, of its confirmation, or of the last return of a process that
	// applies the fault, whichever is latest.
	since     int64
	confirmed bool
	lifted    bool
}

func (c *certainFaults) add(l history.Line) {
	if c.byKey == nil {
		c.byKey = map[string]*certainty{}
		c.returning = map[string][]string{}
	}
	switch f := c.byKey[l.Key]; {
	case l.Kind == history.Fault:
		c.byKey[l.Key] = &certainty{line: l, since: l.Call}
	case l.Kind == history.Imposed && f != nil:
		f.since = l.Call
		f.confirmed = true
	case l.Kind == history.Lifted && f != nil:
		f.lifted = true
	case l.Kind == history.Lapsed && f != nil && (len(l.Members) == 0 || appliedByAny(f.line, l.Members)):
		c.lapsed = append(c.lapsed, l.Key)
	case l.Kind == history.Returning:
		c.returning[l.Key] = l.Members
	case l.Kind == history.Healed:
		for _, other := range c.byKey {
			if appliedByAny(other.line, c.returning[l.Key]) {
				other.since = l.Call
			}
		}
		delete(c.returning, l.Key)
		delete(c.byKey, l.Key)
	}
}

// inForce returns the state of the fault with this key. It returns nil if the fault may have ended, or may be missing
// in a process that has just returned.
func (c *certainFaults) inForce(key string) *certainty {
	f := c.byKey[key]
	if f == nil || f.lifted {
		return nil
	}
	for _, names := range c.returning {
		if appliedByAny(f.line, names) {
			return nil
		}
	}
	return f
}

// appliedByAny reports whether one of the named processes applies a fault that a checker demands an effect of. The
// nodes corrupt snapshots. An edge applies the faults of its links, because it is the end that dials.
func appliedByAny(f history.Line, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		if affectsSnapshots(f) {
			return fault.PartsOf(name) == fault.PartNodes
		}
		return fault.PartsOf(name) == fault.PartEdges && slices.Contains(f.Members, name)
	})
}

// suspicion is a violation that stands only if the fault in its first line of evidence did not lapse.
type suspicion struct {
	why      string
	evidence []history.Line
}

// recordMissingEffect records a violation that consists in a fault's having had no effect.
func (f *baseChecker) recordMissingEffect(why string, fault history.Line, evidence ...history.Line) {
	if !slices.ContainsFunc(f.suspicions, func(s suspicion) bool { return s.evidence[0].Key == fault.Key }) {
		f.suspicions = append(f.suspicions, suspicion{why, append([]history.Line{fault}, evidence...)})
	}
}

// withSuspicions adds the suspicions to a verdict. If a lapse explains them all, the guarantee is not known to have
// held either.
func (f *baseChecker) withSuspicions(v Verdict) Verdict {
	if v.Why != "" || len(f.suspicions) == 0 {
		return v
	}
	for _, s := range f.suspicions {
		if !slices.Contains(f.faults.certain.lapsed, s.evidence[0].Key) {
			return Verdict{Checked: v.Checked, Why: s.why, Evidence: s.evidence}
		}
	}
	return Verdict{}
}
