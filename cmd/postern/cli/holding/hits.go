package holding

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
			report["hits"] = ended.Hits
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
	case !ended.Fault.CountsHits() && ended.Hits > 0:
		return "1 hit: a connection has depended on it"
	case !ended.Fault.CountsHits() && ended.EndedBy == "":
		return "no hits: no connection has depended on it; postern vpc why shows the resources on a request's path"
	case ended.ID == "" && ended.EndedBy != "":
		return "its hits are unknown"
	case ended.ID == "":
		return "its hits are unknown, because it was cleared meanwhile, or the cluster does not respond"
	case ended.HitsIncomplete:
		return fmt.Sprintf("at least %s; a process has restarted or does not respond", cli.Counted(int(ended.Hits), "hit"))
	case ended.Hits == 0 && ended.EndedBy == "":
		return "no hits: " + causeOfNoHits(ended.Fault)
	}
	return cli.Counted(int(ended.Hits), "hit")
}

func causeOfNoHits(f fault.Fault) string {
	if f.Has(fault.Stops) && fault.PartsOf(f.On...) == fault.PartEdges {
		return "no connection has led to it; call an API or a load balancer during the fault, and let the fault name all edges"
	}
	return f.CauseOfNoHits()
}

// checkHits returns an error unless the program has run under the fault, because its success would prove nothing.
func checkHits(ended supervision.Held, minHits int64) error {
	isUsedUp := ended.Fault.First > 0 && ended.Hits >= ended.Fault.First
	if ended.EndedBy != "" && !isUsedUp {
		return errors.New("the fault ended before the program; if the program resets the cluster, let it add the fault after that reset")
	}
	rule, advice := fmt.Sprint("--min-hits ", minHits), ""
	if minHits == 1 {
		rule, advice = "the program must be affected by the fault", "; pass --min-hits 0 to accept that"
	}
	switch hits := cli.Counted(int(ended.Hits), "hit"); {
	case minHits > 0 && ended.ID == "":
		return fmt.Errorf("%s: the fault's hits are unknown%s", rule, advice)
	case ended.Hits < minHits && ended.HitsIncomplete:
		return fmt.Errorf("%s: only %s could be counted; a process that stops loses its last second of hits%s", rule, hits, advice)
	case ended.Hits < minHits:
		return fmt.Errorf("%s: the fault had %s%s", rule, hits, advice)
	}
	return nil
}
