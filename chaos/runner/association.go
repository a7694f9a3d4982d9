package runner

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/posternhq/postern/chaos/measure"
)

// association holds the delays of one association.
type association struct {
	delays map[string]measure.Arrival
	// lastAction is the end of the last action before the association.
	lastAction time.Time
}

// measureAssociation returns the value of an association probe in milliseconds. The probes between two actions describe the same
// association, so that their values can be compared.
func (r *execution) measureAssociation(ctx context.Context, who string, out *Run) (any, error) {
	if r.cfg.Associate == nil {
		return nil, inconclusiveError{errors.New("an association is measured by the load, so --rate must not be 0")}
	}
	a := r.lastAssociation.Load()
	if lastAction := r.journal.senders.lastActionEnd(); a == nil || !a.lastAction.Equal(lastAction) {
		delays, err := r.cfg.Associate(ctx)
		if err != nil {
			return nil, inconclusiveError{err}
		}
		a = &association{delays: delays, lastAction: lastAction}
		r.lastAssociation.Store(a)
	}
	arrival, found := a.delays[who]
	if !found {
		return nil, inconclusiveError{fmt.Errorf("%q did not get the new name in time; unless the change was lost, raise --dns-speed", who)}
	}
	out.Uncertainty = arrival.Uncertainty.Seconds()
	return float64(arrival.Delay.Milliseconds()), nil
}
