package series

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/posternhq/postern/chaos/estimate"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
)

// Change says how a figure differs from the baseline.
type Change string

// These are the possible changes.
const (
	Worse  Change = "worse"
	Better Change = "better"
	// Higher and Lower describe a figure that has no better direction.
	Higher Change = "higher"
	Lower  Change = "lower"
	// Same means that the whole interval is within the figure's resolution.
	Same       Change = "same"
	CannotTell Change = "cannot tell"
)

// Difference compares one figure of one value with the baseline.
type Difference struct {
	Figure
	Value    string  `json:"value"`
	Baseline float64 `json:"baseline_median"`
	Median   float64 `json:"median"`
	// Interval is nil if the runs are too few.
	Interval *estimate.Interval `json:"difference"`
	Change   Change             `json:"change"`
	// Limit is the largest increase that the gate allows, or nil.
	Limit *float64 `json:"limit,omitempty"`
	// isOpen is true if most new values are only lower bounds, and wasOpen if most values of the baseline are.
	isOpen, wasOpen bool
	// isExcused is true if a figure other than the main one exceeds the user's percentage, so that only its resolution lets it pass.
	isExcused bool
}

// CheckBaseline returns an error if the series cannot be compared with a baseline.
func (s *Series) CheckBaseline(baseline *Series) error {
	switch {
	case baseline.IsSimulated != s.IsSimulated:
		return errors.New("simulated and real runs cannot be compared; use --sim for both or for neither")
	case baseline.Varied == "":
		return nil
	case baseline.Varied != s.Varied:
		return fmt.Errorf("the baseline varies %s, so add --vary %[1]s=…", baseline.Varied)
	}
	for _, value := range s.Values {
		if !slices.Contains(baseline.Values, value) {
			return fmt.Errorf("the baseline has no runs with %s", s.Label(value))
		}
	}
	return nil
}

// HasFigure reports whether any run has measured a figure.
func (s *Series) HasFigure(name string) bool {
	return slices.ContainsFunc(s.Values, func(value string) bool { return len(s.readings(value, name)) > 0 })
}

// SummarizeAgainst is like Summarize, and adds the differences from a baseline unless that is nil. The baseline then chooses the
// main figure, so that a gate judges the same figure every time.
func (s *Series) SummarizeAgainst(baseline *Series, main string, maxWorse *float64) *Summary {
	named := main
	if baseline != nil {
		if rows := baseline.Summarize("").Rows; main == "" && len(rows) > 0 {
			main = rows[0].Name
		}
	}
	summary := s.Summarize(main)
	summary.namedFigure = named
	if baseline == nil {
		return summary
	}
	summary.baseline = baseline
	summary.compare(baseline, named, maxWorse)
	if baseline.Title != s.Title {
		summary.Sentence += fmt.Sprintf(" The baseline is another experiment, %q.", baseline.Title)
	}
	return summary
}

// compare adds the differences from a baseline. If the baseline varies nothing, every value is compared with all its runs.
//
// If maxWorse is not nil, a figure may grow by that percentage, or by its resolution if that is more. The main figure and the
// probes must be shown to stay within the limit. The other figures are many and often noisy, so they count only if they are
// shown to exceed the limit. A figure without a better direction fails the gate only if the user has named it.
func (s *Summary) compare(baseline *Series, named string, maxWorse *float64) {
	var gate *evidence.Requirement
	if maxWorse != nil {
		gate = s.Evidence.Require("No figure is more than %g%% worse than in the baseline", *maxWorse)
	}
	for i, row := range s.Rows {
		for _, value := range s.Values {
			baselineValue := value
			if baseline.Varied == "" {
				baselineValue = ""
			}
			before, after := baseline.readings(baselineValue, row.Name), s.readings(value, row.Name)
			isRequired := i == 0 || row.Prominence == asked || row.isProgramsErrors()
			if len(before) == 0 || len(after) == 0 {
				if gate != nil && isRequired {
					gate.Miss("Cannot tell: %s is missing in the baseline or in the new runs.", s.subject(row.Name, value))
				}
				continue
			}
			hasFailures := slices.ContainsFunc(slices.Concat(before, after), func(r Reading) bool { return r.IsLatency && r.IsLowerBound })
			if hasFailures && !isRequired {
				// A failed request has no latency, and the figures of the errors cover it.
				continue
			}
			d := worseDifferenceOf(row.Figure, value, before, after, maxWorse)
			if gate != nil && (isRequired || row.isHigherWorse()) {
				d.Limit = new(d.limitAt(*maxWorse))
				d.isExcused = i > 0 && d.Interval != nil && d.Interval.Low > math.Abs(d.Baseline)**maxWorse/100
				s.checkLimit(gate, d, *maxWorse, isRequired, row.Name == named)
				if gate.Status == evidence.Failed {
					s.failedFigure = cmp.Or(s.failedFigure, row.Name)
				}
			}
			s.Differences = append(s.Differences, d)
		}
	}
	if gate != nil {
		s.requireProbesOf(baseline, gate)
		s.addGate(gate)
	} else if len(s.Differences) > 0 {
		worse := max(slices.IndexFunc(s.Differences, func(d Difference) bool { return d.Change == Worse }), 0)
		s.Sentence += " " + s.describe(s.Differences[worse])
	}
}

