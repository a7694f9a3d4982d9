package staleness

import (
	"fmt"
	"strconv"
	"time"

	"github.com/posternhq/postern/internal/display/chart"
)

// These are the measures of the charts, in pixels.
const (
	chartWidth = 840
	// labelWidth is the room for the names of places, on the left.
	labelWidth = 230
	// noteWidth is the room for the length of each window, on the right.
	noteWidth = 190
	rowHeight = 24
	// panelMargin is the room for a question's heading and time axis.
	panelMargin = 106
)

var (
	oldStyle = chart.Series(1)
	newStyle = chart.Series(2)
)

// Chart draws the windows as an SVG. Each question that changed gets a panel, with one bar for each place.
// The bound is nil if the user gave none.
func (r Result) Chart(bound *time.Duration) string {
	const title = "How long the old answer outlived the commit"
	height := 44
	for _, q := range r.Questions {
		if q.Changed {
			height += panelMargin + rowHeight*len(q.Windows)
		}
	}
	d := chart.New(chartWidth, height, title)
	d.Text(16, 26, chart.Start, 15, title)
	for i, key := range []string{"old answer", "new answer"} {
		x := float64(chartWidth - 230 + 110*i)
		d.Bar(x, 15, 14, 14, []chart.Style{oldStyle, newStyle}[i])
		d.Text(x+20, 26, chart.Start, 12, key)
	}
	top := 44.0
	for _, q := range r.Questions {
		if q.Changed {
			q.draw(d, top, bound)
			top += float64(panelMargin + rowHeight*len(q.Windows))
		}
	}
	return d.String()
}

// draw draws the panel of a question, with its upper edge at top.
func (q Question) draw(d *chart.Drawing, top float64, bound *time.Duration) {
	longest := max(q.Resolution, Duration(time.Millisecond))
	for _, w := range q.Windows {
		longest = max(longest, w.Old, w.NewAfter)
	}
	high := time.Duration(longest) * 11 / 10
	const width = chartWidth - labelWidth - noteWidth
	x := func(t Duration) float64 { return labelWidth + width*float64(t)/float64(high) }
	d.Text(16, top+16, chart.Start, 13, q.Text)
	d.Text(16, top+34, chart.Start, 11, q.Cause())
	first := top + 46
	bottom := first + float64(rowHeight*len(q.Windows))
	unitName := timeAxis(d, high, first, bottom, x)
	caption := unitName + " after the commit"
	if q.DNS && q.DNSSpeed != 1 {
		caption += ", on the DNS clock"
	}
	d.Text(labelWidth+width/2, bottom+36, chart.Middle, 12, caption)
	for i, w := range q.Windows {
		y := first + float64(rowHeight*i)
		d.Text(labelWidth-8, y+16, chart.End, 12, w.Place)
		if w.Old > 0 {
			d.Bar(labelWidth, y+4, x(w.Old)-labelWidth, rowHeight-8, oldStyle)
		}
		note := fmt.Sprintf("%v, %d old answers", w.Old, w.OldAnswers)
		switch w.State {
		case Changed:
			d.Bar(x(w.NewAfter), y+4, labelWidth+width-x(w.NewAfter), rowHeight-8, newStyle)
		case Unchanged, NeverResponded:
			note = string(w.State)
		default:
			note = fmt.Sprintf("%s after %v", w.State, w.Old)
		}
		d.Text(labelWidth+width+8, y+16, chart.Start, 12, note)
	}
	if bound != nil && *bound <= high {
		at := x(Duration(*bound))
		d.Line(at, first-2, at, bottom, chart.Ink+" "+chart.Dashed)
		d.Text(at, first-5, chart.Middle, 11, "--max")
	}
}

// Cause describes the commit from which a question's times are counted.
func (q Question) Cause() string {
	return fmt.Sprintf("committed by %s as version %d; sampled every %v", q.Operation, q.Version, q.Resolution)
}

// timeAxis draws a horizontal axis from 0 to high at the height bottom, with grid lines up to top. It returns
// the name of the labels' unit.
func timeAxis(d *chart.Drawing, high time.Duration, top, bottom float64, x func(Duration) float64) string {
	ticks, unit, name := chart.TimeTicks(high)
	for _, t := range ticks {
		at := x(Duration(t))
		d.Line(at, top, at, bottom, chart.Grid)
		d.Text(at, bottom+17, chart.Middle, 11, strconv.FormatFloat(float64(t)/float64(unit), 'g', 4, 64))
	}
	d.Line(x(0), bottom, x(Duration(high)), bottom, chart.Ink)
	return name
}
