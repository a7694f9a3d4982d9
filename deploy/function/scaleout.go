package function

import (
	"runtime"
	"time"
)

// Once a function's handlers keep all cores busy, a further process completes no further call, but costs a cold start and its
// memory. So while events wait, the function samples its processes, and starts more only if fewer than two handlers for each core
// are active. libdispatch adds threads by the same measurement. On two cores, a handler that computes keeps its ten processes, and
// a handler that waits for a database gets one for each call.
//
// The machine's load is not considered, because a function that waits must also scale beside busy programs.

const (
	// checkInterval is how often a function with waiting events samples its processes.
	checkInterval = 25 * time.Millisecond
	// activePerCore is the number of active handlers for each core at which a function stops scaling out.
	activePerCore = 2
	// maxComputingStarts limits how many processes may compute their initialization at once, after the first assuredProcesses.
	maxComputingStarts = 4
	// shortCall is the duration below which a handler counts as active in any case. Such a handler sleeps mostly in its exchanges with
	// the Runtime API, which need a core too.
	shortCall = 10 * time.Millisecond
	// sampleWeight is the weight of a new sample in the average of the active handlers.
	sampleWeight = 0.25
	// reportedHold is how long processes must be held back before the waits are reported. Shorter waits are like cold starts.
	reportedHold = time.Second
)

// scaling is the state of a function's scale-out. Host.mu guards it.
type scaling struct {
	// isCheckDue is true if a call of scaleOut is scheduled or running.
	isCheckDue bool
	// active is a moving average of the number of active handlers.
	active float64
	// heldSince is the time since which waiting events have lacked processes that the function's limit would allow. Otherwise it is
	// zero.
	heldSince time.Time
}

// isHeld reports whether processes have been held back for so long that the waits must be reported.
func (s *scaling) isHeld() bool {
	return !s.heldSince.IsZero() && time.Since(s.heldSince) > reportedHold
}

func cores() int { return runtime.GOMAXPROCS(0) }

// scaleOut samples the processes, and starts further ones if they would help.
func (h *Host) scaleOut() {
	active, computingStarts := h.sampleProcesses()
	defer h.noteWaits()
	h.mu.Lock()
	defer h.mu.Unlock()
	s := &h.scaling
	s.active += sampleWeight * (float64(active) - s.active)
	if max(s.active, float64(active)) < float64(activePerCore*cores()) {
		h.startProcesses(maxComputingStarts - computingStarts)
	}
	switch {
	case h.countMissing() <= 0:
		s.heldSince = time.Time{}
	case s.heldSince.IsZero():
		s.heldSince = time.Now()
	}
	s.isCheckDue = false
	h.startNeededProcesses()
}

// sampleProcesses counts the active handlers, and the initializations that need a core. Without measurements, no handler counts as
// active, and every initialization counts.
func (h *Host) sampleProcesses() (active, computingStarts int) {
	var starting, initialized []*process
	h.mu.Lock()
	for p := range h.running {
		if p.initialized {
			initialized = append(initialized, p)
		} else {
			starting = append(starting, p)
		}
	}
	h.mu.Unlock()
	if !measuresCores() {
		return 0, len(starting)
	}
	// Counting stops where a higher count would change nothing, because reading the threads takes time.
	for _, p := range initialized {
		if active < 2*activePerCore*cores() && p.isActive() {
			active++
		}
	}
	for _, p := range starting {
		if started := p.started.Load(); computingStarts < maxComputingStarts && (started == nil || isRunnable(started.Pid)) {
			computingStarts++
		}
	}
	return active, computingStarts
}

// isActive reports whether an initialized process needs a core, and is not asleep in a long call.
func (p *process) isActive() bool {
	p.mu.Lock()
	isInLongCall := p.current != nil && max(p.lastDuration, time.Since(p.current.began)) >= shortCall
	p.mu.Unlock()
	return !isInLongCall || isRunnable(p.cmd.Process.Pid)
}
