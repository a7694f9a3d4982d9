package report

import (
	"fmt"

	"github.com/posternhq/postern/chaos/leadership"
)

// drawLeaders draws the leaders, their Raft terms, and the periods in which writes stopped.
func (t *timeline) drawLeaders(c *historySummary) {
	s := c.leadership
	if len(s.Terms) == 0 {
		return
	}
	var leaders []span
	for _, term := range s.Terms {
		leaders = append(leaders, span{from: term.From.Microseconds(), to: term.To.Microseconds(), text: term.Leader})
	}
	colors := leaderColors{}
	rows := []row{t.leaderRow(leaders, colors)}
	if len(leaders) <= maxBars {
		rows = append(rows, t.termRow(s.Terms, colors))
	}
	if s.Writes > 0 {
		rows = append(rows, t.stopRow(s.Stops))
	}
	t.addGroup("Leaders, Raft terms and writes", rows...)
}

// leaderColors contains the CSS class of each node.
type leaderColors map[string]string

func (c leaderColors) of(node string) string {
	if c[node] == "" {
		c[node] = fmt.Sprintf("node%d", len(c)%5)
	}
	return c[node]
}

func (t *timeline) leaderRow(leaders []span, colors leaderColors) row {
	r := row{Label: "leader"}
	if len(leaders) > maxBars {
		leaders = dominantLeaders(leaders, t.length)
		r.Label = "mostly leader"
	}
	for _, l := range leaders {
		if l.text == "" {
			r.Bars = append(r.Bars, t.newBar(l, "none", "no leader"))
			continue
		}
		b := t.newBar(l, colors.of(l.text), l.text+" leads")
		t.setLabelIfFits(&b, l, l.text)
		r.Bars = append(r.Bars, b)
	}
	return r
}

func (t *timeline) termRow(terms []leadership.Term, colors leaderColors) row {
	r := row{Label: "term"}
	for _, term := range terms {
		if term.Number == 0 {
			continue
		}
		s := span{from: term.From.Microseconds(), to: term.To.Microseconds()}
		b := t.newBar(s, colors.of(term.Leader), fmt.Sprintf("term %d of %s", term.Number, term.Leader))
		t.setLabelIfFits(&b, s, fmt.Sprint(term.Number))
		r.Bars = append(r.Bars, b)
	}
	return r
}

func (t *timeline) stopRow(stops []leadership.Stop) row {
	const label = "writes stopped"
	if len(stops) > maxBars {
		var classes [cellCount]string
		for _, stop := range stops {
			first := stop.From.Microseconds() * cellCount / t.length
			last := (stop.From + stop.Length).Microseconds() * cellCount / t.length
			for i := first; i <= min(last, cellCount-1); i++ {
				classes[i] = "none"
			}
		}
		return t.cellRow(label, func(i int) (string, string) { return classes[i], "at least once" })
	}
	r := row{Label: label}
	for _, stop := range stops {
		s := span{from: stop.From.Microseconds(), to: (stop.From + stop.Length).Microseconds()}
		b := t.newBar(s, "none", fmt.Sprintf("no write succeeded for %v", stop.Length))
		t.setLabelIfFits(&b, s, stop.Length.String())
		r.Bars = append(r.Bars, b)
	}
	return r
}

// dominantLeaders reduces a list of leadership periods to the resolution of the time axis. Each interval shows the
// node that was the leader for most of it.
func dominantLeaders(leaders []span, length int64) []span {
	var out []span
	at := 0
	for i := range int64(cellCount) {
		from, to := length*i/cellCount, length*(i+1)/cellCount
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
