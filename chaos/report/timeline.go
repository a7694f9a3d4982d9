package report

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/internal/fault"
)

// timeline shows all events of a run on one time axis.
type timeline struct {
	length int64
	// link returns the URL of the details for a given time, or an empty string if there are none.
	link  func(us int64) string
	Ticks []bar
	// Faulty holds the bars that shade the periods with active faults. They are drawn behind all rows.
	Faulty []bar
	Groups []group
	// More contains the groups that are collapsed by default.
	More []group
}

type group struct {
	Title string
	Rows  []row
}

// row is one row of the timeline. It contains either bars or a curve, whose height is scaled to 100.
type row struct {
	Label string
	Bars  []bar
	Curve string
	// Much is the vertical position of the dashed line that marks the warning threshold, in percent from
	// the top. It is 0 if there is no threshold.
	Much float64
	// Most is the label at the top of the curve's scale, such as "120 ms".
	Most  string
	Title string
}

// bar is a rectangle whose position and width are percentages of the axis.
type bar struct {
	X, Width, Class, Title, Text, To string
}

func formatOffset(us int64) string {
	d := time.Duration(us) * time.Microsecond
	if d < 10*time.Second {
		return d.Round(10 * time.Millisecond).String()
	}
	return d.Round(time.Second / 10).String()
}

// formatRoundDuration formats a duration without trailing zero units, such as 1m for 1m0s.
func formatRoundDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	return text
}

func (t *timeline) formatPosition(us int64) string {
	return strconv.FormatFloat(100*float64(us)/float64(t.length), 'f', 2, 64) + "%"
}

// minBarDivisor sets the minimum width of a bar: a bar is at least 1/narrowest of the time axis wide.
const minBarDivisor = 400

func (t *timeline) newBar(s span, class, title string) bar {
	return bar{
		X:     t.formatPosition(s.from),
		Width: t.formatPosition(max(s.to-s.from, t.length/minBarDivisor)),
		Class: class,
		Title: fmt.Sprintf("%s, %s to %s", title, formatOffset(s.from), formatOffset(s.to)),
		To:    t.link(s.from),
	}
}

// setLabelIfFits sets the label of a bar. The label is omitted unless its first word fits, because a truncated
// number would mislead. A label that does not fit on a phone gets the CSS class "tight".
func (t *timeline) setLabelIfFits(b *bar, s span, text string) {
	word, _, _ := strings.Cut(text, " ")
	part, needed := float64(s.to-s.from)/float64(t.length), float64(7*len([]rune(word))+6)
	if part*trackWidth < needed {
		return
	}
	if b.Text = text; part*phoneWidth < needed {
		b.Class += " tight"
	}
}

// These are the minimum widths of the timeline in pixels, in a desktop window and on a phone. setLabelIfFits uses
// them to decide whether a label fits into a bar.
const (
	trackWidth = 500
	phoneWidth = 300
)

// cellRow returns a row of bars in which each interval of the time axis has the CSS class and title that
// class returns. Adjacent intervals with the same class and title are merged.
func (t *timeline) cellRow(label string, class func(cell int) (class, title string)) row {
	r := row{Label: label}
	begin := 0
	was, said := "", ""
	flush := func(end int) {
		if was != "" {
			s := span{from: t.length * int64(begin) / cellCount, to: t.length * int64(end) / cellCount}
			r.Bars = append(r.Bars, t.newBar(s, was, label+": "+said))
		}
	}
	for i := range cellCount {
		now, title := class(i)
		if now != was || title != said {
			flush(i)
			begin = i
			was, said = now, title
		}
	}
	flush(cellCount)
	return r
}

// addGroup adds a group, unless it is empty.
func (t *timeline) addGroup(title string, rows ...row) {
	if len(rows) > 0 {
		t.Groups = append(t.Groups, group{title, rows})
	}
}

// drawTimeline fills the timeline. The argument own contains the rows of the experiment's own programs and probes.
func drawTimeline(c *historySummary, own []row, t *timeline) {
	t.drawAxis()
	t.drawFaults(c)
	t.addGroup("Your programs and probes", own...)
	t.drawLeaders(c)
	var rows []row
	for _, name := range sortedNames(c.endpoints) {
		e := c.endpoints[name]
		rows = append(rows, t.cellRow(name, func(i int) (string, string) {
			n := e.cells[i]
			for k := i - 1; n == (outcomeCounts{}) && k >= 0 && int64(i-k)*t.length/cellCount < time.Second.Microseconds(); k-- {
				// Fill an interval without requests from an earlier interval, because clients are idle
				// between requests.
				n = e.cells[k]
			}
			switch {
			case n == outcomeCounts{}:
				return "", ""
			case n.failed == 0 && n.refused == 0:
				return "well", "all answered"
			case n.failed == 0:
				return "late", "some refused"
			case n.ok > 0:
				return "some", "some failed"
			default:
				return "none", "all failed"
			}
		}))
	}
	t.addGroup("Requests, by the process that received them", rows...)
	main := t.Groups
	t.Groups, rows = nil, nil
	for _, place := range sortedNames(c.places) {
		lags, known := c.versionLag(place)
		rows = append(rows, t.cellRow(place, func(i int) (string, string) {
			switch lag := lags[i]; {
			case !known[i]:
				return "", ""
			case lag < time.Second:
				return "well", "up to date"
			case lag < 10*time.Second:
				return "late", "behind for some seconds"
			default:
				return "none", "behind for more than 10 s"
			}
		}))
	}
	t.addGroup("Versions: how long each place lagged behind acknowledged writes", rows...)
	t.drawDNSNames(c)
	rows = nil
	for _, m := range check.Measures {
		if values := c.machine[m.Key]; values != nil {
			rows = append(rows, curveRow(m.Label, m.Unit, values[:], m.Much))
		}
	}
	t.addGroup("This machine: overload can cause elections", rows...)
	t.Groups, t.More = main, t.Groups
}

