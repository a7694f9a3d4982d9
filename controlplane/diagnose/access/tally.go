package access

import (
	"cmp"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/internal/display/progress"
)

// tally collects the evidence about some requests. Each attempt is the first of its kind, or nil.
type tally struct {
	// passed is the worst attempt that the API accepts, and served is an attempt that may also get an answer.
	passed, served *Attempt
	// stopped is an attempt that is stopped on at least one path, and unchecked is an attempt without a result.
	stopped, unchecked *Attempt
	// needsCredentials and possible are stopped attempts after which other requests may still get through.
	needsCredentials, possible *Attempt

	// unasked names the edges that could not be asked, and omission says why a request was not tried.
	unasked    []string
	omission   string
	undeployed bool
}

func (t *tally) isEmpty() bool { return t.passed == nil && t.stopped == nil && t.unchecked == nil }

// add records an attempt. open says what the policies let through to the attempt's method.
func (t *tally) add(a *Attempt, open opening) {
	verdict := a.Path.Verdict
	isStopped := verdict == Blocked || verdict == NeedsCredentials
	if isStopped || a.Verdict == Partial {
		t.stopped = cmp.Or(t.stopped, a)
	}
	switch {
	case a.passes():
		t.addPassed(a)
		if verdict != BackendFails || a.Verdict == Partial {
			t.served = cmp.Or(t.served, a)
		}
	case !isStopped || a.Verdict == Partial:
		t.unchecked = cmp.Or(t.unchecked, a)
	case open.closed():
	case a.isRefusedCaller() && (verdict == NeedsCredentials || !open.anonymous):
		t.needsCredentials = cmp.Or(t.needsCredentials, a)
	default:
		t.possible = cmp.Or(t.possible, a)
	}
}

func (t *tally) addPassed(a *Attempt) {
	if t.passed == nil || a.Path.Verdict.severity() > t.passed.Path.Verdict.severity() {
		t.passed = a
	}
}

// merge adds the evidence of another tally.
func (t *tally) merge(other *tally) {
	if other.passed != nil {
		t.addPassed(other.passed)
	}
	t.served = cmp.Or(t.served, other.served)
	t.stopped = cmp.Or(t.stopped, other.stopped)
	t.unchecked = cmp.Or(t.unchecked, other.unchecked)
	t.needsCredentials = cmp.Or(t.needsCredentials, other.needsCredentials)
	t.possible = cmp.Or(t.possible, other.possible)
	t.unasked = distinct.Append(t.unasked[:len(t.unasked):len(t.unasked)], other.unasked...)
	t.omission = cmp.Or(t.omission, other.omission)
}

// isMixed reports whether some requests get through and others do not.
func (t *tally) isMixed() bool {
	return t.passed != nil && t.stopped != nil || t.served != nil && t.passed.Path.Verdict == BackendFails
}

// summary is the conclusion from a tally.
type summary struct {
	verdict Verdict
	// hint gives the reason or an example, or says what was left out.
	hint string
	// example is the attempt that explains the verdict, or nil.
	example *Attempt
}

func (t *tally) summary() summary {
	s := t.summaryOfAttempts()
	if len(t.unasked) == 0 || s.verdict == Partial {
		return s
	}
	return summary{Unknown, progress.Names(t.unasked, 3) + " may serve an older version", s.example}
}

func (t *tally) summaryOfAttempts() summary {
	switch {
	case t.undeployed:
		return summary{verdict: Undeployed}
	case t.isMixed():
		example := cmp.Or(t.served, t.passed)
		return summary{Partial, "such as " + example.String(), example}
	case t.passed != nil && t.unchecked != nil:
		return summary{PartlyChecked, "allowed, but " + t.unchecked.String() + " was not checked", t.unchecked}
	case t.passed != nil && t.omission != "":
		return summary{PartlyChecked, "allowed so far, but " + t.omission, t.passed}
	case t.passed != nil && t.passed.LacksService():
		return summary{BackendUnchecked, t.passed.StoppedAt(), t.passed}
	case t.passed != nil:
		return summary{t.passed.Path.Verdict, t.passed.StoppedAt(), t.passed}
	case t.unchecked != nil:
		return summary{Unchecked, t.unchecked.StoppedAt(), t.unchecked}
	case t.omission != "" || t.stopped == nil:
		return summary{Unchecked, t.omission, t.stopped}
	case t.needsCredentials != nil:
		return summary{NeedsCredentials, t.needsCredentials.StoppedAt(), t.needsCredentials}
	case t.possible != nil:
		return summary{Possible, "the dry runs stop at: " + t.possible.StoppedAt(), t.possible}
	}
	return summary{Blocked, t.stopped.StoppedAt(), t.stopped}
}