// addGate completes the sentence, which must begin with the reason for the exit code.
func (s *Summary) addGate(gate *evidence.Requirement) {
	haveRunsPassed := !slices.ContainsFunc(s.Runs, func(run Run) bool { return run.Status != evidence.Observed })
	if gate.Status == evidence.Failed && s.FirstFailure == nil || gate.Status == evidence.Missing && haveRunsPassed {
		s.Sentence = gate.Detail + " Apart from that comparison: " + s.Sentence
	} else {
		s.Sentence += " " + gate.Detail
	}
	// Detail describes one figure, but a larger limit of another figure can also be the reason for a pass.
	var excused []string
	for _, d := range s.Differences {
		if d.isExcused {
			excused = append(excused, fmt.Sprintf("+%s for %s", d.Unit.Format(*d.Limit), s.subject(d.Name, d.Value)))
		}
	}
	if len(excused) > 0 && gate.Status == evidence.Observed {
		s.Sentence += " To allow for chance, the limit is " + wording.List(excused) + "."
	}
}

// requireProbesOf keeps the gate from passing because a probe has stopped returning a number.
func (s *Summary) requireProbesOf(baseline *Series, gate *evidence.Requirement) {
	for _, old := range baseline.Summarize("").Rows {
		if old.Prominence == asked && !slices.ContainsFunc(s.Rows, func(row Row) bool { return row.Name == old.Name }) {
			gate.Miss("Cannot tell: %q is missing in the new runs.", old.Name)
		}
	}
}

// worseDifferenceOf compares the highest readings of the runs. If a fall may be worse, it compares the lowest readings too, and
// returns the difference that is further from passing. maxWorse may be nil.
func worseDifferenceOf(f Figure, value string, before, after []Reading, maxWorse *float64) Difference {
	highest := func(s measure.Spread) float64 { return s.Highest }
	high := differenceOf(f, value, withValues(before, highest), withValues(after, highest))
	if !mostMayFall(before) && !mostMayFall(after) {
		return high
	}
	f.HasFloor = f.Unit == Unknown
	lowest := func(s measure.Spread) float64 { return s.Lowest }
	low := differenceOf(f, value, withValues(before, lowest), withValues(after, lowest))
	percent := *cmp.Or(maxWorse, new(0.0))
	if high.isHigherWorse() && low.Median >= low.Baseline-low.limitAt(percent) {
		return high
	}
	severity := func(d Difference) int {
		d.Limit = new(d.limitAt(percent))
		return slices.Index([]evidence.Status{evidence.Observed, evidence.Missing, evidence.Failed}, d.statusOfLimit())
	}
	isLarger := !high.isHigherWorse() && math.Abs(low.Median-low.Baseline) > math.Abs(high.Median-high.Baseline)
	if severity(low) > severity(high) || severity(low) == severity(high) && isLarger {
		return low
	}
	return high
}

// mostMayFall reports whether a fall may be worse in most runs. Noise alone can make a single run dip.
func mostMayFall(readings []Reading) bool {
	return 2*len(slices.DeleteFunc(slices.Clone(readings), Reading.mayFallBeWorse)) < len(readings)
}

func mostAreLowerBounds(readings []Reading) bool {
	exact := slices.DeleteFunc(slices.Clone(readings), func(r Reading) bool { return r.IsLowerBound })
	return 2*len(exact) < len(readings)
}

func withValues(readings []Reading, choose func(measure.Spread) float64) []Reading {
	readings = slices.Clone(readings)
	for i, r := range readings {
		readings[i].Value = choose(r.spread())
	}
	return readings
}

func (d Difference) limitAt(percent float64) float64 {
	return max(math.Abs(d.Baseline)*percent/100, d.Resolution)
}

