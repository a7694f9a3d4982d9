package runner

import (
	"encoding/json"
	"os"
	"runtime"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/internal/buildinfo"
	"github.com/posternhq/postern/internal/fault"
)

// Journal is the record of a run, in the JSON format that Chaos Toolkit's reporting tools read. The check
// after the rollbacks (Recovered), Programs, Stopped, StoppedBy and Run.Injection are Postern's extensions.
type Journal struct {
	// Version must be a semantic version, because the reporting tools parse it.
	Version      string       `json:"chaoslib-version"`
	Platform     string       `json:"platform"`
	Node         string       `json:"node"`
	Experiment   any          `json:"experiment"`
	Start        Time         `json:"start"`
	Status       Status       `json:"status"`
	Deviated     bool         `json:"deviated"`
	SteadyStates SteadyStates `json:"steady_states"`
	Run          []*Run       `json:"run"`
	Rollbacks    []*Run       `json:"rollbacks"`
	End          Time         `json:"end"`
	Duration     float64      `json:"duration"`
	// Programs contains the programs that ran alongside the experiment, with their output.
	Programs []*Run `json:"programs,omitempty"`
	// Stopped is the safeguard that has ended the experiment.
	Stopped *Run `json:"stopped,omitempty"`
	// StoppedBy says who stopped the experiment deliberately.
	StoppedBy StoppedBy `json:"stopped_by,omitempty"`
	// Figures holds the runs of Experiment.Figures.
	Figures []*Run `json:"-"`
	// HasPersistentClient is true if the experiment's client can keep its connections.
	HasPersistentClient bool `json:"-"`

	// faultsClearedAt is the time at which the remaining faults were cleared at the end of the experiment.
	faultsClearedAt time.Time
	// methodEnd is the time at which the last step of the method and its pause ended.
	methodEnd time.Time
	senders   *senderLog
	// operations holds the finished actions of the provider "postern". Run and Rollbacks receive a step only after its pause.
	operations []*Run
}

// MethodEnd returns the time at which the method ended, including its last pause. It is zero until then.
func (j *Journal) MethodEnd() time.Time { return j.methodEnd }

// FaultDuration returns the time from the start of a step's fault to the end of the experiment, and the fault's
// requested duration, which is 0 for "until the end". ok is false for steps without a fault, and while the
// experiment is running.
func (j *Journal) FaultDuration(r *Run) (lasted, wanted time.Duration, ok bool) {
	p := r.postern
	if !r.disrupted || p == nil || p.Program != "" || p.EndsWithStep() || j.faultsClearedAt.IsZero() {
		return 0, 0, false
	}
	return j.faultsClearedAt.Sub(time.Time(r.End)), p.For, true
}

// StoppedBy is the cancellation cause (see context.Cause) when a user stops an experiment deliberately. A
// stopped experiment runs its rollbacks as if it had finished. An interrupted experiment does not.
type StoppedBy string

func (by StoppedBy) Error() string { return "stopped by " + string(by) }

// SteadyStates are the checks of the hypothesis.
type SteadyStates struct {
	Before    *HypothesisCheck   `json:"before"`
	After     *HypothesisCheck   `json:"after"`
	During    []*HypothesisCheck `json:"during"`
	Recovered *HypothesisCheck   `json:"recovered,omitempty"`
}

// HypothesisCheck is one check of the hypothesis. It ends with the first probe that fails.
type HypothesisCheck struct {
	Met    bool   `json:"steady_state_met"`
	Probes []*Run `json:"probes"`
}

// Deviated reports whether a probe was outside its tolerance. A check that is neither met nor deviated is
// inconclusive.
func (s *HypothesisCheck) Deviated() bool { return !s.Met && !s.Probes[len(s.Probes)-1].inconclusive }

// Run is one activity that ran.
type Run struct {
	Activity any     `json:"activity"`
	Output   any     `json:"output"`
	Start    Time    `json:"start"`
	End      Time    `json:"end"`
	Duration float64 `json:"duration"`
	// Status is "succeeded" or "failed".
	Status       string   `json:"status"`
	Exception    []string `json:"exception,omitempty"`
	ToleranceMet *bool    `json:"tolerance_met,omitempty"`
	// Injection is the fault that the activity has injected, if any.
	Injection *Injection `json:"injection,omitempty"`
	// Uncertainty is how many seconds the result of an association probe may be off.
	Uncertainty float64 `json:"uncertainty,omitempty"`
	// MeasuredStep names the fault to which the output of a probe with a period belongs.
	MeasuredStep string `json:"measured_step,omitempty"`
	// Requests is the number of requests on which the result of a probe rests, or 0.
	Requests int `json:"requests,omitempty"`
	// Measurement is the number that one of the user's own probes has returned, or nil.
	Measurement *experiment.Measurement `json:"-"`
	// MissedDuring is set if a probe has met its tolerance over the whole run, but not during a fault.
	MissedDuring *Reading `json:"missed_during,omitempty"`

	name                        string
	failedToRun, disrupted, dry bool
	background                  bool
	// inconclusive is true if the activity was interrupted, or had nothing to measure.
	inconclusive bool
	// postponed is true if a check has skipped the probe, because its period had not begun.
	postponed bool
	// isLowerBound is true if the measured requests have not recovered, or if a percentile falls on failed requests.
	isLowerBound bool
	// postern is the activity's provider, if its type is "postern".
	postern *experiment.Postern
	// targets lists the processes to which the activity has applied an operation such as kill.
	targets []string
	// finished is true for a program that has exited by itself with code 0.
	finished bool
	// bounds is the activity's tolerance if the tolerance is a list, such as [1, "${max}"]. Variables are
	// replaced by their values, except for string values, which may be secrets.
	bounds []any
	// worstReading is set if a probe of the user's requests may have missed its tolerance, depending on who sent them.
	worstReading *float64
	// rejects applies the tolerance of a measurement. It is nil for other activities.
	rejects func(value float64) bool
	// plainOutput is Output with the secrets, for a setting that takes its value from this step.
	plainOutput any
	// startedAt is the start time, with a monotonic clock reading.
	startedAt time.Time
}

