package verdict

import (
	"strings"
	"testing"
)

func TestStaleEdgeIsNoCauseOfStoppedWrites(t *testing.T) {
	for why, want := range map[string]bool{
		"after the method, progress: guarantee 16 is violated": false,
		"after the method, static: guarantee 7 is violated":    true,
		"after the method, door: status 403 instead of 200":    true,
	} {
		findings := []Finding{{Kind: "hypothesis", Result: Deviated, Why: why}}
		addStaleEdgesAsCause(findings, []string{"edge2 has a staleness bound"})
		if got := strings.Contains(findings[0].Why, "A possible cause"); got != want {
			t.Errorf("the finding %q names a cause: %v, want %v", findings[0].Why, got, want)
		}
	}
}
