package series

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/verdict"
)

// Threshold is a limit on a figure, such as "own errors during < 1%".
type Threshold struct {
	Figure string
	text   string
	limit  float64
	// isFloor is true for > and >=, and allowsLimit for <= and >=.
	isFloor, allowsLimit bool
	isOwnLatency         bool
	// group says whose requests the figure describes.
	group string
}

// ParseThreshold reads a threshold on one of the figures that an experiment can have.
func ParseThreshold(text string, e *experiment.Experiment) (Threshold, error) {
	at := strings.LastIndexAny(text, "<>")
	if at < 0 {
		return Threshold{}, errors.New("must be a figure, < or >, and a limit, such as 'own errors during < 1%'")
	}
	t := Threshold{Figure: strings.TrimSpace(text[:at]), text: strings.TrimSpace(text), isFloor: text[at] == '>'}
	var limit string
	limit, t.allowsLimit = strings.CutPrefix(text[at+1:], "=")
	figures := figuresOf(e)
	i := slices.IndexFunc(figures, func(f Figure) bool { return f.Name == t.Figure })
	if i < 0 {
		return t, fmt.Errorf("the figure %q must be one of: %s", t.Figure, strings.Join(FigureNames(e), ", "))
	}
	t.group = figures[i].group
	t.isOwnLatency = figures[i].IsLatency && figures[i].group == calls.Own
	var err error
	if t.limit, err = figures[i].Unit.parse(strings.ReplaceAll(limit, " ", "")); err != nil {
		return t, err
	}
	if figures[i].Unit != Unknown && t.limit == 0 && !t.isFloor && !t.allowsLimit {
		return t, errors.New("no figure is below 0; use <= to allow exactly 0")
	}
	return t, nil
}

// NeedNoLoad reports whether a question's thresholds limit only the user's program, while the built-in load would hide whether that
// program has met a fault.
func NeedNoLoad(thresholds []Threshold, e *experiment.Experiment) bool {
	isOfOthers := func(t Threshold) bool { return t.group != calls.Own }
	if e.Client == nil || !e.IsQuestion || len(thresholds) == 0 || slices.ContainsFunc(thresholds, isOfOthers) {
		return false
	}
	// Any other fault may depend on the load for its hits.
	return !slices.ContainsFunc(e.Method, func(a *experiment.Activity) bool {
		return a.Provider.Postern == nil || !a.Provider.Postern.Fault.HitsAnyClient()
	})
}

var limitExamples = map[Unit]string{
	Milliseconds: "a time, such as 500ms or 2s",
	Percent:      "a percentage, such as 1%",
	PerSecond:    "a rate, such as 10/s",
	Unknown:      "a number without a unit",
}

// parse reads a value with the unit, which only 0 may lack.
func (u Unit) parse(text string) (float64, error) {
	wrong := fmt.Errorf("the limit %q must be %s", text, limitExamples[u])
	if u == Milliseconds {
		d, err := time.ParseDuration(text)
		if err != nil || d < 0 {
			return 0, wrong
		}
		return milliseconds(d), nil
	}
	number, hasUnit := strings.CutSuffix(text, string(u))
	value, err := strconv.ParseFloat(number, 64)
	isInRange := u == Unknown || value >= 0 && (u != Percent || value <= 100)
	if err != nil || math.IsNaN(value) || math.IsInf(value, 0) || !isInRange || !hasUnit && value != 0 {
		return 0, wrong
	}
	return value, nil
}

// JudgeOf returns the judge of some thresholds, or nil if there are none. It reads the figures that a series would show.
func JudgeOf(thresholds []Threshold) verdict.ThresholdJudge {
	if len(thresholds) == 0 {
		return nil
	}
	return func(probes []verdict.Probe, summary measure.Summary) (judged []verdict.Threshold) {
		readings := readingsOf(probes, summary)
		for _, t := range thresholds {
			judged = append(judged, t.judge(readings, summary.IsProgramUntimed()))
		}
		return judged
	}
}

func (t Threshold) judge(readings []Reading, isProgramUntimed bool) verdict.Threshold {
	judged := verdict.Threshold{Probe: verdict.Probe{Name: t.text, Figure: t.Figure, Result: verdict.NotChecked}}
	i := slices.IndexFunc(readings, func(r Reading) bool { return r.Name == t.Figure })
	if i < 0 && isProgramUntimed && t.isOwnLatency {
		judged.Observed = calls.UntimedAdvice
		return judged
	}
	if i < 0 {
		judged.Observed = fmt.Sprintf("the run has not measured %q; it had too few such requests, or they missed the fault", t.Figure)
		return judged
	}
	r := readings[i]
	value := r.spread().Highest
	if t.isFloor {
		value = r.spread().Lowest
	}
	judged.Value = &value
	// A median can hide that nearly half of the requests have failed.
	judged.JudgesOwnFailures = r.group == calls.Own && r.Unit != PerSecond && !r.IsLatency
	judged.IsOnlyDuring = r.period == experiment.PeriodDuring
	judged.Observed = "it was " + r.Unit.Format(value)
	if r.isUnfinished {
		judged.Observed = "it was at least " + r.Unit.Format(value)
	}
	// A time of 0 was only too short to observe.
	isUnresolved := r.Unit == Milliseconds && value == 0 && t.limit < r.Resolution
	if isUnresolved {
		judged.Observed = "it was under " + r.Unit.Format(r.Resolution) + ", and the run cannot observe a shorter time"
	}
	order := cmp.Compare(value, t.limit)
	switch isMet := order == 0 && t.allowsLimit || order != 0 && t.isFloor == (order > 0); {
	case isUnresolved, r.isUnfinished && isMet != t.isFloor:
		// The true value may lie on either side of the limit.
	case isMet:
		judged.Result = verdict.Held
	default:
		judged.Result = verdict.Deviated
	}
	return judged
}
