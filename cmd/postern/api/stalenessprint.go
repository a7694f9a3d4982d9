package api

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/wording"
)

// showStaleness shows what a measurement is waiting for.
func (p *progress) showStaleness(r staleness.Result, elapsed time.Duration) {
	if elapsed < time.Second {
		return
	}
	doing := "checking that the answers are stable"
	if waiting := r.PlacesAwaitingNewAnswer(); len(waiting) > 0 {
		doing = "waiting for a new answer from " + wording.ShortList(waiting)
	}
	p.show(fmt.Sprintf("%v: %s", elapsed.Round(time.Second), doing))
}

// printWindows prints a table for each question whose answer changed, and lists the other questions.
func printWindows(g *cli.Globals, r staleness.Result) {
	var unchanged []string
	for _, q := range r.Questions {
		if !q.Changed {
			unchanged = append(unchanged, fmt.Sprintf("%s (%s)", q.Text, cmp.Or(q.Before, "no response")))
			continue
		}
		cli.Fprintf(g.Stdout, "%s\n%s\n", q.Text, q.DescribeCause())
		if q.DNS && q.DNSSpeed != 1 {
			cli.Fprintf(g.Stdout, "times are on the DNS clock, which runs at %g times real time\n", q.DNSSpeed)
		}
		rows := [][]string{{"PLACE", "BEFORE", "AFTER", "STALE FOR", "OLD ANSWERS"}}
		for _, w := range q.Windows {
			row := []string{w.Place, w.Before, w.After, w.Old.String(), strconv.Itoa(w.OldAnswers)}
			if w.State != staleness.Changed {
				row[2] = "(" + string(w.State) + ")"
			}
			switch w.State {
			case staleness.Changed:
				row[3] = w.Old.OrUnder(max(w.NewAfter, q.Resolution))
			case staleness.Unexpected:
				row[2] = w.After + " " + row[2]
			case staleness.NeverResponded:
				row = []string{w.Place, "-", row[2], "-", "-"}
			case staleness.Unchanged:
				row[3], row[4] = "-", "-"
			case staleness.StillOld, staleness.NoResponse, staleness.Alternating, staleness.MayRevert:
				row[3] = "at least " + row[3]
			}
			rows = append(rows, row)
		}
		cli.Fprintln(g.Stdout)
		cli.Table(g.Stdout, rows)
		cli.Fprintln(g.Stdout)
	}
	for _, text := range unchanged {
		cli.Fprintf(g.Stdout, "unchanged: %s\n", text)
	}
	if len(unchanged) > 0 {
		cli.Fprintln(g.Stdout)
	}
}
