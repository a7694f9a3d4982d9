package staleness

import (
	"strings"

	"github.com/posternhq/postern/internal/evidence"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// NoteJoinedPlaces records the edges and DNS servers that registered between the start of the measurement and the end of
// its command. They may have loaded the old answer, and were not sampled.
func (r *Result) NoteJoinedPlaces(before, after []*adminv1.Place) {
	known := map[string]bool{}
	for _, p := range before {
		known[p.GetId()] = true
	}
	for _, p := range after {
		// The name servers stand for their DNS server.
		if !known[p.GetId()] && p.GetKind() != "resolver" {
			r.joined = append(r.joined, p.GetId())
		}
	}
}

func (r Result) requireNoJoinedPlaces(result *evidence.Result) {
	if len(r.joined) > 0 {
		result.Require("Every edge and DNS server is measured").Miss(
			"The result is not proven, because %s joined while the command ran. Measure while the cluster is neither scaled nor upgraded.",
			strings.Join(r.joined, ", "))
	}
}
