package measure

import (
	"fmt"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/staleness"
)

// programTotals counts all requests that the user's program has reported, so that the answer agrees with the program's own log.
type programTotals struct {
	requests, failed int
	// failedEarly counts the failures before the first fault.
	failedEarly int
	// hasExited is true if the program has ended by itself, perhaps in a request that it never reported.
	hasExited bool
}

func totalsOf(samples []calls.Sample, faults []Fault) *programTotals {
	t := &programTotals{requests: len(samples)}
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

func (t *programTotals) describeFailures(count, requests int) string {
	if count == 0 && t.hasExited {
		return fmt.Sprintf("Your program exited after %d successes", t.requests-t.failed)
	}
	if count == 0 {
		return fmt.Sprintf("None of your %d requests failed", requests)
	}
	return fmt.Sprintf("%d of your %d requests failed", count, requests)
}

// describeRun returns a sentence about the whole run.
func (t *programTotals) describeRun() string {
	if t.failedEarly > 0 {
		return fmt.Sprintf("%s, %d of them before any fault.", t.describeFailures(t.failed, t.requests), t.failedEarly)
	}
	return t.describeFailures(t.failed, t.requests) + "."
}

// describeEpisode returns the sentences about the program's requests in one episode.
func (t *programTotals) describeEpisode(e Effect, s ServiceEffect, isWholeRun bool) (text string, wasNoticed bool) {
	d := s.damage
	text = t.describeFailures(d.failed, d.requests)
	if isWholeRun {
		text = t.describeFailures(d.failed, t.requests)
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
		text += conjunction + "they never met the fault, because their connections led to another edge"
	case d.isUntimed && d.hasOutliers:
		text += conjunction + fmt.Sprintf("up to %v passed between two results", slowest)
	case s.hasSlowed():
		text += conjunction + fmt.Sprintf("they slowed from %v to %v", s.Periods[experiment.PeriodBefore].P50, staleness.Duration(d.median))
	case d.slow > 0:
		text += conjunction + fmt.Sprintf("%d took longer than usual, up to %v", d.slow, slowest)
	case d.hasOutliers:
		text += fmt.Sprint(", and the slowest success took ", slowest)
	case s.Recovery.State == RecoveryUnknown && !t.hasExited:
		text += conjunction + "too few of them met the fault to show its effect"
	case d.failed == 0:
		return text + ".", false
	}
	return text + "." + s.describeLateRecovery(e), true
}
