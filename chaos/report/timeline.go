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

func at(us int64) string {
	d := time.Duration(us) * time.Microsecond
	if d < 10*time.Second {
		return d.Round(10 * time.Millisecond).String()
	}
	return d.Round(time.Second / 10).String()
}

// round formats a duration without trailing zero units, such as 1m for 1m0s.
func round(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	return text
}

func (t *timeline) percent(us int64) string {
	return strconv.FormatFloat(100*float64(us)/float64(t.length), 'f', 2, 64) + "%"
}

// narrowest sets the minimum width of a bar: a bar is at least 1/narrowest of the time axis wide.
const narrowest = 400

func (t *timeline) bar(s span, class, title string) bar {
	return bar{
		X:     t.percent(s.from),
		Width: t.percent(max(s.to-s.from, t.length/narrowest)),
		Class: class,
		Title: fmt.Sprintf("%s, %s to %s", title, at(s.from), at(s.to)),
		To:    t.link(s.from),
	}
}

// write sets the label of a bar. The label is omitted unless its first word fits, because a truncated
// number would mislead. A label that does not fit on a phone gets the CSS class "tight".
func (t *timeline) write(b *bar, s span, text string) {
	word, _, _ := strings.Cut(text, " ")
	part, needed := float64(s.to-s.from)/float64(t.length), float64(7*len([]rune(word))+6)
	if part*trackWidth < needed {
		return
	}
	if b.Text = text; part*phoneWidth < needed {
		b.Class += " tight"
	}
}

// These are the minimum widths of the timeline in pixels, in a desktop window and on a phone. write uses
// them to decide whether a label fits into a bar.
const (
	trackWidth = 500
	phoneWidth = 300
)

// cells returns a row of bars in which each interval of the time axis has the CSS class and title that
// class returns. Adjacent intervals with the same class and title are merged.
func (t *timeline) cells(label string, class func(cell int) (class, title string)) row {
	r := row{Label: label}
	begin := 0
	was, said := "", ""
	flush := func(end int) {
		if was != "" {
			s := span{from: t.length * int64(begin) / cells, to: t.length * int64(end) / cells}
			r.Bars = append(r.Bars, t.bar(s, was, label+": "+said))
		}
	}
	for i := range cells {
		now, title := class(i)
		if now != was || title != said {
			flush(i)
			begin = i
			was, said = now, title
		}
	}
	flush(cells)
	return r
}

// add adds a group, unless it is empty.
func (t *timeline) add(title string, rows ...row) {
	if len(rows) > 0 {
		t.Groups = append(t.Groups, group{title, rows})
	}
}

