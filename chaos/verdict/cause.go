package verdict

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
)

// addStaleEdgesAsCause names the edges that exceeded their staleness bound in the first failure that they can explain.
func addStaleEdgesAsCause(findings []Finding, bounds map[string]time.Duration) {
	for i, f := range findings {
		if f.source == nil || f.Result == NeverHeld {
			continue
		}
		var causes []string
		for _, edge := range slices.Sorted(maps.Keys(bounds)) {
			if noticesDenials(f.source.PosternProvider(), edge) {
				causes = append(causes, fmt.Sprintf("%s has a staleness bound of %v (--max-staleness), "+
					"and denied all requests once it had been out of contact with the nodes for longer", edge, bounds[edge]))
			}
		}
		if len(causes) > 0 {
			findings[i].Why += ". A possible cause: " + strings.Join(causes, "; ")
			return
		}
	}
}

// noticesDenials reports whether a probe can fail because an edge denies requests. The probe is nil for the user's own
// program or request. The checkers of the guarantees allow for staleness bounds themselves.
func noticesDenials(probe *experiment.Postern, edge string) bool {
	if probe == nil {
		return true
	}
	return probe.IsErrorRate() && slices.Contains([]string{calls.All, calls.Own, calls.RoleOf(edge), edge}, probe.Calls)
}