// maxBars is the number of faults or leadership periods above which individual bars would be too thin. The
// timeline then summarizes them for each interval of the time axis.
const maxBars = 200

// drawFaults draws the faults, with as many non-overlapping faults per row as fit. Their numbers match the list
// below the timeline.
func (t *timeline) drawFaults(c *historySummary) {
	var rows []row
	var ends []int64
	var faulty [cellCount]bool
	for i, f := range c.faults {
		for cell := c.cellIndex(f.from); cell <= c.cellIndex(f.to); cell++ {
			faulty[cell] = true
		}
		if len(c.faults) > maxBars {
			continue
		}
		at := slices.IndexFunc(ends, func(end int64) bool { return end <= f.from })
		if at < 0 {
			at = len(ends)
			ends, rows = append(ends, 0), append(rows, row{Label: "faults"})
		}
		ends[at] = f.to
		b := t.newBar(f, "fault", fmt.Sprintf("fault %d: %s", i+1, f.text))
		t.setLabelIfFits(&b, f, fmt.Sprintf("%d  %s", i+1, f.text))
		rows[at].Bars = append(rows[at].Bars, b)
	}
	t.Faulty = t.cellRow("", func(i int) (string, string) { return map[bool]string{true: "faulty"}[faulty[i]], "" }).Bars
	if len(c.faults) > maxBars {
		rows = t.faultKindRows(c)
	}
	t.addGroup("Faults", rows...)
}

func (t *timeline) faultKindRows(c *historySummary) (rows []row) {
	active := map[string]*[cellCount]bool{}
	for _, f := range c.faults {
		kind, _, _ := strings.Cut(f.text, " ")
		// Draw two-way link faults ("links") in the same row as one-way ones ("link").
		if kind == "links" {
			kind = string(fault.Link)
		}
		if active[kind] == nil {
			active[kind] = &[cellCount]bool{}
		}
		for i := c.cellIndex(f.from); i <= c.cellIndex(f.to); i++ {
			active[kind][i] = true
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(active)) {
		rows = append(rows, t.cellRow(kind, func(i int) (string, string) {
			if !active[kind][i] {
				return "", ""
			}
			return "fault", "one or more faults"
		}))
	}
	return rows
}

func (t *timeline) drawDNSNames(c *historySummary) {
	var rows []row
	for _, name := range sortedNames(c.names) {
		r, spans := row{Label: name}, c.names[name]
		for i, s := range spans {
			if i+1 < len(spans) {
				s.to = spans[i+1].from
			}
			class := "gone"
			if s.text == "resolves" {
				class = "well"
			}
			r.Bars = append(r.Bars, t.newBar(s, class, name+": "+s.text))
		}
		rows = append(rows, r)
	}
	t.addGroup("DNS: which names resolve", rows...)
}

// curveRow returns a row with a curve. It skips cells without a measurement.
func curveRow(label, unit string, values []float64, much float64) row {
	most := max(slices.Max(values), much, 1e-9)
	var line strings.Builder
	for i, v := range values {
		if v > 0 {
			fmt.Fprintf(&line, "%c%d %.1f", "ML"[min(line.Len(), 1)], i, 100*(1-v/most))
		}
	}
	r := row{Label: label, Curve: line.String(), Most: fmt.Sprintf("%.0f%s", most, unit), Title: label}
	if much > 0 {
		r.Much = 100 * (1 - much/most)
		r.Title = fmt.Sprintf("%s; the dashed line is %g%s", label, much, unit)
	}
	return r
}

// drawAxis adds time labels at round intervals.
func (t *timeline) drawAxis() {
	every := time.Second
	intervals := []time.Duration{
		time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 20 * time.Second, 30 * time.Second,
		time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 30 * time.Minute, time.Hour,
	}
	for _, round := range intervals {
		if every = round; time.Duration(t.length)*time.Microsecond/round < 8 {
			break
		}
	}
	for us := int64(0); us <= t.length; us += every.Microseconds() {
		tick := bar{X: t.formatPosition(us)}
		// A label near the right end would not fit.
		if us < t.length*19/20 {
			tick.Text, tick.To = formatRoundDuration(time.Duration(us)*time.Microsecond), t.link(us)
		}
		t.Ticks = append(t.Ticks, tick)
	}
}