// WorstReading returns a result outside the tolerance that a probe gets with another choice of the requests that may be a
// backend's. ok is false if that choice does not matter.
func (r *Run) WorstReading() (result float64, ok bool) {
	if r.worstReading == nil {
		return 0, false
	}
	return *r.worstReading, true
}

// WouldMiss reports whether another result of a measurement would miss its tolerance.
func (r *Run) WouldMiss(value float64) bool { return r.rejects != nil && r.rejects(value) }

// Name returns the activity's name.
func (r *Run) Name() string { return r.name }

// Tolerance returns the activity's tolerance, or nil if it has none. In a list, settings are replaced by
// their values.
func (r *Run) Tolerance() any {
	if r.bounds != nil {
		return r.bounds
	}
	activity, _ := r.Activity.(map[string]any)
	return activity["tolerance"]
}

// FailedToRun reports whether the activity failed to run: it is an action that had no effect, or a probe that
// got no result.
func (r *Run) FailedToRun() bool { return r.failedToRun }

// IsPostponed reports whether a check has skipped the probe, because its period had not begun.
func (r *Run) IsPostponed() bool { return r.postponed }

// IsLowerBound reports whether the true value may be higher than the probe's result.
func (r *Run) IsLowerBound() bool { return r.isLowerBound }

// IsDry reports whether the activity was skipped because the experiment marks it as dry.
func (r *Run) IsDry() bool { return r.dry }

// WasDisruptive reports whether the activity ran successfully and is of a kind that can disrupt the system, such as
// injecting a fault.
func (r *Run) WasDisruptive() bool { return r.disrupted }

// KilledProcess reports whether the activity killed a process, which is a fault without a duration.
func (r *Run) KilledProcess() bool {
	return r.disrupted && r.postern != nil && (r.postern.Operation == "kill" || r.postern.Fault.Effect == fault.Kill)
}

// PosternProvider returns the activity's provider if its type is "postern", and nil otherwise. The receiver may be nil.
func (r *Run) PosternProvider() *experiment.Postern {
	if r == nil {
		return nil
	}
	return r.postern
}

// RanInBackground reports whether the activity ran concurrently with the later steps.
func (r *Run) RanInBackground() bool { return r.background }

// IsCleanProgramExit reports whether the entry is for a program of the experiment that has exited by itself with code 0.
func (r *Run) IsCleanProgramExit() bool { return r.finished }

// NewCrashEntry returns the journal entry for a process that exited unexpectedly.
func NewCrashEntry(name string, at time.Time, why string) *Run {
	return &Run{name: name, failedToRun: true, Activity: map[string]any{
		"type":       "action",
		"name":       name,
		"background": true,
	}, startedAt: at, Start: Time(at), End: Time(at),
		Status: statusFailed, Exception: []string{why}}
}

// Status says how a run ended.
type Status string

// These are the statuses. An experiment that completed may still have deviated.
const (
	Completed Status = "completed"
	// Failed means that something other than a deviation went wrong.
	Failed      Status = "failed"
	Aborted     Status = "aborted"
	Interrupted Status = "interrupted"
)

// Time is written in UTC with microseconds.
type Time time.Time

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) {
	return json.Marshal(time.Time(t).UTC().Format("2006-01-02T15:04:05.000000+00:00"))
}

func newJournal(e *experiment.Experiment, now time.Time) *Journal {
	host, _ := os.Hostname()
	return &Journal{
		Version: buildinfo.Version + "+postern", Platform: runtime.GOOS + "/" + runtime.GOARCH, Node: host,
		Experiment: e.Document.Any(), Start: Time(now), Status: Completed,
		SteadyStates: SteadyStates{During: []*HypothesisCheck{}}, Run: []*Run{}, Rollbacks: []*Run{},
		HasPersistentClient: e.Client != nil && e.Client.Persistent,
		senders:             &senderLog{},
	}
}
