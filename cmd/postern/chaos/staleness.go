package chaos

import (
	"io"
	"strconv"
	"strings"

	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/cmd/postern/cli"
)

// printStaleness prints how long each edge and DNS server took to show the load's writes. It prints nothing
// if there was no load.
func printStaleness(w io.Writer, s staleness.Summary) {
	if len(s.Places) == 0 {
		return
	}
	rows := [][]string{{"COMMIT TO VISIBLE", "COMMITS", "P50", "P99", "MAX", "UPPER BOUND", "SAMPLED EVERY"}}
	var open []string
	for _, p := range s.Places {
		row := []string{p.Name, strconv.Itoa(p.Visible.Count()), "-", "-", "-", "-", p.Interval.String()}
		if p.Visible.Count() > 0 {
			copy(row[2:], []string{p.DescribeQuantile(0.5), p.DescribeQuantile(0.99), p.DescribeQuantile(1)})
		}
		if bound := p.UpperBound(); bound != nil {
			row[5] = bound.String()
		}
		rows = append(rows, row)
		if p.IsLowerBound() {
			open = append(open, p.Name)
		}
	}
	cli.Fprintln(w)
	cli.Table(w, rows)
	if len(open) > 0 {
		cli.Fprintf(w, "The times of %s are lower bounds, because some changes never became visible during the run.\n",
			strings.Join(open, ", "))
	}
	if sentence := s.DescribeRevocationDelay(); sentence != "" {
		cli.Fprintln(w, sentence)
	}
}
