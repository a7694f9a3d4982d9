package processes

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/supervision"
)

const (
	// experimentSilenceTimeout is how long an experiment may go without a report before it counts as dead.
	experimentSilenceTimeout = 30 * time.Second
	// viewerTimeout is how long after the last read the page still counts as being viewed. It exceeds the
	// interval at which viewers poll the page.
	viewerTimeout = 5 * time.Second
)

// experiments holds the latest experiment.
type experiments struct {
	mu              sync.Mutex
	last            supervision.Experiment
	updatedAt, read time.Time
	// next is closed when the page is next read. It is nil if nothing waits for that.
	next chan struct{}
}

// currentLocked returns the last experiment; e.mu is held.
func (e *experiments) currentLocked() supervision.Experiment {
	out := e.last
	if out.Running && time.Since(e.updatedAt) >= experimentSilenceTimeout {
		out.Running, out.Died = false, true
	}
	return out
}

// runningTitle returns the title of the running experiment, or "" if there is none.
func (e *experiments) runningTitle() string {
	e.mu.Lock()
	defer e.mu.Unlock()
	if now := e.currentLocked(); now.Running {
		return now.Title
	}
	return ""
}

// recordStatus records a status report from a running experiment, and responds with whether the experiment should
// stop. For the final report, recordStatus waits briefly until any viewer has fetched the page, because the cluster
// may stop when the run ends.
func (e *experiments) recordStatus(ctx context.Context, in supervision.Experiment) (any, error) {
	e.mu.Lock()
	now := e.currentLocked()
	if !now.Began.Equal(in.Began) {
		if now.Running {
			e.mu.Unlock()
			return supervision.Experiment{}, nil
		}
		now = supervision.Experiment{}
	}
	in.StoppedBy = now.StoppedBy
	if in.Page == nil {
		in.Page = now.Page
	}
	e.last, e.updatedAt = in, time.Now()
	var next chan struct{}
	watched := time.Since(e.read) < viewerTimeout
	if watched && !in.Running {
		next = make(chan struct{})
		e.next = next
	}
	e.mu.Unlock()
	if next != nil {
		select {
		case <-next:
		case <-time.After(viewerTimeout):
		case <-ctx.Done():
		}
	}
	return supervision.Experiment{StoppedBy: in.StoppedBy, Watched: watched}, nil
}

// readStatus returns the last experiment for a reader.
func (e *experiments) readStatus() (any, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.read = time.Now()
	if e.next != nil {
		close(e.next)
		e.next = nil
	}
	return e.currentLocked(), nil
}

// requestStop asks the experiment to stop. The command that runs it then rolls back.
func (e *experiments) requestStop(by string) (any, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.currentLocked().Running {
		return nil, errors.New("no experiment runs on this cluster")
	}
	e.last.StoppedBy = by
	return supervision.Experiment{Title: e.last.Title, StoppedBy: by}, nil
}
