package verdict

import (
	"testing"

	"github.com/posternhq/postern/chaos/experiment"
)

func TestStaleEdgeExplainsOnlyItsOwnErrors(t *testing.T) {
	for probe, want := range map[*experiment.Postern]bool{
		nil:                             true,
		{Calls: "edges"}:                true,
		{Calls: "edge2"}:                true,
		{Calls: "own"}:                  true,
		{Calls: "edge1"}:                false,
		{Calls: "writes"}:               false,
		{Calls: "dns"}:                  false,
		{Calls: "edges", Quantile: 0.5}: false,
		{Guarantee: 16}:                 false,
	} {
		if got := noticesDenials(probe, "edge2"); got != want {
			t.Errorf("the probe %+v notices the denials of edge2: %v, want %v", probe, got, want)
		}
	}
}
