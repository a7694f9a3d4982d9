package series

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/posternhq/postern/chaos/estimate"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/evidence"
)

// Summary is the result of a series.
type Summary struct {
	*Series
	// Sentence says whether the runs passed, and at which value they began to fail.
	Sentence string `json:"sentence"`
	// Answer describes the main figure.
	Answer string `json:"answer,omitempty"`
	// Warning summarizes the warnings of the runs, such as a busy machine.
	Warning string `json:"warning,omitempty"`
	// FirstFailure is the first value at which a run has failed, or nil.
	FirstFailure *string `json:"first_failure"`
	// Rows begins with the main figure.
	Rows        []Row           `json:"figures"`
	Differences []Difference    `json:"differences,omitempty"`
	Evidence    evidence.Result `json:"evidence"`
	// Failures lists the failures of the user's program in all runs.
	Failures measure.Failures `json:"failures,omitempty"`

	// baseline is nil unless the runs are compared with earlier ones.
	baseline *Series
	// failedFigure names the figure that has failed the series, or is "".
	failedFigure string
	// namedFigure is the figure that the user has chosen, or "".
	namedFigure string
}

// Row summarizes one figure.
type Row struct {
	Figure
	// Cells has an entry for each value.
	Cells []Cell `json:"by_value"`
}

// Cell summarizes a figure over the runs of one value that have measured it.
type Cell struct {
	Value  string  `json:"value"`
	Runs   int     `json:"runs"`
	Median float64 `json:"median"`
	Min    float64 `json:"min"`
	Max    float64 `json:"max"`
	// LowerBounds counts the runs whose true value is higher, because requests failed or did not recover.
	LowerBounds int `json:"lower_bounds,omitempty"`
}

// Summarize summarizes the runs so far. main names the main figure. If it is empty, Summarize chooses one.
func (s *Series) Summarize(main string) *Summary {
	summary := &Summary{Series: s, Rows: []Row{}}
	for _, run := range s.Runs {
		for _, f := range run.failures {
			summary.Failures.Add(f)
		}
		for _, r := range run.Figures {
			if !slices.ContainsFunc(summary.Rows, func(row Row) bool { return row.Name == r.Name }) {
				summary.Rows = append(summary.Rows, s.rowOf(r.Figure))
			}
		}
	}
	if len(summary.Rows) > 0 {
		main = cmp.Or(main, slices.MaxFunc(summary.Rows, compareInterest).Name)
	}
	summary.judgeRuns()
	if warned := slices.DeleteFunc(slices.Clone(s.Runs), func(run Run) bool { return len(run.Warnings) == 0 }); len(warned) > 0 {
		summary.Warning = fmt.Sprintf("%s had a warning. With %s: %s",
			wording.Counted(len(warned), "run"), s.NameOf(warned[0]), warned[0].Warnings[0])
	}
	if i := slices.IndexFunc(summary.Rows, func(row Row) bool { return row.Name == main }); i >= 0 {
		summary.Rows = slices.Concat(summary.Rows[i:i+1], summary.Rows[:i], summary.Rows[i+1:])
	} else if main != "" {
		measured := summary.Evidence.Require("The runs measure %q", main)
		measured.Miss("No run has measured %q; choose another figure with --figure.", main)
		summary.Sentence += " " + measured.Detail
	}
	summary.Answer = summary.describeMainFigure()
	return summary
}

// IsAnswer reports whether the runs only asked what their faults do, and nothing went wrong. The output then leads with Answer.
func (s *Summary) IsAnswer() bool {
	isQuestion := slices.ContainsFunc(s.Runs, func(run Run) bool { return run.isAnswer })
	return isQuestion && s.Answer != "" && s.Evidence.Status() == evidence.Observed
}

