package fault

import (
	"fmt"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/faults"
	"github.com/posternhq/postern/internal/fault"
)

// reportHits says what a fault has affected while the user's program ran. Standard output belongs to that program.
func reportHits(g *cli.Globals, f fault.Fault, ended faults.Active) {
	if g.Output == "json" {
		cli.JSON(g.Stderr, map[string]any{"fault": f, "hits": ended.Hits, "incomplete": ended.HitsIncomplete})
		return
	}
	cli.Fprintf(g.Stderr, "%s: %s\n", f, describeHits(f, ended))
}

func describeHits(f fault.Fault, ended faults.Active) string {
	switch {
	case !f.CountsHits():
		return "its hits are not counted, because it drops whole connections"
	case ended.ID == "":
		return "its hits are unknown, because it was cleared or replaced meanwhile, or the cluster does not respond"
	case ended.Hits == nil:
		return "this cluster has not counted its hits"
	case ended.HitsIncomplete:
		return fmt.Sprintf("at least %s; a process has restarted or does not respond", cli.Counted(int(*ended.Hits), "hit"))
	case *ended.Hits == 0:
		return "no hits: " + f.WhyNoHits()
	}
	return cli.Counted(int(*ended.Hits), "hit")
}

func noteSeparateCounts(g *cli.Globals, f fault.Fault) {
	cli.Fprintf(g.Stderr, "note: each edge counts the first %d by itself\n", f.First)
}
