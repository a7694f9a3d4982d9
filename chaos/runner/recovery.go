package runner

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

// Inconclusive marks the error of a measurement as missing evidence. Any other error is a deviation.
func Inconclusive(err error) error { return inconclusiveError{err} }

// measureRecovery returns the time that the experiment's client needs to recover from the latest fault, in milliseconds.
// The upper bound of the probe's tolerance limits the wait.
func (r *execution) measureRecovery(ctx context.Context, probe *Run) (any, error) {
	if len(probe.bounds) != 2 || r.cfg.MeasureRecovery == nil {
		return nil, Inconclusive(errors.New("the probe recovery needs a client, and a tolerance in milliseconds, such as [0, 90000]"))
	}
	milliseconds, err := strconv.ParseFloat(fmt.Sprint(probe.bounds[1]), 64)
	if err != nil {
		return nil, Inconclusive(fmt.Errorf("the tolerance ends at %v, which is not a number", probe.bounds[1]))
	}
	bound, err := experiment.SecondsToDuration(milliseconds / 1000)
	if err != nil {
		return nil, Inconclusive(err)
	}
	took, err := r.cfg.MeasureRecovery(ctx, bound)
	if err != nil {
		return nil, err
	}
	return float64(took / time.Millisecond), nil
}
