package series

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/posternhq/postern/internal/evidence"
)

// ShownRows returns the figures for people, without those that no run could tell from zero.
func (s *Summary) ShownRows() (rows []Row) {
	for i, row := range s.Rows {
		isNoticeable := slices.ContainsFunc(row.Cells, func(c Cell) bool {
			return c.Max > row.Resolution || c.Max > 0 && row.Unit == Percent
		})
		if i == 0 || row.Prominence == asked || row.isProgramsErrors() || row.Name == writesStopped || isNoticeable {
			rows = append(rows, row)
		}
	}
	return rows
}

// ChartedRows is like ShownRows, but begins with the figure that has failed the series, if there is one.
func (s *Summary) ChartedRows() []Row {
	hasFailed := func(row Row) bool { return row.Name == s.failedFigure }
	if i := slices.IndexFunc(s.Rows, hasFailed); i >= 0 {
		return slices.Concat(s.Rows[i:i+1], slices.DeleteFunc(s.ShownRows(), hasFailed))
	}
	return s.ShownRows()
}

// Table formats the figures for the terminal and the report, with a heading and a column for each value.
func (s *Summary) Table() [][]string {
	heading := []string{"median (min to max)"}
	held := []string{"runs that held"}
	for _, value := range s.Values {
		heading = append(heading, s.Label(value))
		passed, finished := s.count(value, evidence.Observed)
		held = append(held, fmt.Sprintf("%d of %d", passed, finished))
	}
	table := [][]string{heading, held}
	for _, row := range s.ShownRows() {
		line := []string{row.Name}
		for _, cell := range row.Cells {
			line = append(line, row.Describe(cell))
		}
		table = append(table, line)
	}
	return table
}

// Describe formats the median and the range of a cell.
func (r Row) Describe(c Cell) string {
	low, high := r.describeValue(c, c.Min, c.LowerBounds == c.Runs), r.describeValue(c, c.Max, c.LowerBounds > 0)
	switch {
	case c.Runs == 0:
		return "too few"
	case low == high:
		return low
	}
	return fmt.Sprintf("%s (%s to %s)", r.describeMedian(c), low, high)
}

func (c Cell) isLowerBound() bool { return c.Runs > 0 && 2*c.LowerBounds >= c.Runs }

func (r Row) describeMedian(c Cell) string { return r.describeValue(c, c.Median, c.isLowerBound()) }

func (r Row) describeValue(c Cell, value float64, isLowerBound bool) string {
	switch {
	case isLowerBound && r.IsLatency:
		return "failed"
	case isLowerBound:
		return ">" + r.Unit.Format(value)
	case c.Min == 0 && value < r.Resolution && r.Unit == Milliseconds:
		return r.format(0)
	}
	return r.Unit.Format(value)
}

// format formats a value of the figure. A time of zero was too short to observe.
func (f Figure) format(value float64) string {
	if value == 0 && f.Unit == Milliseconds {
		return "<" + f.Unit.Format(f.Resolution)
	}
	return f.Unit.Format(value)
}

// DifferenceTable formats the differences of the shown figures and of those that have changed. It is nil without a baseline.
func (s *Summary) DifferenceTable() [][]string {
	if len(s.Differences) == 0 {
		return nil
	}
	shown := s.ShownRows()
	table := [][]string{{"figure", "baseline", "now", "difference (95% interval)", "change"}}
	for _, d := range s.Differences {
		if d.Change != Better && d.Change != Lower && !slices.ContainsFunc(shown, func(row Row) bool { return row.Name == d.Name }) {
			continue
		}
		name := d.Name
		if s.Varied != "" {
			name += ", " + s.Label(d.Value)
		}
		change := string(d.Change)
		if d.Change == Same {
			change += ", within " + d.Unit.Format(d.Resolution)
		}
		now := d.format(d.Median)
		if d.isOpen {
			now = ">" + now
		}
		before := d.format(d.Baseline)
		if d.wasOpen {
			before = ">" + before
		}
		table = append(table, []string{name, before, now, d.describeInterval(), change})
	}
	return table
}

// describeMainFigure says in a sentence what the series has measured.
func (s *Summary) describeMainFigure() string {
	if len(s.Rows) == 0 {
		return ""
	}
	row := s.Rows[0]
	if s.Varied == "" {
		return fmt.Sprintf("The median of %q was %s.", row.Name, row.Describe(row.Cells[0]))
	}
	cells := slices.DeleteFunc(slices.Clone(row.Cells), func(c Cell) bool { return c.Runs == 0 })
	at := func(c Cell) string { return row.describeMedian(c) + " at " + s.Label(c.Value) }
	slices.SortStableFunc(cells, func(a, b Cell) int { return cmp.Compare(a.Median, b.Median) })
	return fmt.Sprintf("The median of %q ranged from %s to %s.", row.Name, at(cells[0]), at(cells[len(cells)-1]))
}
