package function

import (
	"fmt"
	"time"

	"github.com/posternhq/postern/internal/requestclass"
)

// On Lambda each call has its own CPU, but here all calls share the machine's cores. A call's timeout therefore leaves out the
// time that its threads have waited for a core. A call that computes for 0.2 s beside 39 others takes 8 s on one core, and uses
// 0.2 s of its timeout.
//
// Threads of one call also wait for each other, as they would on Lambda. So waits are left out only while the call has got less
// CPU time than Lambda's vCPUs would give it.

const (
	// readingsPerTimeout sets the interval between the readings of a call's threads. Waits before the first reading count against the
	// timeout, so that short calls cost no reading.
	readingsPerTimeout = 32
	// maxReadingInterval keeps the readings frequent under a long timeout, because a thread that exits takes its waits with it.
	maxReadingInterval = 250 * time.Millisecond
	minReadingInterval = 5 * time.Millisecond
	// megabytesPerVCPU is the memory size at which a function has one vCPU (AWS Lambda Developer Guide, "Configure Lambda function
	// memory").
	megabytesPerVCPU = 1769
)

// callClock measures how much of its timeout a call has used.
type callClock struct {
	vCPUs int
	// last is the latest reading. It has no threads before the first one.
	last coreUse
	used time.Duration
	// unsettled is the part of used that may turn out to be a wait, because a thread was runnable at the last reading.
	unsettled time.Duration
}

func newCallClock(began time.Time, memorySize int32) *callClock {
	return &callClock{vCPUs: int(memorySize+megabytesPerVCPU-1) / megabytesPerVCPU, last: coreUse{at: began}}
}

// advance adds a reading, and returns the time that the call has certainly used.
func (c *callClock) advance(now coreUse) time.Duration {
	var times threadTimes
	if c.last.threads != nil {
		times = now.since(c.last)
	}
	elapsed := now.at.Sub(c.last.at)
	withoutCPU := max(0, elapsed-times.running/time.Duration(c.vCPUs))
	waited := min(times.queued, c.unsettled+withoutCPU)
	c.used += elapsed - waited
	switch {
	case !now.isRunnable:
		c.unsettled = 0
	case times.running > 0:
		// The current wait has begun after the last reading.
		c.unsettled = min(withoutCPU, c.unsettled+withoutCPU-waited)
	default:
		c.unsettled += withoutCPU - waited
	}
	c.last = now
	return c.used - c.unsettled
}

// startTimer starts the timer that kills the process once its current event has used up the timeout. p.mu is held.
func (p *process) startTimer(e *event) {
	cfg := &p.h.cfg
	limit := cfg.Timeout + cfg.Grace
	if !measuresCores() {
		e.timer = time.AfterFunc(limit, func() { p.timeOut(e) })
		return
	}
	clock := newCallClock(e.began, cfg.MemorySize)
	interval := min(cfg.Timeout/readingsPerTimeout, maxReadingInterval)
	e.timer = time.AfterFunc(interval, func() {
		left := limit - clock.advance(readCoreUse(p.cmd.Process.Pid))
		if left <= 0 {
			p.timeOut(e)
			return
		}
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.current == e {
			e.timer.Reset(max(minReadingInterval, min(left, interval)))
		}
	})
}

// timeOut fails an event and kills the process, unless the event already has its result.
func (p *process) timeOut(e *event) {
	if p.takeCurrentEvent(e.id) == nil {
		return
	}
	if !measuresCores() && p.h.Pending() > cores() {
		p.h.noteLimit(requestclass.LimitUnmeasured)
	}
	p.h.retire(p)
	text := fmt.Sprintf("RequestId: %s Error: Task timed out after %.2f seconds", e.id, p.h.cfg.Timeout.Seconds())
	p.finishEvent(e, Result{Payload: errorPayload(typeTimedOut, text), Failed: true, lost: true, timedOut: true})
	p.kill()
}
