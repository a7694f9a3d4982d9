package report

import (
	"cmp"
	"fmt"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/internal/evidence"
)

// availabilityChart shows the share of the user's requests that succeeded over time, with the faults and the recovery.
type availabilityChart struct {
	Ticks, Faults []bar
	// Available and Unavailable are SVG paths of areas that are cellCount wide and 100 high.
	Available, Unavailable string
	Summary                string
	// Phases divides the recovery time, on the same axis.
	Phases []bar
}

// requestsPerColumn is the average number of requests for which the chart shows one share.
const requestsPerColumn = 4

// newAvailabilityChart returns nil if a history has no request of the user. The recovery may be nil. The axis is on the
// DNS clock, unless dnsSpeed is 0.
func newAvailabilityChart(c *historySummary, recovery *application.Recovery, dnsSpeed float64) *availabilityChart {
	cells := c.userCells
	if cells == nil || c.lacksUserRequests {
		return nil
	}
	count := func(from, to int) (total, failed int) {
		for i := from; i < min(to, cellCount); i++ {
			total += cells[i].Calls
			failed += cells[i].ErrorCount()
		}
		return total, failed
	}
	total, failed := count(0, cellCount)
	var available, unavailable strings.Builder
	width := requestsPerColumn*cellCount/total + 1
	for x := 0; x < cellCount; x += width {
		if total, failed := count(x, x+width); total > 0 {
			top := 100 * float64(failed) / float64(total)
			fmt.Fprintf(&available, "M%d 100V%.1fh%dV100z", x, top, width)
			fmt.Fprintf(&unavailable, "M%d 0V%.1fh%dV0z", x, top, width)
		}
	}
	scale := func(us int64) int64 { return int64(float64(us) * cmp.Or(dnsSpeed, 1)) }
	axis := &timeline{length: max(scale(c.length), 1), link: func(int64) string { return "" }}
	axis.drawAxis()
	chart := &availabilityChart{
		Ticks:       axis.Ticks,
		Available:   available.String(),
		Unavailable: unavailable.String(),
		Summary:     fmt.Sprintf("%d of %d requests failed.", failed, total),
	}
	var latest span
	for _, f := range c.faults[:min(len(c.faults), maxBars)] {
		latest = span{from: scale(f.from), to: scale(f.to)}
		b := axis.newBar(latest, "fault", f.text)
		axis.setLabelIfFits(&b, latest, f.text)
		chart.Faults = append(chart.Faults, b)
	}
	if recovery != nil && recovery.Phases != nil && *recovery.Time > 0 {
		chart.Summary += fmt.Sprintf(" Recovery took %v:", recovery.Time)
		chart.drawPhases(axis, latest.from, recovery.Phases)
	}
	return chart
}

func (chart *availabilityChart) drawPhases(axis *timeline, at int64, p *application.Phases) {
	add := func(name, class string, d staleness.Duration) {
		s := span{from: at, to: at + time.Duration(d).Microseconds()}
		b := axis.newBar(s, class, name)
		b.Width = axis.formatPosition(s.to - s.from)
		b.Text = name + " " + d.String()
		chart.Phases = append(chart.Phases, b)
		at = s.to
	}
	add("detection", "some", p.Detection)
	add("name servers", "fault", p.NameServers)
	add("resolver cache", "late", p.ResolverCache)
	add("client cache", "gone", p.ClientCache)
}

// Sweep contains the data for the report of a sweep.
type Sweep struct {
	Title    string
	Evidence evidence.Result
	DNSSpeed float64
	Rows     []SweepRow

	Dependencies []application.Dependency
}

// SweepRow is one failure of a sweep.
type SweepRow struct {
	Fault, Verdict, Cause string
	Status                evidence.Status
	// Figures holds the share of failed requests, the recovery time and the attempts per request.
	Figures []string
	// Recovery, Lines and Link, the URL of the experiment's own report, are set only if the failure was measured.
	Recovery *application.Recovery
	Lines    func() iter.Seq2[history.Line, error]
	Link     string
}

// WriteSweep writes the page of a sweep.
func WriteSweep(w io.Writer, s Sweep) error {
	type chartedRow struct {
		SweepRow
		Class string
		Chart *availabilityChart
	}
	var rows []chartedRow
	for _, r := range s.Rows {
		row := chartedRow{SweepRow: r, Class: cssClassOf(r.Status)}
		if r.Recovery != nil && r.Recovery.Failed > 0 {
			c, err := summarizeHistory(r.Lines, 0)
			if err != nil {
				return err
			}
			row.Chart = newAvailabilityChart(c, r.Recovery, s.DNSSpeed)
		}
		rows = append(rows, row)
	}
	return pageTemplates().ExecuteTemplate(w, "sweep", struct {
		Sweep
		Class string
		Rows  []chartedRow
	}{s, cssClassOf(s.Evidence.Status()), rows})
}
