package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
)

// mapTrace presents the explanation of one request.
type mapTrace struct {
	Verb, URL string
	Headers   map[string]string
	Verdict   mapVerdict
	// Summary is the last line of `postern vpc why`, which names everything that was not checked.
	Summary string
	// Command is the command that explains the request.
	Command string
	// Path is the path that the map draws. It is one of paths, unless there is none.
	Path  *mapPath
	paths []*mapPath
}

func newMapTrace(t *access.Trace) *mapTrace {
	m := &mapTrace{
		Verb:    t.Question.GetMethod(),
		URL:     t.Question.GetTarget(),
		Headers: t.Question.GetHeaders(),
		Verdict: verdicts[t.Verdict],
		Summary: t.Response.GetSummary(),
		Command: access.Command(t.Question),
		Path:    newMapPath(t.Path),
	}
	for _, path := range t.Paths {
		if path == t.Path {
			m.paths = append(m.paths, m.Path)
		} else {
			m.paths = append(m.paths, newMapPath(path))
		}
	}
	return m
}

// OtherPaths returns the paths that the map does not draw.
func (t *mapTrace) OtherPaths() []*mapPath {
	return slices.DeleteFunc(slices.Clone(t.paths), func(p *mapPath) bool { return p == t.Path })
}

// mapPath is one way that a request can take.
type mapPath struct {
	Verdict mapVerdict
	// Address is the address that the hops lead to, and Choices tell the path from others to that address.
	Address string
	Choices []string
	Hops    []mapHop
	// Reason is the hop that explains the verdict. It is nil if every hop passes.
	Reason *mapHop
	// Problem explains the verdict if no hop does.
	Problem string
	// NearMisses lists the changes to the request with which the refusing policy would allow it.
	NearMisses []policy.NearMiss
	// isRefusedByEndpoint is true if the endpoint's policy has refused the request.
	isRefusedByEndpoint bool
}

func newMapPath(path *access.Path) *mapPath {
	p := &mapPath{Verdict: verdicts[path.Verdict], Address: path.GetAddress(), Choices: path.GetChoices(), Problem: path.Problem}
	for _, hop := range path.GetHops() {
		p.Hops = append(p.Hops, mapHop{Hop: hop})
	}
	if i := slices.Index(path.GetHops(), path.Reason); i >= 0 {
		p.Reason = &p.Hops[i]
	}
	for _, evidence := range path.GetRefusal().GetPolicies() {
		if evidence.GetDecided() {
			p.NearMisses = append(p.NearMisses, evidenceOf(evidence).NearMisses...)
			p.isRefusedByEndpoint = evidence.GetKind() == "endpoint"
		}
	}
	return p
}

// Title describes the path, such as "to 10.0.1.5, at edge2".
func (p *mapPath) Title() string {
	return strings.Join(append([]string{"to " + p.Address}, p.Choices...), ", ")
}

// mapHop is a hop, and the object on the map at which it is decided.
type mapHop struct {
	*adminv1.Hop
	At *mapObject
}

// Status returns the hop's result in words.
func (h mapHop) Status() string {
	switch {
	case h.GetIgnored():
		return "Fails on AWS"
	case h.GetUnchecked():
		return "Not checked"
	case h.GetPartial():
		return "Blocks some"
	case h.GetPasses():
		return "Passes"
	}
	return "Blocks"
}

// Class returns the CSS class of the hop's result.
func (h mapHop) Class() string {
	switch {
	case h.GetIgnored() || h.GetUnchecked() || h.GetPartial():
		return "warn"
	case h.GetPasses():
		return "good"
	}
	return "bad"
}

// locate assigns each hop to an object, and returns the IDs of the objects that the request visits, in order. The
// list ends at the object that blocks the request. Objects of other accounts are added to the graph as stubs.
func (p *mapPath) locate(g *mapGraph, caller *mapObject) []string {
	stops := []string{caller.ID}
	// A leg is one TCP connection. It leads from source to destination, perhaps via a gateway or a peering connection.
	source := caller
	destination := g.byID[g.ownerOf(p.Address, cmp.Or(caller.Parent, caller.ID))]
	var via *mapObject
	named := func(id string) *mapObject {
		if !networkID().MatchString(id) {
			return nil
		}
		prefix, _, _ := strings.Cut(id, "-")
		kind := map[string]mapKind{"vpce": mapEndpoint, "tgw": mapGateway, "pcx": mapPeering}[prefix]
		return g.add(mapObject{ID: id, Kind: kind, Stub: true})
	}
	at := caller
	for i := range p.Hops {
		hop := &p.Hops[i]
		var next *mapObject
		switch hop.GetKind() {
		case hopkind.Name:
			if hop.GetReason() == hopv1.Reason_REASON_RESOLVES_TO_ENDPOINT {
				destination = named(hop.GetLeadsTo())
			}
		case reach.KindRoute:
			via = named(hop.GetLeadsTo())
		case reach.KindPeering, reach.KindGateway, reach.KindGatewayBack:
			next = via
			if hop.GetPasses() {
				// A route to a peering attachment names the gateway of the next hop.
				via = cmp.Or(named(hop.GetLeadsTo()), via)
			}
		case reach.KindEgress:
			next = source
		case reach.KindBack, reach.KindIngress, hopkind.Port:
			next = destination
		case reach.KindListener:
			next = g.find(hop.GetSubject(), mapBalancer)
			source = next
		case reach.KindHealth:
			destination = nil
			if targets := slices.Compact(slices.Clone(g.targets[hop.GetSubject()])); len(targets) == 1 {
				destination = g.byID[targets[0]]
			}
		case reach.KindTarget:
			next = cmp.Or(named(hop.GetLeadsTo()), destination)
		case hopkind.API:
			if next = g.find(hop.GetSubject(), mapAPI); next != nil && destination != nil && !slices.Contains(stops, destination.ID) {
				// An endpoint refuses a public API before any network hop is reported.
				stops = append(stops, destination.ID)
			}
		case hopkind.Policies:
			if hop == p.Reason && p.isRefusedByEndpoint {
				next = destination
			}
		case reach.KindLink:
			next = g.find(hop.GetSubject(), mapLink)
			source = next
			destination = g.find(hop.GetLeadsTo(), mapBalancer)
		case hopkind.Integration, hopkind.Server:
			next = g.find(hop.GetSubject(), mapFunction)
		}
		// A hop without an object of its own, such as a stage or a policy, belongs to the last object.
		hop.At = cmp.Or(next, at)
		if !slices.Contains(stops, hop.At.ID) {
			stops = append(stops, hop.At.ID)
			at = hop.At
		}
		if hop.Class() == "bad" && hop.GetKind() != hopkind.Integration {
			return stops[:slices.Index(stops, hop.At.ID)+1]
		}
	}
	return stops
}
