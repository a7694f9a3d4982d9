package fault

import (
	"errors"
	"fmt"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
)

// reportHits says what a fault has affected while the user's program ran. Standard output belongs to that program.
func reportHits(g *cli.Globals, ended supervision.Held) {
	if g.Output == "json" {
		report := map[string]any{"fault": ended.Fault, "hits": nil, "incomplete": ended.HitsIncomplete}
		if ended.ID != "" {
			report["hits"] = ended.KnownHits()
		}
		if ended.EndedBy != "" {
			report["ended_by"] = ended.EndedBy
		}
		cli.JSON(g.Stderr, report)
		return
	}
	text := describeHits(ended)
	if ended.EndedBy != "" {
		text = "it was " + ended.EndedBy + " meanwhile; " + text
	}
	cli.Fprintf(g.Stderr, "%s: %s\n", ended.Fault, text)
}

func describeHits(ended supervision.Held) string {
	switch {
	case !ended.Fault.CountsHits():
		return "its hits are not counted, because it drops whole connections"
	case ended.ID == "" && ended.EndedBy != "":
		return "its hits are unknown"
	case ended.ID == "":
		return "its hits are unknown, because it was cleared meanwhile, or the cluster does not respond"
	case ended.IsUncounted:
		return "this cluster has not counted its hits"
	case ended.HitsIncomplete:
		return fmt.Sprintf("at least %s; a process has restarted or does not respond", cli.Counted(int(ended.Hits), "hit"))
	case ended.Hits == 0 && ended.EndedBy == "":
		return "no hits: " + ended.Fault.CauseOfNoHits()
	}
	return cli.Counted(int(ended.Hits), "hit")
}

// checkHits returns an error if a fault has fewer hits than minHits, or has ended early without any hit. The program's success
// then proves nothing.
func checkHits(ended supervision.Held, minHits int64) error {
	isKnown := ended.ID != "" && ended.KnownHits() != nil
	switch {
	case minHits > 0 && !isKnown:
		return fmt.Errorf("--min-hits %d: the fault's hits are unknown", minHits)
	case ended.Hits < minHits && ended.HitsIncomplete:
		return fmt.Errorf("--min-hits %d: only %s could be counted; a process that stops loses its last second of hits",
			minHits, cli.Counted(int(ended.Hits), "hit"))
	case ended.Hits < minHits:
		return fmt.Errorf("--min-hits %d: the fault had %s", minHits, cli.Counted(int(ended.Hits), "hit"))
	case ended.EndedBy != "" && isKnown && ended.Hits == 0:
		return errors.New("the fault ended before it had any hit; if the program resets the cluster, let it add the fault after that reset")
	}
	return nil
}

func noteSeparateCounts(g *cli.Globals, f fault.Fault) {
	cli.Fprintf(g.Stderr, "note: each edge counts the first %d by itself\n", f.First)
}
