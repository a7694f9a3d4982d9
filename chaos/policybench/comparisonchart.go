package policybench

import (
	"github.com/posternhq/postern/internal/display/chart"
	"github.com/posternhq/postern/internal/display/wording"
)

// These are the coordinates of the chart that compares policies.
const (
	comparisonWidth = 920
	// timeAxis and throughputAxis are the left ends of the bars.
	timeAxis       = 240
	throughputAxis = 560
	longestBar     = 220
	barHeight      = 16
	barSpacing     = 20
	rowGap         = 12
	// maxLabelLength is the number of characters that fit left of timeAxis.
	maxLabelLength = 32
)

// drawComparison draws a row for each policy, with the CPU time of each class, and its throughput for each number of cores.
func drawComparison(summaries []*Summary) string {
	rowHeight := max(len(summaries[0].Runs), 2)*barSpacing + rowGap
	bottom := plotTop + len(summaries)*rowHeight - rowGap
	const title = "postern policy bench"
	d := chart.New(comparisonWidth, bottom+20, title)
	d.Text(20, 26, chart.Start, 15, title)
	d.Text(timeAxis, plotTop-16, chart.Start, 12, "CPU ns per decision (less is better)")
	d.Text(throughputAxis, plotTop-16, chart.Start, 12, "million decisions/s (more is better)")

	longestTime := 1.0
	highestRate := 1.0
	for _, a := range summaries {
		for _, class := range a.Classes {
			longestTime = max(longestTime, class.Runs[0].CPU)
		}
		for _, r := range a.Runs {
			highestRate = max(highestRate, r.PerSecond)
		}
	}
	for row, a := range summaries {
		top := float64(plotTop + row*rowHeight)
		d.Text(timeAxis-8, top+12, chart.End, 12, shortenLabel(a.label()))
		for i, class := range a.Classes {
			ns := class.Runs[0].CPU
			style := chart.Series(0)
			if class.Class == Denied {
				style = chart.Series(1)
			}
			drawLabelledBar(d, timeAxis, top+float64(i*barSpacing), ns/longestTime, FormatNumber(ns)+" "+string(class.Class), style)
		}
		for i, r := range a.Runs {
			label := FormatNumber(r.PerSecond/1e6) + " on " + wording.Counted(r.Processors, "processor")
			drawLabelledBar(d, throughputAxis, top+float64(i*barSpacing), r.PerSecond/highestRate, label, chart.Series(2))
		}
	}
	for _, axis := range []float64{timeAxis, throughputAxis} {
		d.Line(axis, plotTop-4, axis, float64(bottom), chart.Ink)
	}
	return d.String()
}

// drawLabelledBar draws a horizontal bar whose length is a share of the longest bar.
func drawLabelledBar(d *chart.Drawing, x, y, share float64, label string, style chart.Style) {
	d.Bar(x, y, share*longestBar, barHeight, style)
	d.Text(x+share*longestBar+5, y+12, chart.Start, 11, label)
}

// shortenLabel removes the beginning of a long label, because paths usually differ at their ends.
func shortenLabel(label string) string {
	characters := []rune(label)
	if len(characters) <= maxLabelLength {
		return label
	}
	return "…" + string(characters[len(characters)-maxLabelLength+1:])
}
