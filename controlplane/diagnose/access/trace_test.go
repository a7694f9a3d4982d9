package access

import (
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

func TestVerdictOfTrace(t *testing.T) {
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
	trace := func(verdict adminv1.Verdict, paths ...*adminv1.ConnectionPath) *Trace {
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
		trace *Trace
		want  Verdict
	}{
		{"all hops pass", trace(reached, path(api, mock)), Allowed},
		{"HTTP backend", trace(unchecked, path(api, backend)), BackendUnchecked},
		{"authorizer", trace(unchecked, path(api, authorizer, backend)), Unchecked},
		{"ignored rule", trace(unchecked, path(egress, api, backend)), FailsOnAWS},
		{"missing function", trace(stopped, path(api, &adminv1.Hop{Kind: "integration"})), BackendFails},
		{"no signature", trace(stopped, unsigned), NeedsCredentials},
		{"no token", trace(stopped, noToken), NeedsCredentials},
		{"broken authorizer", trace(stopped, brokenAuthorizer), Blocked},
		{"no API key", trace(stopped, path(api, &adminv1.Hop{Kind: "API key"})), NeedsCredentials},
		{"credentials help on one path", trace(stopped, denied, unsigned), NeedsCredentials},
		{"one of two addresses", trace(partial, path(api, mock), path(ingress)), Partial},
		{"refused, but an edge is silent", trace(unknown, denied), Unknown},
		{"allowed, but an edge is silent", trace(unknown, path(api, mock)), Unknown},
		{"redirect at a balancer", trace(reached, path(&adminv1.Hop{Kind: "listener rule", Passes: true})), Unchecked},
		{"no path", trace(stopped), Unchecked},
	} {
		if got := c.trace.Verdict; got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
	outside := &adminv1.Hop{Kind: "route", Passes: true, Unchecked: true}
	if trace(unchecked, path(outside, outside)).IsBetterThan(trace(stopped, path(ingress))) {
		t.Error("a name that leaves the simulated network hides a blocked path")
	}
}
