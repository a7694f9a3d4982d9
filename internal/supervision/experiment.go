package supervision

import (
	"context"
	"net/http"
	"time"
)

// Experiment is the state of a chaos experiment on the cluster. The command that runs it reports this state
// every second.
type Experiment struct {
	Title string `json:"title"`
	// Began identifies the experiment. While one experiment runs, reports of another are rejected.
	Began time.Time `json:"began"`
	// Running becomes false when the page shows the outcome. Died is set if the run ended without an
	// outcome.
	Running bool `json:"running"`
	Died    bool `json:"died,omitempty"`
	// Page is the experiment's HTML page. If a report omits it, the previous page is kept.
	Page []byte `json:"page,omitempty"`
	// StoppedBy names who asked the experiment to stop, and Watched is true while someone is viewing the
	// page.
	StoppedBy string `json:"stopped_by,omitempty"`
	Watched   bool   `json:"watched,omitempty"`
}

// ReportExperiment reports the state of an experiment. The response says whether the experiment should stop.
func (c Client) ReportExperiment(ctx context.Context, state Experiment) (Experiment, error) {
	return call[Experiment](ctx, c, http.MethodPut, "/experiment", state)
}

// LatestExperiment returns the experiment that runs, or that ran last.
func (c Client) LatestExperiment(ctx context.Context) (Experiment, error) {
	return call[Experiment](ctx, c, http.MethodGet, "/experiment", nil)
}

// StopExperiment asks the running experiment to stop. The argument by names who asks.
func (c Client) StopExperiment(ctx context.Context, by string) (Experiment, error) {
	return call[Experiment](ctx, c, http.MethodPost, "/experiment/stop", Experiment{StoppedBy: by})
}
