package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/sched"
)

// measureRequests returns a latency or an error rate, rounded up to one decimal. It measures the built-in load and
// the user's requests separately, and returns the worse number, so that neither dilutes the other.
func (r *execution) measureRequests(
	ctx context.Context, p *experiment.Postern, w calls.Window, t *experiment.Tolerance, out *Run,
) (float64, error) {
	if calls.IncludesUserRequests(p.Calls) && r.cfg.WatchTraffic != nil {
		r.waitForActionEffect(ctx)
	}
	began := r.cfg.Sched.Now()
	isAside := p.Period == "" && w.IsFaulty
	if isAside {
		// The measurement of the whole run has already waited for the requests in flight.
		began = time.Time{}
	}
	requests := 0
	valueOf := func(s calls.Stats) float64 {
		if p.Quantile > 0 {
			return math.Ceil(s.Quantile(p.Quantile).Seconds()*1000*10) / 10
		}
		return math.Ceil(s.ErrorRate()*10) / 10
	}
	var all, certain, worst float64
	for _, group := range r.groupsOf(p) {
		s, err := r.waitForCallStats(ctx, group, w, began)
		if err != nil {
			return 0, err
		}
		if p.Quantile > 0 && s.Untimed > 0 {
			if p.Calls == calls.Own {
				return 0, errUntimed
			}
			continue
		}
		requests += s.Calls
		out.isLowerBound = out.isLowerBound || p.Quantile > 0 && !isAside && s.IsUnansweredAt(p.Quantile)
		readings := cmp.Or(s.Readings, &calls.Readings{Certain: s, Worst: s})
		all = max(all, valueOf(s))
		certain = max(certain, valueOf(readings.Certain))
		worst = max(worst, all, certain, valueOf(readings.Worst))
	}
	if !isAside {
		out.Requests = requests
	}
	switch {
	case p.IsFigure && p.Quantile > 0 && requests > 0 && requests < measure.RequestsFor(p.Quantile):
		return 0, inconclusiveError{errors.New(measure.DescribeShortage(p.Quantile, requests))}
	case p.Calls == calls.Own && r.cfg.StartClient != nil:
		// A program whose requests hang sends few of them, and these are all that there is to judge.
		if requests == 0 {
			return 0, inconclusiveError{errors.New("your program reported no request in that time; " +
				"lengthen the fault and the pauses, or give it a shorter timeout")}
		}
	case requests == 0 && p.Calls == calls.Own:
		return 0, inconclusiveError{errNoOwnRequest}
	case requests == 0:
		return 0, inconclusiveError{fmt.Errorf("there was no call to %s; check that name, and that --rate is not 0", p.Calls)}
	case requests < measure.MinRequests && p.Period != "":
		return 0, errTooFewRequests
	}
	if t == nil || t.Kind == "probe" {
		return worst, nil
	}
	// If the result depends on who has sent some of the requests, the run has neither deviated nor passed.
	accepts := func(result float64) bool {
		met, _ := t.Accepts(result, r.settings())
		return met
	}
	for _, result := range []float64{all, certain} {
		if accepts(result) && !accepts(worst) {
			out.worstReading = &worst
			return result, nil
		}
	}
	return all, nil
}

var errUntimed = inconclusiveError{errors.New(calls.UntimedAdvice)}

var errTooFewRequests = inconclusiveError{errors.New("the period had too few requests; lengthen the fault and the pauses, or raise --rate")}

// groupsOf returns the groups of requests that a probe measures.
func (r *execution) groupsOf(p *experiment.Postern) []string {
	if p.Calls != calls.Own && calls.IncludesUserRequests(p.Calls) && r.cfg.WatchTraffic != nil {
		return []string{p.Calls, calls.UserGroupOf(p.Calls)}
	}
	return []string{p.Calls}
}

// actionEffectTime is how long the user's clients get to meet the effect of an action, such as a deployment.
const actionEffectTime = 3 * time.Second

// waitForActionEffect delays a measurement that directly follows one of the user's own actions.
func (r *execution) waitForActionEffect(ctx context.Context) {
	elapsed := r.cfg.Sched.Now().Sub(r.journal.senders.lastActionEnd())
	if elapsed < actionEffectTime && r.cfg.Observer.CallStats(calls.Own, calls.Window{}).Calls > 0 {
		sched.Pause(ctx, r.cfg.Sched, actionEffectTime-elapsed)
	}
}

var errNoOwnRequest = errors.New("none of your requests has reached an edge; name your client after --")

// waitForCallStats returns the statistics of a group once the requests that were in flight at the time began have
// finished, because hanging requests matter most.
func (r *execution) waitForCallStats(ctx context.Context, group string, w calls.Window, began time.Time) (calls.Stats, error) {
	for {
		s := r.cfg.Observer.CallStats(group, w)
		if s.Waiting <= r.cfg.Sched.Now().Sub(began) {
			return s, nil
		}
		sched.Pause(ctx, r.cfg.Sched, 20*time.Millisecond)
		if ctx.Err() != nil {
			return s, context.Cause(ctx)
		}
	}
}
