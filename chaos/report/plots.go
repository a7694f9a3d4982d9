package report

import (
	"cmp"
	"fmt"
	"html/template"
	"math"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/display/chart"
)

// The plots divide a run into at most maxIntervals intervals, each with about requestsPerInterval requests or more.
const (
	maxIntervals        = 120
	requestsPerInterval = 5
)

// interval holds the requests of one part of the time axis.
type interval struct {
	// at is the middle of the interval, and length its length, in seconds.
	at, length float64
	// errors and successes count the requests that ended in the interval.
	errors, successes int
	// sent and latencies describe the requests that began in the interval.
	sent      int
	latencies calls.Durations
}

// intervalsOf divides the time from the first request to the last response. The length of the intervals is a round number, so that a
// steady rate draws a straight line.
func intervalsOf(samples []calls.Sample) []interval {
	first, last := samples[0].Sent, samples[len(samples)-1].Sent
	for _, s := range samples {
		last = max(last, s.Ended)
	}
	length := (250 * time.Millisecond).Microseconds()
	for (last-first)/length > int64(min(maxIntervals, max(len(samples)/requestsPerInterval, 1))) {
		length *= 2
	}
	// The boundaries lie between two requests, and the last interval also takes the remainder.
	margin := (last - first) / int64(len(samples)) / 2
	first -= margin
	last += margin
	intervals := make([]interval, max((last-first)/length, 1))
	for i := range intervals {
		from := first + int64(i)*length
		to := from + length
		if i == len(intervals)-1 {
			to = max(to, last)
		}
		intervals[i] = interval{at: seconds((from + to) / 2), length: seconds(to - from)}
	}
	at := func(us int64) *interval { return &intervals[min(int((us-first)/length), len(intervals)-1)] }
	for _, s := range samples {
		at(s.Sent).sent++
		if s.IsError() {
			at(s.Ended).errors++
		} else {
			at(s.Ended).successes++
			at(s.Sent).latencies.Add(s.Latency())
		}
	}
	return intervals
}

func seconds(us int64) float64 { return float64(us) / 1e6 }

// requestPlots draws the rate and the latency of a group of requests. latencyLimit may be nil.
func (c *historySummary) requestPlots(group string, latencyLimit *float64) []template.HTML {
	samples := c.requests.SamplesOf(group)
	if len(samples) == 0 || group == calls.Own && c.lacksUserRequests {
		return nil
	}
	label := "requests to " + group
	for _, service := range measure.Services {
		if service.Group == group {
			label = service.Label
		}
	}
	intervals := intervalsOf(samples)
	rate := embedded(c.ratePlot(label, intervals).Draw())
	if c.requests.StatsOf(group).Untimed > 0 {
		return []template.HTML{rate}
	}
	latency := embedded(c.latencyPlot(label, intervals, latencyLimit).Draw())
	if latencyLimit != nil {
		return []template.HTML{latency, rate}
	}
	return []template.HTML{rate, latency}
}

// embedded returns a drawing for a page. Package chart has escaped its texts.
func embedded(d *chart.Drawing) template.HTML { return template.HTML(d.Unstyled()) }

// timePlot returns a plot without curves, whose axis covers the run and whose bands are the faults.
func (c *historySummary) timePlot(title string) chart.Plot {
	ticks, unit, name := chart.TimeTicks(time.Duration(c.length) * time.Microsecond)
	p := chart.Plot{Title: title, X: chart.Axis{Caption: name + " since the start; faults are shaded", High: seconds(c.length)}}
	for _, t := range ticks {
		p.X.Ticks = append(p.X.Ticks, chart.Tick{At: t.Seconds(), Label: fmt.Sprintf("%.4g", float64(t)/float64(unit))})
	}
	if len(c.faults) <= maxBars {
		for _, f := range c.faults {
			p.Bands = append(p.Bands, chart.Band{From: seconds(f.from), To: seconds(f.to)})
		}
	}
	return p
}

func (c *historySummary) ratePlot(label string, intervals []interval) chart.Plot {
	succeeded := chart.Trace{Label: "succeeded", Style: chart.Series(2)}
	failed := chart.Trace{Label: "failed", Style: chart.Series(1)}
	// Requests that have hung end in one burst, which would flatten the rest of the curve.
	var ceiling, highest float64
	for _, in := range intervals {
		ceiling = max(ceiling, 2*float64(in.sent)/in.length)
	}
	for _, in := range intervals {
		add := func(t *chart.Trace, count int) {
			rate := float64(count) / in.length
			t.Points = append(t.Points, chart.Point{X: in.at, Y: min(rate, ceiling)})
			t.IsLowerBound = append(t.IsLowerBound, rate > ceiling)
			highest = max(highest, min(rate, ceiling))
		}
		add(&succeeded, in.successes)
		add(&failed, in.errors)
	}
	p := c.timePlot("Rate of " + label)
	p.Y = chart.LinearAxis("finished per second", 1.1*highest)
	p.Traces = []chart.Trace{succeeded, failed}
	return p
}

func (c *historySummary) latencyPlot(label string, intervals []interval, limit *float64) chart.Plot {
	slowest := chart.Trace{Label: "slowest", Style: chart.Series(4)}
	median := chart.Trace{Label: "median", Style: chart.Series(0)}
	var lowest, highest float64
	p := c.timePlot("Latency of " + label + " that succeeded")
	if limit != nil {
		p.Limit = &chart.Tick{At: *limit, Label: fmt.Sprintf("tolerance: %g ms", *limit)}
		lowest, highest = *limit, *limit
	}
	for _, in := range intervals {
		middle, most := math.NaN(), math.NaN()
		if in.latencies.Count() > 0 {
			middle = calls.Milliseconds(in.latencies.Quantile(0.5))
			most = calls.Milliseconds(in.latencies.Quantile(1))
			lowest = min(cmp.Or(lowest, middle), middle)
			highest = max(highest, most)
		}
		median.Points = append(median.Points, chart.Point{X: in.at, Y: middle})
		slowest.Points = append(slowest.Points, chart.Point{X: in.at, Y: most})
	}
	p.Y = chart.MillisecondAxis("latency", lowest, highest)
	p.Traces = []chart.Trace{slowest, median}
	return p
}