func differenceOf(f Figure, value string, before, after []Reading) Difference {
	if f.Unit == Percent && slices.Max(valuesOf(before)) == 0 {
		// Chance moves the ends of an outage, but does not create one.
		f.Resolution = 0
	}
	d := Difference{
		Figure:   f,
		Value:    value,
		Baseline: estimate.Median(valuesOf(before)).Center,
		Median:   estimate.Median(valuesOf(after)).Center,
		Change:   CannotTell,
		isOpen:   mostAreLowerBounds(after),
		wasOpen:  mostAreLowerBounds(before),
	}
	if min(len(before), len(after)) < estimate.MinRunsToCompare {
		return d
	}
	i := estimate.Difference(valuesOf(before), valuesOf(after))
	i.Low = estimate.Difference(f.upperBounds(before), valuesOf(after)).Low
	i.High = estimate.Difference(valuesOf(before), f.upperBounds(after)).High
	d.Interval = &i
	rise, fall := Higher, Lower
	if f.isHigherWorse() {
		rise, fall = Worse, Better
	}
	switch {
	case i.Low > 0 && i.Center > f.Resolution:
		d.Change = rise
	case d.isOpen:
	case i.High < 0 && i.Center < -f.Resolution:
		d.Change = fall
	case i.Low >= -f.Resolution && i.High <= f.Resolution:
		d.Change = Same
	}
	return d
}

// upperBounds returns the values of readings, with the resolution in place of each time that was too short to observe.
func (f Figure) upperBounds(readings []Reading) []float64 {
	values := valuesOf(readings)
	for i, value := range values {
		if value == 0 && f.Unit == Milliseconds {
			values[i] = f.Resolution
		}
	}
	return values
}

// statusOfLimit compares the interval with the limit, which applies in both directions if neither is better.
func (d Difference) statusOfLimit() evidence.Status {
	if d.Interval == nil {
		return evidence.Missing
	}
	size := *d.Interval
	if !d.isHigherWorse() {
		size = estimate.Interval{Low: max(size.Low, -size.High), Center: math.Abs(size.Center), High: max(size.High, -size.Low)}
	}
	return size.AtMost(*d.Limit)
}

func (s *Summary) checkLimit(gate *evidence.Requirement, d Difference, percent float64, isRequired, isNamed bool) {
	status := d.statusOfLimit()
	limit := "±" + d.Unit.Format(*d.Limit)
	if d.isHigherWorse() {
		limit = "+" + d.Unit.Format(*d.Limit)
	}
	if *d.Limit > math.Abs(d.Baseline)*percent/100 {
		limit += fmt.Sprintf(" instead of %g%%, because the runs cannot tell a smaller change from chance", percent)
	}
	found := fmt.Sprintf("%s changed by %s, and the limit is %s", s.subject(d.Name, d.Value), d.describeInterval(), limit)
	switch {
	case status == evidence.Failed && d.isHigherWorse():
		gate.Fail("Worse than the baseline: %s.", found)
	case status == evidence.Failed && isNamed:
		gate.Fail("Different from the baseline: %s.", found)
	case status == evidence.Failed:
		gate.Miss("Cannot tell which direction is worse: %s. If lower is better, give the probe a range from 0 "+
			"to well above its values; to fail on either change, name it with --figure.", found)
	case !isRequired:
	case d.Interval == nil:
		gate.Miss("%s", s.describe(d))
	case d.isOpen:
		gate.Miss("Cannot tell: %s is only a lower bound; choose another figure with --figure.", s.subject(d.Name, d.Value))
	case status == evidence.Missing:
		gate.Miss("Cannot tell: %s; raise --repeat on both sides.", found)
	default:
		gate.Observe("Within the limit: %s.", found)
	}
}

func (s *Summary) subject(figure, value string) string {
	if s.Varied == "" {
		return fmt.Sprintf("%q", figure)
	}
	return fmt.Sprintf("%q at %s", figure, s.Label(value))
}

// describe returns a sentence about a difference.
func (s *Summary) describe(d Difference) string {
	if d.Interval == nil {
		return fmt.Sprintf("Cannot tell: a comparison of %s needs %d runs on each side; raise --repeat.",
			s.subject(d.Name, d.Value), estimate.MinRunsToCompare)
	}
	verdicts := map[Change]string{
		Worse:      "Worse than the baseline",
		Better:     "Better than the baseline",
		Higher:     "Higher than the baseline",
		Lower:      "Lower than the baseline",
		Same:       "The same as the baseline",
		CannotTell: "Cannot tell",
	}
	return fmt.Sprintf("%s: %s changed by %s.", verdicts[d.Change], s.subject(d.Name, d.Value), d.describeInterval())
}

func (d Difference) describeInterval() string {
	if d.Interval == nil {
		return "too few runs"
	}
	signed := func(value float64) string {
		if value > 0 {
			return "+" + d.Unit.Format(value)
		}
		return d.Unit.Format(value)
	}
	return fmt.Sprintf("%s (%s to %s)", signed(d.Interval.Center), signed(d.Interval.Low), signed(d.Interval.High))
}
