package measure

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/internal/display/wording"
)

const (
	// maxAnsweredFaults limits the lines of an answer.
	maxAnsweredFaults = 3
	// noticeableDelay is the least staleness that an answer mentions, and the latency from which it says that requests hung.
	noticeableDelay = time.Second
	// noticeableSlowdown is the least rise of a median that an answer mentions.
	noticeableSlowdown = 10 * time.Millisecond
)

// Answer says in plain words what clients noticed, with a line for each episode that they noticed. The user's program comes first.
func (s Summary) Answer() []string {
	lines := []string{}
	// If a program has run under a single fault, the sentence about that fault already contains the total.
	needsTotal := s.own != nil && (!s.own.isAtClient || s.own.failedEarly > 0 || len(s.Effects) != 1)
	isSimple := len(s.Effects) == 1 && !needsTotal
	for _, e := range s.episodes {
		switch parts, wasNoticed := e.describe(s.own, isSimple); {
		case len(parts) == 0:
			return lines
		case isSimple:
			lines = parts
		case wasNoticed:
			lines = append(lines, fmt.Sprintf("Under %s: %s", e.describeCauses(), strings.Join(parts, " ")))
		}
	}
	if len(lines) == 0 && len(s.Effects) > 1 {
		lines = append(lines, fmt.Sprintf("Clients noticed none of the %d faults that were measured.", len(s.Effects)))
	}
	if len(lines) > maxAnsweredFaults+1 {
		lines = append(lines[:maxAnsweredFaults], "The report has the effects of the later faults.")
	}
	if needsTotal {
		lines = slices.Insert(lines, 0, s.own.describeRun())
	}
	for _, e := range s.Effects {
		if e.ReplacedBy != "" {
			lines = append(lines, fmt.Sprintf("The fault %q replaced %q, so the two never acted together.", e.ReplacedBy, e.Fault))
		}
	}
	if p := s.Staleness.SlowestToRevoke(); p != nil && time.Duration(p.Revoked) >= noticeableDelay {
		lines = append(lines, s.Staleness.DescribeRevocationDelay())
	}
	return lines
}

// describe returns the text about the user's program, if there is one, and the text about the other clients.
// isWholeRun is true if the text stands for the whole run.
func (e Effect) describe(program *ownTotals, isWholeRun bool) (parts []string, wasNoticed bool) {
	prefix := ""
	if e.hasProgram() {
		var text string
		text, wasNoticed = program.describeEpisode(e, e.Services[0], isWholeRun)
		parts = append(parts, text)
		prefix = "Built-in load: "
		e.Services = e.Services[1:]
	}
	text, haveOthersNoticed := e.describeServices()
	if text != "" {
		parts = append(parts, prefix+text)
	}
	return parts, wasNoticed || haveOthersNoticed
}

func (e Effect) describeServices() (text string, wasNoticed bool) {
	var sentences, unaffected, unknown []string
	for _, s := range e.Services {
		switch said := s.describeDamage(); {
		case s.Recovery.State == NotExposed:
			sentences = append(sentences, wording.Capitalized(s.Label)+" bypassed DNS, so they do not show the fault's effect.")
		case said != "" && !s.IsIncomplete:
			sentences = append(sentences, said+s.describeLateRecovery(e)+s.describePeriods())
		case s.Recovery.State == RecoveryUnknown || s.wasSlowAlready():
			unknown = append(unknown, s.Label)
		case s.describeStaleness() != "":
			// A place that does not respond looks stale too, so only this case mentions the staleness.
			sentences = append(sentences, wording.Capitalized(s.Label)+" kept succeeding, but "+s.describeStaleness())
		case s.damage.hasOutliers:
			slowest := staleness.Duration(s.damage.slowest)
			sentences = append(sentences,
				fmt.Sprintf("%s kept succeeding, and the slowest took %v.", wording.Capitalized(s.Label), slowest))
		default:
			unaffected = append(unaffected, s.Label)
		}
	}
	if len(unknown) > 0 {
		sentences = append(sentences, "The effect on "+wording.List(unknown)+" could not be measured.")
	}
	wasNoticed = len(sentences) > 0
	if len(unaffected) > 0 {
		if first := e.Services[0]; first.Group == calls.Own && unaffected[0] != first.Label {
			unaffected[0] = "the built-in load's " + unaffected[0]
		}
		sentences = append(sentences, wording.Capitalized(wording.List(unaffected))+" were not affected.")
	}
	return strings.Join(sentences, " "), wasNoticed
}

