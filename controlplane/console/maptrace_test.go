package console

import (
	"fmt"
	"testing"

	"github.com/posternhq/postern/controlplane/diagnose/access"
)

func TestMapListsOtherPaths(t *testing.T) {
	paths := []*access.Path{{}, {}, {}}
	if got := len(newMapTrace(&access.Trace{Path: paths[1], Paths: paths}).OtherPaths()); got != 2 {
		t.Errorf("a trace with three paths lists %d other paths, want 2", got)
	}
}

func TestMapNeighborhood(t *testing.T) {
	g := newMapGraph()
	for i := range 300 {
		vpc := g.add(mapObject{ID: fmt.Sprint("vpc", i), Kind: mapVPC})
		endpoint := g.add(mapObject{ID: fmt.Sprint("endpoint", i), Kind: mapEndpoint, Parent: vpc.ID})
		g.link(endpoint.ID, g.add(mapObject{ID: fmt.Sprint("api", i), Kind: mapAPI}).ID)
	}
	if shown := g.neighborhood([]string{"api250"}, false); len(shown) != 3 || !shown["endpoint250"] || !shown["vpc250"] {
		t.Errorf("the neighborhood of an API is %v, want the API, its endpoint and its VPC", shown)
	}
	if shown := g.neighborhood(nil, true); len(shown) == 0 || len(shown) > maxMapObjects {
		t.Errorf("the map shows %d objects, want 1 to %d", len(shown), maxMapObjects)
	}
}
