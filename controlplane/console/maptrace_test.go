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
	const (
		reached   = adminv1.Verdict_VERDICT_REACHED
		unchecked = adminv1.Verdict_VERDICT_UNCHECKED
		partial   = adminv1.Verdict_VERDICT_PARTIAL
		stopped   = adminv1.Verdict_VERDICT_STOPPED
		unknown   = adminv1.Verdict_VERDICT_UNKNOWN
	)
	trace := func(verdict adminv1.Verdict, paths ...*adminv1.ConnectionPath) *mapTrace {
		return judge("orders", &adminv1.ExplainConnectionResponse{Verdict: verdict, Paths: paths})
	}
	denied := path(api, &adminv1.Hop{Kind: "policies"})
	unsigned := path(api, &adminv1.Hop{Kind: "caller"})
	noToken := path(api, &adminv1.Hop{Kind: "authorizer"})
	noToken.Status = 401
	brokenAuthorizer := path(api, &adminv1.Hop{Kind: "authorizer"})
	brokenAuthorizer.Status = 500
	for _, c := range []struct {
		name  string
		trace *mapTrace
		want  mapVerdict
	}{
		{"all hops pass", trace(reached, path(api, mock)), verdictAllowed},
		{"HTTP backend", trace(unchecked, path(api, backend)), verdictBackendUnchecked},
		{"authorizer", trace(unchecked, path(api, authorizer, backend)), verdictUnchecked},
		{"ignored rule", trace(unchecked, path(egress, api, backend)), verdictFailsOnAWS},
		{"missing function", trace(stopped, path(api, &adminv1.Hop{Kind: "integration"})), verdictBackendFails},
		{"no signature", trace(stopped, unsigned), verdictNeedsCredentials},
		{"no token", trace(stopped, noToken), verdictNeedsCredentials},
		{"broken authorizer", trace(stopped, brokenAuthorizer), verdictBlocked},
		{"no API key", trace(stopped, path(api, &adminv1.Hop{Kind: "API key"})), verdictNeedsCredentials},
		{"credentials help on one path", trace(stopped, denied, unsigned), verdictNeedsCredentials},
		{"one of two addresses", trace(partial, path(api, mock), path(ingress)), verdictPartial},
		{"refused, but an edge is silent", trace(unknown, denied), verdictUnknown},
		{"allowed, but an edge is silent", trace(unknown, path(api, mock)), verdictUnknown},
		{"redirect at a balancer", trace(reached, path(&adminv1.Hop{Kind: "listener rule", Passes: true})), verdictUnchecked},
		{"no path", trace(stopped), verdictUnchecked},
	} {
		if got := c.trace.Verdict; got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got.Label, c.want.Label)
		}
	}
	if got := len(trace(partial, path(api, mock), denied, unsigned).OtherPaths()); got != 2 {
		t.Errorf("a trace with three paths lists %d other paths, want 2", got)
	}
	outside := &adminv1.Hop{Kind: "route", Passes: true, Unchecked: true}
	if trace(unchecked, path(outside, outside)).betterThan(trace(stopped, path(ingress))) {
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
