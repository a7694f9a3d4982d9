package series

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/display/chart"
)

// Chart draws a figure over the values, beside the baseline if there is one. If nothing is varied, it draws the runs from the
// lowest to the highest.
func (s *Summary) Chart(row Row) *chart.Drawing {
	p := chart.Plot{Title: row.Name, X: chart.LinearAxis("percent of the runs", 100)}
	own := chart.Trace{Label: fmt.Sprintf("%d runs, from the lowest to the highest", row.Cells[0].Runs), Style: chart.Series(0)}
	if s.Varied != "" {
		p.X = s.valueAxis()
		own.Label = "median, with the range of the runs"
	}
	p.Traces = []chart.Trace{own}
	cells := [][]Cell{s.cellsToDraw(s.Series, row.Figure)}
	if s.baseline != nil {
		p.Traces = append(p.Traces, chart.Trace{Label: "baseline", Style: chart.Series(1)})
		cells = append(cells, s.cellsToDraw(s.baseline, row.Figure))
	}
	highest := 0.0
	for _, c := range slices.Concat(cells...) {
		highest = max(highest, c.Max)
	}
	scale := 1.0
	caption := map[Unit]string{Milliseconds: "milliseconds", Percent: "percent", PerSecond: "per second", Unknown: "value"}[row.Unit]
	if row.Unit == Milliseconds && highest > 2000 {
		scale = 0.001
		caption = "seconds"
	}
	p.Y = chart.LinearAxis(caption, 1.1*scale*highest)
	for i, line := range cells {
		for j, c := range line {
			x := 100 * float64(j+1) / float64(len(line))
			if s.Varied != "" {
				x = p.X.Ticks[j].At
			}
			addPoint(&p.Traces[i], x, c, scale)
		}
	}
	return p.Draw()
}

// cellsToDraw returns a cell for each value of the summary, from the given runs. If nothing is varied, each run gets a cell.
func (s *Summary) cellsToDraw(runs *Series, f Figure) (cells []Cell) {
	if s.Varied != "" {
		measured := runs.rowOf(f).Cells
		for _, value := range s.Values {
			// A baseline that varies nothing has one cell for all values.
			cells = append(cells, measured[max(slices.Index(runs.Values, value), 0)])
		}
		return cells
	}
	for _, r := range runs.readings("", f.Name) {
		cell := Cell{Runs: 1, Median: r.Value, Min: r.Value, Max: r.Value}
		if r.IsLowerBound {
			cell.LowerBounds = 1
		}
		cells = append(cells, cell)
	}
	slices.SortFunc(cells, func(a, b Cell) int { return cmp.Compare(a.Median, b.Median) })
	return cells
}

func addPoint(trace *chart.Trace, x float64, c Cell, scale float64) {
	point := chart.Point{X: x, Y: scale * c.Median}
	if c.Runs == 0 {
		point.Y = math.NaN()
	}
	trace.Points = append(trace.Points, point)
	trace.Spreads = append(trace.Spreads, chart.Band{From: scale * c.Min, To: scale * c.Max})
	trace.IsLowerBound = append(trace.IsLowerBound, c.isLowerBound())
}

// minTickDistance is the part of an axis that a label needs.
const minTickDistance = 0.045

// valueAxis returns an axis with a tick for each value. The axis is to scale if the values are ascending quantities whose labels
// do not collide.
func (s *Series) valueAxis() chart.Axis {
	var positions []float64
	for _, value := range s.Values {
		positions = append(positions, quantityOf(value))
	}
	last := len(positions) - 1
	isToScale := last > 0
	for i := range last {
		isToScale = isToScale && positions[i+1]-positions[i] > minTickDistance*math.Abs(positions[last]-positions[0])
	}
	axis := chart.Axis{Caption: s.Varied}
	for i, value := range s.Values {
		if !isToScale {
			axis.Caption = s.Varied + " (not to scale)"
			positions[i] = float64(i)
		}
		axis.Ticks = append(axis.Ticks, chart.Tick{At: positions[i], Label: value})
	}
	margin := cmp.Or((positions[last]-positions[0])/30, 1)
	axis.Low = positions[0] - margin
	axis.High = positions[last] + margin
	return axis
}

// quantityOf returns the size of a duration, a percentage or a number, or else NaN.
func quantityOf(value string) float64 {
	if d, err := time.ParseDuration(value); err == nil {
		return d.Seconds()
	}
	if number, err := strconv.ParseFloat(strings.TrimSuffix(value, "%"), 64); err == nil {
		return number
	}
	return math.NaN()
}
