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

// Chart draws a figure over the values. If nothing is varied, it draws the runs from the lowest to the highest.
func (s *Summary) Chart(row Row) *chart.Drawing {
	highest := slices.MaxFunc(row.Cells, func(a, b Cell) int { return cmp.Compare(a.Max, b.Max) }).Max
	scale := 1.0
	caption := map[Unit]string{Milliseconds: "milliseconds", Percent: "percent", PerSecond: "per second", Unknown: "value"}[row.Unit]
	if row.Unit == Milliseconds && highest > 2000 {
		scale = 0.001
		caption = "seconds"
	}
	p := chart.Plot{Title: row.Name, Y: chart.LinearAxis(caption, 1.1*scale*highest)}
	trace := chart.Trace{Label: "median, with the range of the runs", Style: chart.Series(0)}
	add := func(x float64, c Cell) {
		point := chart.Point{X: x, Y: scale * c.Median}
		if c.Runs == 0 {
			point.Y = math.NaN()
		}
		trace.Points = append(trace.Points, point)
		trace.Spreads = append(trace.Spreads, chart.Band{From: scale * c.Min, To: scale * c.Max})
		trace.IsLowerBound = append(trace.IsLowerBound, c.isLowerBound())
	}
	if s.Varied == "" {
		readings := s.readings("", row.Name)
		slices.SortFunc(readings, func(a, b Reading) int { return cmp.Compare(a.Value, b.Value) })
		p.X = chart.LinearAxis("percent of the runs", 100)
		trace.Label = fmt.Sprintf("%d runs, from the lowest to the highest", len(readings))
		for i, r := range readings {
			cell := Cell{Runs: 1, Median: r.Value, Min: r.Value, Max: r.Value}
			if r.IsLowerBound {
				cell.LowerBounds = 1
			}
			add(100*float64(i+1)/float64(len(readings)), cell)
		}
	} else {
		p.X = s.valueAxis()
		for i, cell := range row.Cells {
			add(p.X.Ticks[i].At, cell)
		}
	}
	p.Traces = []chart.Trace{trace}
	return p.Draw()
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
