package chaos

import (
	"io"

	"github.com/posternhq/postern/chaos/leadership"
	"github.com/posternhq/postern/cmd/postern/cli"
)

// maxTermRows limits the table of terms in the terminal.
const maxTermRows = 20

// printLeadership prints the Raft terms with their leaders, and how long writes stopped. It prints nothing if there
// was no load.
func printLeadership(w io.Writer, s leadership.Summary) {
	terms := s.Rows()
	if len(terms) == 0 {
		return
	}
	omitted := max(len(terms)-maxTermRows, 0)
	rows := [][]string{{"TERM", "LEADER", "FROM", "LASTED", "WRITES STOPPED"}}
	for _, r := range terms[omitted:] {
		stopped := r.Stopped.String()
		if r.Stopped == 0 && s.Resolution > 0 {
			stopped = "under " + s.Resolution.String()
		}
		rows = append(rows, []string{r.Term, r.Leader, r.From.String(), r.Lasted.String(), stopped})
	}
	cli.Fprintln(w)
	cli.Table(w, rows)
	if omitted > 0 {
		cli.Fprintf(w, "The report also lists %s.\n", cli.Counted(omitted, "earlier period"))
	}
	if sentence := s.DescribeStops(); sentence != "" {
		cli.Fprintln(w, sentence)
	}
}
