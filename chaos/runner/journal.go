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

// Journal is the record of a run, in the form that Chaos Toolkit's reports read. The
// check after the rollbacks (Recovered), Programs, Stopped and StoppedBy are Postern's
// own.
type Journal struct {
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
	// Programs are those that ran beside the experiment, with what they printed.
	Programs []*Run `json:"programs,omitempty"`
	// Stopped is the safeguard that has ended the experiment.
	Stopped *Run `json:"stopped,omitempty"`
	// StoppedBy is who has ended it on purpose.
	StoppedBy StoppedBy `json:"stopped_by,omitempty"`

	mended time.Time // when the end of the experiment ended its faults
}

// Lasted returns how long the fault of a step could be in force until the experiment ended, and how
// long it was to last: 0 for until then. ok is false for other steps, and before the end.
func (j *Journal) Lasted(r *Run) (lasted, wanted time.Duration, ok bool) {
	if r.fault == nil || j.mended.IsZero() {
		return 0, 0, false
	}
	return j.mended.Sub(time.Time(r.End)), r.fault.For, true
}

// StoppedBy is the cause of a context that somebody has ended. Other than after an interruption,
// the experiment rolls back as if it had come to its end.
type StoppedBy string

func (by StoppedBy) Error() string { return "stopped by " + string(by) }

// SteadyStates are the checks of the hypothesis.
type SteadyStates struct {
	Before    *State   `json:"before"`
	After     *State   `json:"after"`
	During    []*State `json:"during"`
	Recovered *State   `json:"recovered,omitempty"`
}

// State is one check of the hypothesis. It ends with the first probe that fails.
type State struct {
	Met    bool   `json:"steady_state_met"`
	Probes []*Run `json:"probes"`
}

// Deviated reports whether the system was not as it must be. Of a check that is neither met nor
// deviated, nothing is known.
func (s *State) Deviated() bool { return !s.Met && !s.Probes[len(s.Probes)-1].unknown }

// Run is one activity that ran.
type Run struct {
	Activity     any      `json:"activity"`
	Output       any      `json:"output"`
	Start        Time     `json:"start"`
	End          Time     `json:"end"`
	Duration     float64  `json:"duration"`
	Status       string   `json:"status"` // succeeded or failed
	Exception    []string `json:"exception,omitempty"`
	ToleranceMet *bool    `json:"tolerance_met,omitempty"`

	name               string
	undone, broke, dry bool
	unknown            bool                // it was interrupted, or there was nothing to measure
	fault              *experiment.Postern // what it has broken in the cluster for some time
	bounds             []any               // its tolerance, if that is a list
	// instant is when it started, with a monotonic clock.
	instant time.Time
}

// Name is that of the activity.
func (r *Run) Name() string { return r.name }

// Tolerance is that of the activity, nil if it has none. A list has the values of its settings.
func (r *Run) Tolerance() any {
	if r.bounds != nil {
		return r.bounds
	}
	activity, _ := r.Activity.(map[string]any)
	return activity["tolerance"]
}

// Undone reports whether the activity was not done as the experiment says: an action that had no
// effect, or a probe that got no result.
func (r *Run) Undone() bool { return r.undone }

// Dry reports whether the activity was only noted, as the experiment asks.
func (r *Run) Dry() bool { return r.dry }

// Broke reports whether the activity may have disturbed the system.
func (r *Run) Broke() bool { return r.broke }

// Killed reports whether the activity has ended a process of the cluster, which takes no time.
func (r *Run) Killed() bool {
	return r.fault != nil && (r.fault.Operation == "kill" || r.fault.Fault.Effect == fault.Kill)
}

// Crashed is the entry of a process that has ended though nobody ended it.
func Crashed(name string, at time.Time, why string) *Run {
	return &Run{name: name, undone: true, Activity: map[string]any{"type": "action", "name": name, "background": true}, instant: at, Start: Time(at), End: Time(at),
		Status: failed, Exception: []string{why}}
}

// Status says how a run ended.
type Status string

// The statuses. An experiment that completed may have deviated.
const (
	Completed   Status = "completed"
	Failed      Status = "failed" // something went wrong that is no deviation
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
		Version: "postern " + buildinfo.Version, Platform: runtime.GOOS + "/" + runtime.GOARCH, Node: host,
		Experiment: e.Document.Any(), Start: Time(now), Status: Completed,
		SteadyStates: SteadyStates{During: []*State{}}, Run: []*Run{}, Rollbacks: []*Run{},
	}
}
