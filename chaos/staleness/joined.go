package staleness

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/evidence"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// restorePlaceholder is the name under which the admin API lists the processes that a restored cluster does not know.
const restorePlaceholder = "unlisted~restore"

// NoteJoinedPlaces records the edges and DNS servers that registered between the start of the measurement and the end of
// its command. They may have loaded the old answer, and were not sampled. It also records the placeholder for
// the processes of an earlier cluster.
func (r *Result) NoteJoinedPlaces(before, after []*adminv1.Place) {
	known := map[string]bool{}
	for _, p := range before {
		known[p.GetId()] = true
		if strings.HasPrefix(p.GetId(), restorePlaceholder+"/") {
			r.afterRestore = true
		}
	}
	for _, p := range after {
		// The name servers stand for their DNS server.
		if !known[p.GetId()] && p.GetKind() != "resolver" {
			r.joined = append(r.joined, p.GetId())
		}
	}
}

func (r Result) requireNoJoinedPlaces(result *evidence.Result) {
	if r.afterRestore {
		result.Require("The cluster knows every edge and DNS server").Miss(
			"Processes of an earlier cluster (%s) may still give the old answer. Measure after postern admin places confirm.",
			restorePlaceholder)
	}
	if len(r.joined) > 0 {
		result.Require("Every edge and DNS server is measured").Miss(
			"The result is not proven, because %s joined while the command ran. Measure while the cluster is neither scaled nor upgraded.",
			strings.Join(r.joined, ", "))
	}
}

// requireNoUnlistedEdges withholds a pass if an edge responded that had no sampler. Such an edge may keep the old
// answer for any time, for example because a restored cluster does not know the edge.
func (r Result) requireNoUnlistedEdges(result *evidence.Result) {
	var names []string
	for _, id := range r.unlisted {
		switch {
		case id == traffic.AnyEdge || id == traffic.NoEdge:
			names = append(names, "a server without the header x-postern-edge")
		case !slices.Contains(r.joined, id):
			names = append(names, id)
		}
	}
	if len(names) > 0 {
		result.Require("Only registered edges respond").Miss(
			"The result is not proven, because %s responded but was not registered for the API's addresses at the start. "+
				"Such an edge may still give the old answer. Stop it or connect it to the nodes, and measure again.",
			strings.Join(names, ", "))
	}
}
