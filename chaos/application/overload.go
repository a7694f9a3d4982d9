package application

import (
	"cmp"
	"fmt"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/machine"
	"github.com/posternhq/postern/internal/evidence"
)

const (
	// overloadLead is how long before a failure an overload can have caused it.
	overloadLead = 5 * time.Second
	// overloadStall is the time without a CPU from which this process counts as overloaded.
	overloadStall = time.Second
	// severeOverload is the multiple of the usual thresholds at which even health checks and DNS can be late.
	severeOverload = 5
)

// describeOverload returns a clause about a load that exceeds a multiple of the thresholds, or an empty string.
func describeOverload(load machine.Load, multiple int) string {
	const format = "this machine was overloaded (%s), so stop other work, or raise the client's interval and timeout"
	switch {
	case load.Runnable > float64(multiple*check.Starved):
		return fmt.Sprintf(format, fmt.Sprintf("%.0f threads wanted each CPU", load.Runnable))
	case load.Stall > time.Duration(multiple)*overloadStall:
		return fmt.Sprintf(format, fmt.Sprintf("this command did not run for %.1f s", load.Stall.Seconds()))
	}
	return ""
}

// mentionOverload adds a recent overload to an error, which may be nil.
func (a *Application) mentionOverload(err error) error {
	if overload := describeOverload(a.machine.Since(time.Now().Add(-overloadLead)), 1); err != nil && overload != "" {
		return fmt.Errorf("%w; %s", err, overload)
	}
	return err
}

// troubleBegan returns the time from which an overload can have affected the result.
func (m *measurement) troubleBegan() time.Time {
	return cmp.Or(m.requests.lastFailure.sent, m.now).Add(-overloadLead)
}

// allowForOverload withdraws a failure that the machine's load can explain. An overload can neither make an application
// survive, nor remove its last path, so those results stand.
func (m *measurement) allowForOverload(r *Recovery, load machine.Load) {
	if r.Status == evidence.Observed || !m.current.reachable {
		return
	}
	multiple := 1
	if m.faultExplainsFailures() {
		multiple = severeOverload
	}
	if overload := describeOverload(load, multiple); overload != "" {
		r.Status = evidence.Missing
		r.Cause = overload + "; under that load, " + r.Cause
	}
}

// faultExplainsFailures reports whether the client's last failed request can have taken a path that the fault has broken.
func (m *measurement) faultExplainsFailures() bool {
	sent := m.requests.lastFailure.sent
	precedes := func(repair time.Time) bool { return repair.IsZero() || sent.Before(repair) }
	if precedes(m.repairedSince) || precedes(m.resolvedSince) || m.current.brokenCall() != nil {
		return true
	}
	mayBeCached := m.persistent || m.clock.scale(sent.Sub(m.resolvedSince)) < m.clientCache
	return mayBeCached && m.current.movedAwayFrom(m.healthy)
}
