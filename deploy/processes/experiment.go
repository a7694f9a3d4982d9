package processes

import (
	"context"
	"errors"
	"sync"
	"time"
)

// Experiment is one that runs on the cluster, as its run tells of it every second.
type Experiment struct {
	Title string `json:"title"`
	// Began tells experiments apart. While one runs, the page of another is not taken.
	Began time.Time `json:"began"`
	// Running is false once the page has the outcome, and Died is set if there will be none.
	Running bool `json:"running"`
	Died    bool `json:"died,omitempty"`
	// Page is HTML. If a run sends none, its last one stays.
	Page []byte `json:"page,omitempty"`
	// StoppedBy says who wants it to end, and Watched whether somebody reads the page.
	StoppedBy string `json:"stopped_by,omitempty"`
	Watched   bool   `json:"watched,omitempty"`
}

const (
	// silentFor is after which time an experiment without news has died.
	silentFor = 30 * time.Second
	// readEvery is longer than readers of the page rest.
	readEvery = 5 * time.Second
)

// experiments has the last experiment.
type experiments struct {
	mu              sync.Mutex
	last            Experiment
	updatedAt, read time.Time
	next            chan struct{} // closed by the next reader; nil if nobody waits for one
}

// current returns the last experiment; e.mu is held.
func (e *experiments) current() Experiment {
	out := e.last
	if out.Running && time.Since(e.updatedAt) >= silentFor {
		out.Running, out.Died = false, true
	}
	return out
}

// running returns the title of the experiment that runs, "" if there is none.
func (e *experiments) running() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now := e.current(); now.Running {
		return now.Title
	}
	return ""
}

// tell takes news of an experiment, and answers whether it is to end. If somebody watches it, the
// outcome waits a moment to be read: the cluster may end with the run.
func (e *experiments) tell(ctx context.Context, in Experiment) (any, error) {
	e.mu.Lock()
	now := e.current()
	if !now.Began.Equal(in.Began) {
		if now.Running {
			e.mu.Unlock()
			return Experiment{}, nil
		}
		now = Experiment{}
	}
	in.StoppedBy = now.StoppedBy
	if in.Page == nil {
		in.Page = now.Page
	}
	e.last, e.updatedAt = in, time.Now()
	var next chan struct{}
	watched := time.Since(e.read) < readEvery
	if watched && !in.Running {
		next = make(chan struct{})
		e.next = next
	}
	e.mu.Unlock()
	if next != nil {
		select {
		case <-next:
		case <-time.After(readEvery):
		case <-ctx.Done():
		}
	}
	return Experiment{StoppedBy: in.StoppedBy, Watched: watched}, nil
}

// show returns the last experiment for a reader.
func (e *experiments) show() (any, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.read = time.Now()
	if e.next != nil {
		close(e.next)
		e.next = nil
	}
	return e.current(), nil
}

// stop asks the experiment to end. Its run rolls back.
func (e *experiments) stop(by string) (any, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.current().Running {
		return nil, errors.New("no experiment runs on this cluster")
	}
	e.last.StoppedBy = by
	return Experiment{Title: e.last.Title, StoppedBy: by}, nil
}
