package runner

import (
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

// Sender is a run of a program or an HTTP request in the foreground, which may have sent requests to an edge.
type Sender struct {
	From, To time.Time
	// OutsideAction is true for an action that runs a program outside any VPC, such as a deployment.
	OutsideAction bool
}

// senderLog collects the senders of a run. It is safe for concurrent use.
type senderLog struct {
	mu  sync.Mutex
	all []Sender
	// actionEnd is the time at which the latest action among the senders ended.
	actionEnd time.Time
}

// add records a run of an activity, if the activity is a Sender.
func (l *senderLog) add(phase Phase, a *experiment.Activity, from, to time.Time) {
	if a.Dry || a.Provider.Postern != nil || a.Background && phase == PhaseMethod {
		return
	}
	process := a.Provider.Process
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = append(l.all, Sender{From: from, To: to, OutsideAction: a.Action && process != nil && process.VPC == nil})
	if a.Action {
		l.actionEnd = to
	}
}

func (l *senderLog) lastActionEnd() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.actionEnd
}

// Senders returns the senders so far, sorted by their start. They include the probes that the journal does not list:
// safeguards, the probes of tolerances, and the checks that wait for programs to become ready.
func (j *Journal) Senders() []Sender {
	if j.senders == nil {
		return nil
	}
	j.senders.mu.Lock()
	defer j.senders.mu.Unlock()
	return slices.SortedFunc(slices.Values(j.senders.all), func(a, b Sender) int { return a.From.Compare(b.From) })
}
