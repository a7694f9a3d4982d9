package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/fault"
)

const (
	// maxAttemptGap is the longest time, in microseconds, in which no write may be in flight during a stall. A longer
	// gap could hide a moment in which a write would have succeeded.
	maxAttemptGap = 2_500_000
	// transferTimeouts is the number of election timeouts for which one transfer of the leadership may block writes.
	transferTimeouts = 2
)

// progressChecker checks guarantee 16: once a majority of the voters can communicate, a write succeeds within the
// bound. It judges every period of that length, also while a minority has faults.
//
// A stall begins with the first failed write that started after the last acknowledgment, and ends with the next
// acknowledgment.
type progressChecker struct {
	baseChecker
	// bound is in microseconds, like all times of the checker.
	bound  int64
	health raftHealth
	now    int64
	// lastSuccess is the last acknowledged write.
	lastSuccess history.Line
	// firstFailure is the write with which the stall began, and failures contains the stall's recent writes. failures
	// is empty if there is no stall.
	firstFailure history.Line
	failures     []history.Line
	// unproven is true until a write succeeds that began after the last start or end of a fault of the nodes, which
	// was at changedAt.
	unproven  bool
	changedAt int64
	// unobserved is true if a stall has exceeded the bound, but with too few writes to prove a violation.
	unobserved bool
}

func (p *progressChecker) add(l history.Line) {
	p.now = max(p.now, l.Return)
	p.health.add(l)
	switch l.Kind {
	case history.Fault, history.Healed:
		concernsNodes := func(f period) bool { return f.line.Key == l.Key && disturbedParts(f.line)&fault.PartNodes != 0 }
		if slices.ContainsFunc(p.health.faults, concernsNodes) {
			p.unproven = true
			p.changedAt = l.Call
		}
	case history.Write:
		p.addWrite(l)
	}
}

func (p *progressChecker) addWrite(l history.Line) {
	if l.Outcome != history.OK && l.Call < p.lastSuccess.Return {
		// Another write has succeeded since this write began.
		return
	}
	if l.Outcome == history.OK && p.health.isShutOut(l.Target, l.Call) {
		// A leader behind a firewall commits its own clients' writes, which does not help the clients of the majority.
		return
	}
	if len(p.failures) == 0 || l.Call < p.firstFailure.Call {
		p.firstFailure = l
	}
	p.failures = append(p.failures, l)
	p.judgeStall(l)
	if l.Outcome != history.OK {
		return
	}
	p.lastSuccess = l
	p.failures = p.failures[:0]
	if l.Call >= p.changedAt {
		p.unproven = false
		p.countObservation()
	}
}

// judgeStall judges the period that ends with the write last.
func (p *progressChecker) judgeStall(last history.Line) {
	from := last.Return - p.bound - p.transferTime()
	if from < max(p.firstFailure.Call, p.lastSuccess.Return) {
		return
	}
	p.failures = slices.DeleteFunc(p.failures, func(l history.Line) bool { return l.Return < from-p.bound })
	majority := p.health.majorityThroughout(from, last.Return)
	switch {
	case majority == nil:
	case !p.attemptedThroughout(majority, from, last.Return):
		p.unobserved = true
	default:
		length := (time.Duration(last.Return-from) * time.Microsecond).Round(100 * time.Millisecond)
		why := fmt.Sprintf("no write succeeded for %v, although %s were healthy and could communicate",
			length, strings.Join(majority, ", "))
		p.recordViolation(why, p.firstFailure, last)
	}
}

// transferTime returns for how long transfers of the leadership may have blocked writes within the last bound.
func (p *progressChecker) transferTime() (total int64) {
	for _, f := range p.health.faults {
		if f.isTransfer() && f.overlaps(p.now-p.bound, p.now) {
			total += min(min(f.to, p.now)-f.line.Call, transferTimeouts*p.health.timeout.Microseconds())
		}
	}
	return total
}

// attemptedThroughout reports whether clients kept sending writes to the nodes during the period.
func (p *progressChecker) attemptedThroughout(nodes []string, from, to int64) bool {
	slices.SortFunc(p.failures, func(a, b history.Line) int { return cmp.Compare(a.Call, b.Call) })
	covered := from
	for _, l := range p.failures {
		if slices.Contains(nodes, l.Target) && l.Call <= covered+maxAttemptGap {
			covered = max(covered, l.Return)
		}
	}
	return to <= covered+maxAttemptGap
}

// verdict counts the observations only if a write has succeeded after the last fault, and no stall is unexplained.
func (p *progressChecker) verdict() Verdict {
	v := p.baseChecker.verdict()
	// The last writes of a run may fail for reasons of their own, such as a conflict.
	stalled := len(p.failures) > 0 && p.failures[len(p.failures)-1].Return-p.firstFailure.Call > maxAttemptGap
	if p.unproven || p.unobserved || stalled || len(p.health.voters) == 0 {
		v.Checked = 0
	}
	return v
}

// AwaitsWrite reports whether the verdict on guarantee 16 depends on further writes: a majority of the voters is
// healthy, but no write has succeeded since the last failed write or the last change of the faults.
func (c *Checkers) AwaitsWrite() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.progress
	open := p.unproven || len(p.failures) > 0
	return open && p.why == "" && p.health.majorityThroughout(p.now, p.now) != nil
}
