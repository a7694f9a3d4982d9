package runner

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/fault"
)

// Injection is a fault that a Cluster has injected. It is safe for concurrent use.
type Injection struct {
	// Fault is the fault, with names in place of roles.
	Fault fault.Fault
	// Began is the time from which the fault was in force.
	Began time.Time
	// JudgedByRecovery is true if the Cluster counts no hits, because the probe recovery checks what the fault has met.
	JudgedByRecovery bool

	end         atomic.Pointer[injectionEnd]
	replacement atomic.Pointer[fault.Fault]
}

type injectionEnd struct {
	at   time.Time
	hits int64
}

// RecordEnd records when the fault ended, and how many operations it has affected. The Cluster calls RecordEnd before its
// own method EndAllFaults returns.
func (i *Injection) RecordEnd(at time.Time, hits int64) { i.end.Store(&injectionEnd{at, hits}) }

// RecordReplacement records that a later fault ends this one. It returns false if the fault has ended before.
func (i *Injection) RecordReplacement(later fault.Fault) bool {
	return i.end.Load() == nil && i.replacement.CompareAndSwap(nil, &later)
}

// Replacement returns the fault that has ended this one, or nil.
func (i *Injection) Replacement() *fault.Fault { return i.replacement.Load() }

// MarshalJSON implements json.Marshaler. It writes the fault's hits and its duration in seconds.
func (i *Injection) MarshalJSON() ([]byte, error) {
	end := i.end.Load()
	if end == nil {
		return []byte("null"), nil
	}
	return json.Marshal(map[string]any{"hits": end.hits, "duration": end.at.Sub(i.Began).Seconds()})
}

// Impact describes what a step did to the cluster or to a program.
type Impact struct {
	// From and To limit the period in which the fault was in force, or in which the process was down.
	From, To time.Time
	// Hits is the number of operations that the fault has affected. A killed, paused or restarted process is
	// one hit.
	Hits int64
}

// Duration returns the length of the period.
func (i Impact) Duration() time.Duration { return i.To.Sub(i.From) }

// ImpactOf returns the impact of a step that has injected a fault, or has killed, paused or restarted a
// process. ok is false for other steps, and while the experiment is running.
func (j *Journal) ImpactOf(r *Run) (impact Impact, ok bool) {
	if !r.disrupted || r.postern == nil || r.postern.IsPlacebo || j.faultsClearedAt.IsZero() {
		return Impact{}, false
	}
	return j.impactUntil(r, j.faultsClearedAt), true
}

// FaultSteps returns the steps that have disrupted the cluster or a program so far.
func (j *Journal) FaultSteps() (steps []measure.Step) {
	never := time.Time(j.Start).AddDate(100, 0, 0)
	for _, r := range j.operations {
		if !r.disrupted {
			continue
		}
		step := measure.Step{
			Name:    r.name,
			Fault:   r.postern.Operation + " " + strings.Join(r.targets, ","),
			Start:   time.Time(r.Start),
			End:     time.Time(r.End),
			IsTimed: r.postern.For > 0,
			Slows:   r.postern.Fault.Has(fault.Slows),
		}
		if r.Injection != nil {
			step.Fault = r.Injection.Fault.String()
			if later := r.Injection.Replacement(); later != nil {
				step.ReplacedBy = later.String()
			}
		}
		if cleared := j.impactUntil(r, cmp.Or(j.faultsClearedAt, never)).To; !cleared.Equal(never) {
			step.Cleared = cleared
		}
		steps = append(steps, step)
	}
	return steps
}

// impactUntil returns the impact of a step, which ends at the given time at the latest.
func (j *Journal) impactUntil(r *Run, latest time.Time) (impact Impact) {
	if r.Injection != nil {
		impact = Impact{From: r.Injection.Began, To: latest}
		if end := r.Injection.end.Load(); end != nil {
			impact.Hits = end.hits
			if end.at.Before(impact.To) {
				impact.To = end.at
			}
		}
		return impact
	}
	impact = Impact{From: time.Time(r.End), Hits: int64(len(r.targets))}
	if r.postern.EndsWithStep() {
		impact.From = time.Time(r.Start)
		impact.To = time.Time(r.End)
		return impact
	}
	for _, name := range r.targets {
		if revived := j.restartTime(name, r, latest); revived.After(impact.To) {
			impact.To = revived
		}
	}
	return impact
}

// restartTime returns when the named process ran again after the step r had killed or paused it.
func (j *Journal) restartTime(name string, r *Run, latest time.Time) time.Time {
	at := latest
	for _, later := range j.operations {
		began := time.Time(later.Start)
		if later.failedToRun || !slices.Contains(later.targets, name) || began.Before(time.Time(r.End)) {
			continue
		}
		endsDowntime := []string{"start", "restart", "resume", experiment.RemoveNode}
		if slices.Contains(endsDowntime, later.postern.Operation) && began.Before(at) {
			at = began
		}
	}
	return at
}

// FirstDisruption returns the start of the first step that may have harmed the cluster.
func (j *Journal) FirstDisruption() (start time.Time, found bool) {
	for _, r := range slices.Concat(j.Run, j.Rollbacks) {
		if r.disrupted && (!found || time.Time(r.Start).Before(start)) {
			start = time.Time(r.Start)
			found = true
		}
	}
	return start, found
}
