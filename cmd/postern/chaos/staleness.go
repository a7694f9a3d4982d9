package chaos

import (
	"io"
	"strconv"

	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/cmd/postern/cli"
)

// printStaleness prints how long each edge and DNS server took to show the load's writes. It prints nothing
// if there was no load.
func printStaleness(w io.Writer, s staleness.Summary) {
	if len(s.Places) == 0 {
		return
	}
	rows := [][]string{{"COMMIT TO VISIBLE", "COMMITS", "P50", "P99", "MAX", "SAMPLED EVERY"}}
	overwritten := 0
	for _, p := range s.Places {
		row := []string{p.Name, strconv.Itoa(p.Visible.Count()), "-", "-", "-", p.Interval.String()}
		if p.Visible.Count() > 0 {
			copy(row[2:], []string{p.Quantile(0.5).String(), p.Quantile(0.99).String(), p.Quantile(1).String()})
		}
		rows = append(rows, row)
		overwritten += p.Overwritten
	}
	cli.Fprintln(w)
	cli.Table(w, rows)
	if overwritten > 0 {
		cli.Fprintf(w, "The DNS times are lower bounds: the load replaced %s before they became visible.\n", cli.Counted(overwritten, "change"))
	}
	if sentence := s.Sentence(); sentence != "" {
		cli.Fprintln(w, sentence)
	}
}
