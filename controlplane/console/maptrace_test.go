package console

import (
	"fmt"
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestMapVerdicts(t *testing.T) {
	path := func(hops ...*adminv1.Hop) *adminv1.ConnectionPath {
		return &adminv1.ConnectionPath{Hops: hops, Reached: hops[len(hops)-1].GetPasses()}
	}
	api := &adminv1.Hop{Kind: "API", Subject: "orders", Passes: true}
	mock := &adminv1.Hop{Kind: "integration", Passes: true}
	backend := &adminv1.Hop{Kind: "integration", Passes: true, Unchecked: true}
	authorizer := &adminv1.Hop{Kind: "authorizer", Passes: true, Unchecked: true}
	egress := &adminv1.Hop{Kind: "egress rules", Passes: true, Ignored: true}
	ingress := &adminv1.Hop{Kind: "ingress rules"}
	type paths = []*adminv1.ConnectionPath
	for _, c := range []struct {
		name  string
		paths paths
		want  mapVerdict
	}{
		{"all hops pass", paths{path(api, mock)}, verdictAllowed},
		{"HTTP backend", paths{path(api, backend)}, verdictBackendUnchecked},
		{"authorizer", paths{path(api, authorizer, backend)}, verdictUnchecked},
		{"ignored rule", paths{path(egress, api, backend)}, verdictFailsOnAWS},
		{"missing function", paths{path(api, &adminv1.Hop{Kind: "integration"})}, verdictBackendFails},
		{"no signature", paths{path(api, &adminv1.Hop{Kind: "caller"})}, verdictNeedsCredentials},
		{"no API key", paths{path(api, &adminv1.Hop{Kind: "API key"})}, verdictNeedsCredentials},
		{"one of two addresses", paths{path(api, mock), path(ingress)}, verdictBlocked},
		{"redirect at a balancer", paths{path(&adminv1.Hop{Kind: "listener rule", Passes: true})}, verdictUnchecked},
		{"no path", nil, verdictUnchecked},
	} {
		if got := judgePaths("orders", c.paths).Verdict; got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got.Label, c.want.Label)
		}
	}
	outside := &adminv1.Hop{Kind: "route", Passes: true, Unchecked: true}
	if judgePath("orders", path(outside, outside)).betterThan(judgePath("orders", path(ingress))) {
		t.Error("a name that leaves the simulated network hides a blocked path")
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