// draw fills the timeline. The argument own contains the rows of the experiment's own programs and probes.
func draw(c *collected, own []row, t *timeline) {
	t.axis()
	t.faults(c)
	t.add("Your programs and probes", own...)
	t.leaders(c)
	var rows []row
	for _, name := range byName(c.endpoints) {
		e := c.endpoints[name]
		rows = append(rows, t.cells(name, func(i int) (string, string) {
			n := e.cells[i]
			for k := i - 1; n == (counts{}) && k >= 0 && int64(i-k)*t.length/cells < time.Second.Microseconds(); k-- {
				// Fill an interval without requests from an earlier interval, because clients are idle
				// between requests.
				n = e.cells[k]
			}
			switch {
			case n == counts{}:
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
	for _, role := range slices.Sorted(maps.Keys(c.roles)) {
		var values [cells]float64
		for i := range values {
			values[i] = float64(c.roles[role][i].Quantile(0.99).Microseconds()) / 1000
		}
		rows = append(rows, curve("p99 of "+role, " ms", values[:], 0))
	}
	t.add("Requests, by the process that received them", rows...)
	main := t.Groups
	t.Groups, rows = nil, nil
	for _, place := range byName(c.places) {
		lags, known := c.lag(place)
		rows = append(rows, t.cells(place, func(i int) (string, string) {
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
	t.add("Versions: how long each place lagged behind acknowledged writes", rows...)
	t.visible(c)
	rows = nil
	for _, m := range check.Measures {
		if values := c.machine[m.Key]; values != nil {
			rows = append(rows, curve(m.Label, m.Unit, values[:], m.Much))
		}
	}
	t.add("This machine: overload can cause elections", rows...)
	t.Groups, t.More = main, t.Groups
}

// many is the number of faults or leadership periods above which individual bars would be too thin. The
// timeline then summarizes them for each interval of the time axis.
const many = 200

// faults draws the faults, with as many non-overlapping faults per row as fit. Their numbers match the list
// below the timeline.
func (t *timeline) faults(c *collected) {
	var rows []row
	var ends []int64
	var faulty [cells]bool
	for i, f := range c.faults {
		for cell := c.cell(f.from); cell <= c.cell(f.to); cell++ {
			faulty[cell] = true
		}
		if len(c.faults) > many {
			continue
		}
		at := slices.IndexFunc(ends, func(end int64) bool { return end <= f.from })
		if at < 0 {
			at = len(ends)
			ends, rows = append(ends, 0), append(rows, row{Label: "faults"})
		}
		ends[at] = f.to
		b := t.bar(f, "fault", fmt.Sprintf("fault %d: %s", i+1, f.text))
		t.write(&b, f, fmt.Sprintf("%d  %s", i+1, f.text))
		rows[at].Bars = append(rows[at].Bars, b)
	}
	t.Faulty = t.cells("", func(i int) (string, string) { return map[bool]string{true: "faulty"}[faulty[i]], "" }).Bars
	if len(c.faults) > many {
		rows = t.kinds(c)
	}
	t.add("Faults", rows...)
}

// kinds returns one row for each kind of fault.
func (t *timeline) kinds(c *collected) (rows []row) {
	active := map[string]*[cells]bool{}
	for _, f := range c.faults {
		kind, _, _ := strings.Cut(f.text, " ")
		// Draw two-way link faults ("links") in the same row as one-way ones ("link").
		if kind == "links" {
			kind = string(fault.Link)
		}
		if active[kind] == nil {
			active[kind] = &[cells]bool{}
		}
		for i := c.cell(f.from); i <= c.cell(f.to); i++ {
			active[kind][i] = true
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(active)) {
		rows = append(rows, t.cells(kind, func(i int) (string, string) {
			if !active[kind][i] {
				return "", ""
			}
			return "fault", "one or more faults"
		}))
	}
	return rows
}

// lasting reduces a list of leadership periods to the resolution of the time axis. Each interval shows the
// node that was the leader for most of it.
func lasting(leaders []span, length int64) []span {
	var out []span
	at := 0
	for i := range int64(cells) {
		from, to := length*i/cells, length*(i+1)/cells
		for at+1 < len(leaders) && leaders[at].to <= from {
			at++
		}
		led := map[string]int64{}
		longest := leaders[at].text
		for k := at; k < len(leaders) && leaders[k].from < to; k++ {
			l := leaders[k]
			if led[l.text] += min(l.to, to) - max(l.from, from); led[l.text] > led[longest] {
				longest = l.text
			}
		}
		if n := len(out); n > 0 && out[n-1].text == longest {
			out[n-1].to = to
		} else {
			out = append(out, span{from: from, to: to, text: longest})
		}
	}
	return out
}

func (t *timeline) leaders(c *collected) {
	if len(c.leaders) == 0 {
		return
	}
	r, leaders := row{Label: "leader"}, c.leaders
	if len(leaders) > many {
		leaders, r.Label = lasting(leaders, c.length), "mostly leader"
	}
	names := map[string]int{}
	for _, l := range leaders {
		if l.text == "" {
			r.Bars = append(r.Bars, t.bar(l, "none", "no leader"))
			continue
		}
		if _, known := names[l.text]; !known {
			names[l.text] = len(names)
		}
		b := t.bar(l, fmt.Sprintf("node%d", names[l.text]%5), l.text+" leads")
		t.write(&b, l, l.text)
		r.Bars = append(r.Bars, b)
	}
	t.add("Leader", r)
}

func (t *timeline) visible(c *collected) {
	var rows []row
	for _, name := range byName(c.names) {
		r, spans := row{Label: name}, c.names[name]
		for i, s := range spans {
			if i+1 < len(spans) {
				s.to = spans[i+1].from
			}
			class := "gone"
			if s.text == "resolves" {
				class = "well"
			}
			r.Bars = append(r.Bars, t.bar(s, class, name+": "+s.text))
		}
		rows = append(rows, r)
	}
	t.add("DNS: which names resolve", rows...)
}

// curve returns a row with a curve. It skips cells without a measurement.
func curve(label, unit string, values []float64, much float64) row {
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

// axis adds time labels at round intervals.
func (t *timeline) axis() {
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
		tick := bar{X: t.percent(us)}
		// A label near the right end would not fit.
		if us < t.length*19/20 {
			tick.Text, tick.To = round(time.Duration(us)*time.Microsecond), t.link(us)
		}
		t.Ticks = append(t.Ticks, tick)
	}
}