// wasSlowAlready reports whether requests that seem unaffected became much faster after the fault. Their slowness before the
// fault may then hide its effect.
func (s ServiceEffect) wasSlowAlready() bool {
	after := s.Periods[experiment.PeriodAfter].P50
	return after != nil && s.damage.median > 2*time.Duration(after.Time)+slowMargin
}

// hasSlowed reports whether the requests kept succeeding with a higher median.
func (s ServiceEffect) hasSlowed() bool {
	before := s.Periods[experiment.PeriodBefore].P50
	return before != nil && s.damage.stopped == 0 && s.damage.median > time.Duration(before.Time)*3/2+noticeableSlowdown
}

func (s ServiceEffect) describeDamage() string {
	d := s.damage
	before := s.Periods[experiment.PeriodBefore].P50
	hasSlowed := s.hasSlowed()
	var clauses []string
	switch {
	case d.stopped > 0:
		clauses = append(clauses, fmt.Sprintf("%s stopped for %v", s.Label, staleness.Duration(d.stopped)))
	case hasSlowed:
		clauses = append(clauses, fmt.Sprintf("%s slowed from %v to %v", s.Label, before, staleness.Duration(d.median)))
	}
	addShare := func(count int, verb string) {
		if len(clauses) == 0 {
			verb = strings.TrimPrefix(s.Label, "your ") + " " + verb
		}
		total := fmt.Sprint(d.requests)
		if s.Group == calls.Own && len(clauses) == 0 && d.failed == 0 {
			total = "your " + total
		}
		clauses = append(clauses, fmt.Sprintf("%d of %s %s", count, total, verb))
	}
	if d.failed > 0 {
		addShare(d.failed, "failed")
	}
	switch {
	case d.slow == 0 || hasSlowed && d.slowest < 2*d.median+noticeableDelay:
	case d.slowest >= noticeableDelay:
		addShare(d.slow, fmt.Sprint("hung for up to ", staleness.Duration(d.slowest)))
	case d.stopped == 0:
		addShare(d.slow, fmt.Sprint("took longer than usual, up to ", staleness.Duration(d.slowest)))
	}
	if len(clauses) == 0 {
		return ""
	}
	if last := len(clauses) - 1; last > 0 {
		clauses[last] = "and " + clauses[last]
	}
	return wording.Capitalized(strings.Join(clauses, ", ")) + "."
}

func (s ServiceEffect) describeLateRecovery(e Effect) string {
	after := s.Periods[experiment.PeriodAfter]
	switch r := s.Recovery; {
	case e.To == nil || time.Duration(r.AfterEnd) < StableTime:
		return ""
	case r.State == NotRecovered && after.Requests > 0 && after.Errors == 0:
		return fmt.Sprintf(" Some were still slower %v after the fault.", r.AfterEnd)
	case r.State == NotRecovered:
		return fmt.Sprintf(" They had not recovered %v after the fault.", r.AfterEnd)
	}
	return fmt.Sprintf(" They recovered only %v after the fault.", s.Recovery.AfterEnd)
}

func (s ServiceEffect) describeStaleness() string {
	switch during := s.damage.staleness; {
	case during == nil:
		return ""
	case during.IsLowerBound:
		return fmt.Sprintf("a change had not reached %s after %v.", during.Place, during.Time)
	default:
		return fmt.Sprintf("changes took up to %v to reach %s.", during.Time, during.Place)
	}
}
