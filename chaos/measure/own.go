package measure

import (
	"fmt"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/staleness"
)

// ownTotals counts all of the user's requests, so that the summary agrees with the client's own log. The summary states this
// total once, and its other counts are parts of the total.
type ownTotals struct {
	requests, failed int
	// isAtClient is true if the user's program has reported the requests, and false if the edges have.
	isAtClient bool
	// failedEarly counts the failures before the first fault.
	failedEarly int
	// hasExited is true if the program has exited before it was stopped. Its last request may then be unreported.
	hasExited bool
}

func totalsOf(samples []calls.Sample, faults []Fault) *ownTotals {
	t := &ownTotals{requests: len(samples)}
	for _, s := range samples {
		if !s.IsError() {
			continue
		}
		t.failed++
		if len(faults) > 0 && s.Ended < faults[0].During().From {
			t.failedEarly++
		}
	}
	return t
}

// describeTotal returns a clause about the whole run.
func (t *ownTotals) describeTotal() string {
	switch {
	case !t.isAtClient:
		return fmt.Sprintf("At the edges, %d of your %d requests failed", t.failed, t.requests)
	case t.failed > 0:
		return fmt.Sprintf("%d of your %d requests failed", t.failed, t.requests)
	case t.hasExited:
		return fmt.Sprintf("Your program exited after %d successes", t.requests)
	}
	return fmt.Sprintf("None of your %d requests failed", t.requests)
}

// describeRun returns a sentence about the whole run.
func (t *ownTotals) describeRun() string {
	if t.failedEarly > 0 {
		return fmt.Sprintf("%s, %d of them before any fault.", t.describeTotal(), t.failedEarly)
	}
	return t.describeTotal() + "."
}

// describeEpisode returns the sentences about the program's requests in one episode.
func (t *ownTotals) describeEpisode(e Effect, s ServiceEffect, isWholeRun bool) (text string, wasNoticed bool) {
	d := s.damage
	switch {
	case isWholeRun:
		text = t.describeTotal()
	case d.failed > 0:
		text = fmt.Sprintf("%d of %d requests failed", d.failed, d.requests)
	default:
		text = fmt.Sprintf("None of %d requests failed", d.requests)
	}
	conjunction := ", but "
	if d.failed > 0 {
		conjunction = ", and "
	}
	if d.failing >= slowMargin {
		text += fmt.Sprint(", for ", staleness.Duration(d.failing))
	}
	switch slowest := staleness.Duration(d.slowest); {
	case s.Recovery.State == NotExposed:
		text += conjunction + "the fault never affected them, because their connections led to another edge"
	case d.isUntimed && d.hasOutliers:
		text += conjunction + fmt.Sprintf("up to %v passed between two results", slowest)
	case s.hasSlowed():
		text += conjunction + fmt.Sprintf("they slowed from %v to %v", s.Periods[experiment.PeriodBefore].P50, staleness.Duration(d.median))
	case d.slow > 0:
		text += conjunction + fmt.Sprintf("%d took longer than usual, up to %v", d.slow, slowest)
	case d.hasOutliers:
		text += fmt.Sprint(", and the slowest success took ", slowest)
	case s.Recovery.State == RecoveryUnknown && !t.hasExited:
		text += conjunction + "the fault affected too few of them to show its effect"
	case d.failed == 0:
		return text + ".", false
	}
	return text + "." + s.describeLateRecovery(e) + s.describePeriods(), true
}

// describePeriods says how many of the user's requests failed during a fault, and how many after it. It does so only if some
// failed after it.
func (s ServiceEffect) describePeriods() string {
	d := s.damage
	if s.Group != calls.Own || d.failedAfter == 0 {
		return ""
	}
	return fmt.Sprintf(" Of the failures, %d came during the fault and %d after it.", d.failed-d.failedAfter, d.failedAfter)
}