func (s *Series) rowOf(f Figure) Row {
	row := Row{Figure: Figure{Name: f.Name, Unit: f.Unit, IsLatency: f.IsLatency, HasFloor: f.HasFloor, IsAtClient: f.IsAtClient}}
	var resolutions []float64
	for _, value := range s.Values {
		readings := s.readings(value, f.Name)
		cell := Cell{Value: value, Runs: len(readings)}
		var prominences []Prominence
		for _, r := range readings {
			resolutions = append(resolutions, r.Resolution)
			prominences = append(prominences, r.Prominence)
			if r.IsLowerBound {
				cell.LowerBounds++
			}
		}
		if values := valuesOf(readings); len(values) > 0 {
			cell.Median = estimate.Median(values).Center
			cell.Min = slices.Min(values)
			cell.Max = slices.Max(values)
			// One odd run must not change the subject of the series.
			slices.Sort(prominences)
			row.Prominence = max(row.Prominence, prominences[len(prominences)/2])
		}
		row.Cells = append(row.Cells, cell)
	}
	row.Resolution = estimate.Median(resolutions).Center
	return row
}

func valuesOf(readings []Reading) (values []float64) {
	for _, r := range readings {
		values = append(values, r.Value)
	}
	return values
}

// compareInterest orders figures by how closely they concern the user, by their prominence, and by how much they vary.
func compareInterest(a, b Row) int {
	return cmp.Or(
		cmp.Compare(a.closeness(), b.closeness()),
		cmp.Compare(a.Prominence, b.Prominence),
		cmp.Compare(a.variation(), b.variation()),
	)
}

// closeness ranks the probes above the failures of the user's program, and those above the program's other figures.
func (r Row) closeness() int {
	switch {
	case r.Prominence == asked:
		return 3
	case r.isProgramsErrors() && slices.ContainsFunc(r.Cells, func(c Cell) bool { return c.Median > 0 }):
		return 2
	case r.IsAtClient && r.Prominence > detail:
		return 1
	}
	return 0
}

// variation returns the factor between the highest and the lowest median, or between the only median and zero.
func (r Row) variation() float64 {
	var medians []float64
	for _, cell := range r.Cells {
		// A latency that stands for failures says less than the share of errors.
		if cell.Runs > 0 && !cell.isLowerBound() {
			medians = append(medians, cell.Median)
		}
	}
	if len(r.Cells) == 1 || len(medians) == 0 {
		medians = append(medians, 0)
	}
	resolution := max(r.Resolution, 1)
	return (slices.Max(medians) + resolution) / (slices.Min(medians) + resolution)
}

// count returns how many runs of a value have finished, and how many of those have a status.
func (s *Series) count(value string, status evidence.Status) (matching, finished int) {
	for _, run := range s.Runs {
		if run.Value != value {
			continue
		}
		finished++
		if run.Status == status {
			matching++
		}
	}
	return matching, finished
}

// judgeRuns requires that all runs finish and pass.
func (s *Summary) judgeRuns() {
	passes := s.Evidence.Require("Every run finishes and passes").Routine()
	first := func(status evidence.Status) int {
		return slices.IndexFunc(s.Runs, func(run Run) bool { return run.Status == status })
	}
	describe := func(run Run, verb string) string {
		matching, finished := s.count(run.Value, run.Status)
		return fmt.Sprintf("%d of %s %s. With seed %d: %s", matching, wording.Counted(finished, "run"), verb, run.Seed, run.Why)
	}
	switch failed, open := first(evidence.Failed), first(evidence.Missing); {
	case failed >= 0:
		s.FirstFailure = &s.Runs[failed].Value
		s.failedFigure = s.Runs[failed].failedFigure
		s.Sentence = describe(s.Runs[failed], "failed")
		if s.Varied != "" {
			s.Sentence = "The experiment first fails at " + s.Label(*s.FirstFailure) + ", where " + s.Sentence
		}
		passes.Fail("%s", s.Sentence)
	case open >= 0:
		s.Sentence = describe(s.Runs[open], "remained inconclusive")
		if s.Varied != "" {
			s.Sentence = "At " + s.Label(s.Runs[open].Value) + ", " + s.Sentence
		}
		passes.Miss("%s", s.Sentence)
	default:
		s.Sentence = fmt.Sprintf("%d of %s held.", len(s.Runs), wording.Counted(len(s.Runs), "run"))
	}
	if len(s.Runs) < s.Planned() {
		s.Sentence = fmt.Sprintf("The series was interrupted after %d of %d runs. %s", len(s.Runs), s.Planned(), s.Sentence)
		passes.Miss("%s", s.Sentence)
	}
	passes.Observe("")
}
