package doctor

import (
	"context"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/display/condition"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/liveness"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// places checks what keeps edges, name servers and resolvers from serving the newest version. A DNS change
// that is merely on its way is reported, but is not a problem.
func places(ctx context.Context, client adminv1.AdminClient, s *adminv1.StatusResponse) (all []finding) {
	evidence := cli.Investigate(ctx, client, s)
	slow := slowEdges(ctx, client, s)
	for _, p := range s.GetPlaces() {
		name := p.GetKind() + " " + p.GetId()
		known := condition.OfPlace(s, p)
		if known.State == condition.Unknown {
			all = append(all, finding{
				Check: name,
				OK:    true,
				Found: "state unknown, version " + known.Version.String(),
				Fix:   "repair the nodes first; a running edge or DNS server keeps serving until its --max-staleness, if it has one",
			})
			continue
		}
		if known.State == condition.Degraded {
			all = append(all, problem(name, p.GetReason(), "repair the cause on its machine; its log has the details"))
		}
		switch o, found := evidence.Obstacle(p, s.GetIndex()); {
		case !found:
		case o.Stuck || slices.Contains(slow, p.GetId()):
			all = append(all, problem(name, o.Reason, o.Fix))
		case p.GetKind() != "edge":
			all = append(all, good(name, o.Reason))
		}
	}
	for _, r := range s.GetRefused() {
		o := progress.Refusal(r)
		all = append(all, finding{Check: progress.RefusedName(r), OK: !o.Stuck, Found: o.Reason, Fix: o.Fix})
	}
	all = merged(all)
	if len(evidence.Faults) > 0 {
		all = append(all, problem("DNS faults", strings.Join(evidence.Faults, ", "), "if they are no longer wanted: postern fault clear"))
	}
	if s.GetDns().GetFrozen() {
		all = append(all, good("DNS clock", "it is frozen, so DNS changes and new VPC endpoints wait for postern dns advance"))
	}
	return all
}

// unserved returns the findings about resources that lack an edge or a DNS server.
func unserved(s *adminv1.StatusResponse) (all []finding) {
	for _, u := range s.GetUnserved() {
		all = append(all, finding{
			Check: progress.Names(u.GetNames(), 3),
			OK:    u.GetNote(),
			Found: u.GetReason(),
			Fix:   u.GetFix(),
		})
	}
	return all
}

// slowEdges returns the IDs of the edges that seem healthy, but do not catch up with the status's version.
func slowEdges(ctx context.Context, client adminv1.AdminClient, s *adminv1.StatusResponse) (ids []string) {
	behind := func(p *adminv1.Place) bool {
		return p.GetKind() == "edge" && p.GetState() != "unreachable" && p.GetVersion() < s.GetIndex()
	}
	if !slices.ContainsFunc(s.GetPlaces(), behind) {
		return nil
	}
	catchUp := liveness.Timing{RoundTrip: condition.SlowestRoundTrip(s)}.Duration(liveness.Read)
	ctx, cancel := context.WithTimeout(ctx, catchUp+patience)
	defer cancel()
	request := &adminv1.WaitRequest{Index: s.GetIndex(), Kinds: []string{"edges"}, TimeoutMs: catchUp.Milliseconds()}
	result, err := progress.Await(ctx, client, request)
	if err != nil {
		return nil
	}
	for _, p := range result.GetBlocking() {
		ids = append(ids, p.GetId())
	}
	return ids
}

// merged combines the findings that differ only in the place that they are about.
func merged(all []finding) (out []finding) {
	checks := map[finding][]string{}
	for _, f := range all {
		check := f.Check
		f.Check = ""
		if checks[f] == nil {
			out = append(out, f)
		}
		checks[f] = append(checks[f], check)
	}
	for i, f := range out {
		out[i].Check = progress.Names(checks[f], 6)
	}
	return out
}
