package policybench

import (
	"fmt"
	"math"
	"strconv"

	"github.com/posternhq/postern/internal/display/chart"
	"github.com/posternhq/postern/internal/display/wording"
)

// These are the coordinates of the two benchmark charts.
const (
	chartWidth = 760
	// classHeight is the height of the row for one class of requests.
	classHeight = 265
	plotTop     = 70
	plotHeight  = 200
	// leftPlot is the latency chart.
	leftPlot = 60
	// rightPlot is the throughput chart.
	rightPlot = 450
	plotWidth = 270
)

// drawChart draws a row for each class of requests, with the latencies of the first run and the throughput of all runs.
func drawChart(a *Summary, latencies []*histogram) string {
	what := wording.Counted(a.Statements, "statement") + ", " + wording.Counted(a.Requests, "request")
	if a.Bound {
		what += ", bound"
	}
	if a.label() != "" {
		what = a.label() + ", " + what
	}
	title := "postern policy bench: " + what
	d := chart.New(chartWidth, 45+classHeight*len(a.Classes), title)
	d.Text(leftPlot, 26, chart.Start, 15, title)
	for i, class := range a.Classes {
		top := float64(plotTop + i*classHeight)
		drawLatencies(d, top, class, latencies[i])
		drawThroughput(d, top, class.Runs)
	}
	return d.String()
}

// drawLatencies draws a histogram of the measured latencies on a logarithmic axis. It leaves out the
// slowest measurements.
func drawLatencies(d *chart.Drawing, top float64, class ClassSummary, h *histogram) {
	bottom := top + plotHeight
	run := class.Runs[0]
	d.Text(leftPlot, top-16, chart.Start, 12,
		fmt.Sprintf("%s: ns per decision (means of %d, %s)", class.Class, run.Batch, wording.Counted(run.Processors, "processor")))
	first, last := -1, 0
	// Cut off a long tail, which would squeeze the rest of the histogram.
	beyond := min(run.P999*1.1, run.P99*4)
	most := uint64(1)
	for i, n := range h.counts {
		if n > 0 && h.at(i) <= beyond {
			if first < 0 {
				first = i
			}
			last = i
			most = max(most, n)
		}
	}
	// The run was stopped before the first batch.
	if first < 0 {
		return
	}
	first, last = max(first-2, 0), last+2
	step := float64(plotWidth) / float64(last-first+1)
	x := func(i float64) float64 { return leftPlot + (i-float64(first))*step }
	for i := first; i <= last && i < len(h.counts); i++ {
		if n := h.counts[i]; n > 0 {
			height := plotHeight * float64(n) / float64(most)
			d.Bar(x(float64(i)), bottom-height, math.Max(step*0.9, 0.5), height, chart.Series(0))
		}
	}
	d.Line(leftPlot, bottom, leftPlot+plotWidth, bottom, chart.Ink)
	position := func(ns float64) float64 { return x((math.Log2(ns) - leastDoubling) * stepsPerDoubling) }
	low, high := h.at(first), h.at(last)
	right := math.Inf(-1)
	for _, tick := range chart.LogTicks(low, high) {
		at := position(tick)
		// Skip a tick whose label would overlap the previous label.
		if at < right {
			continue
		}
		d.Line(at, bottom, at, bottom+4, chart.Ink)
		d.Text(at, bottom+17, chart.Middle, 11, strconv.FormatFloat(tick, 'g', 4, 64))
		right = at + 36
	}
	for i, p := range []struct {
		name string
		ns   float64
	}{{"p50", run.P50}, {"p99", run.P99}} {
		at := position(p.ns)
		d.Line(at, top, at, bottom, chart.Series(1))
		d.Text(at+3, top+9+12*float64(i), chart.Start, 10, p.name+" "+FormatNumber(p.ns))
	}
}

// drawThroughput draws a bar for each number of processors.
func drawThroughput(d *chart.Drawing, top float64, runs []Run) {
	bottom := top + plotHeight
	d.Text(rightPlot, top-16, chart.Start, 12, "million decisions/s by number of processors")
	most := 0.0
	for _, r := range runs {
		most = max(most, r.PerSecond)
	}
	step := plotWidth / float64(len(runs))
	width := math.Min(step*0.7, 60)
	for i, r := range runs {
		at := rightPlot + step*(float64(i)+0.5)
		height := plotHeight * 0.94 * r.PerSecond / most
		d.Bar(at-width/2, bottom-height, width, height, chart.Series(2))
		if step >= 26 || i == len(runs)-1 {
			d.Text(at, bottom-height-4, chart.Middle, 10, FormatNumber(r.PerSecond/1e6))
		}
		if step >= 14 || i == 0 || i == len(runs)-1 {
			d.Text(at, bottom+17, chart.Middle, 11, fmt.Sprint(r.Processors))
		}
	}
	d.Line(rightPlot, bottom, rightPlot+plotWidth, bottom, chart.Ink)
}
