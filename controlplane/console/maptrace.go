package console

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// mapVerdict summarizes a traced request.
type mapVerdict struct {
	// Label is the verdict in a table's cell, and Headline is the verdict above the map.
	Label, Headline string
	// Class is "good", "warn" or "bad".
	Class string
	// severity orders the verdicts from the best to the worst.
	severity int
	// admitted is set if the API is known to accept the request, so that no other host name would do better.
	admitted bool
}

var (
	verdictAllowed          = mapVerdict{"Allowed", "The request is allowed", "good", 0, true}
	verdictBackendUnchecked = mapVerdict{"Backend not checked", "The API accepts the request. Its backend was not checked", "warn", 1, true}
	verdictUnchecked        = mapVerdict{"Not checked", "The request could not be checked completely", "warn", 2, false}
	verdictNeedsCredentials = mapVerdict{"Needs credentials", "The request reaches the API, but lacks credentials", "warn", 3, false}
	verdictFailsOnAWS       = mapVerdict{"Fails on AWS", "The request passes here, but would fail on AWS", "warn", 4, false}
	verdictBackendFails     = mapVerdict{"Backend fails", "The API accepts the request, but cannot reach its backend", "bad", 5, true}
	verdictBlocked          = mapVerdict{"Blocked", "The request is blocked", "bad", 6, false}
	verdictUndeployed       = mapVerdict{"Not deployed", "The API has no stage, so it cannot be called", "bad", 7, false}
)

// mapTrace is the explanation of one request.
type mapTrace struct {
	Verb, URL string
	Verdict   mapVerdict
	// Address is the address that the hops lead to. If the name has several, it is the one with the worst verdict.
	Address string
	// Addresses counts the name's addresses, and Alike counts those that have the same verdict as Address.
	Addresses, Alike int
	Hops             []mapHop
	// Reason is the hop that explains the verdict. It is nil if every hop passes.
	Reason *mapHop
	// Problem explains the verdict if no hop does.
	Problem string
	// NearMisses lists the changes to the request with which the refusing policy would allow it.
	NearMisses []policy.NearMiss
	// arrives is set if the request gets as far as the API.
	arrives bool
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
	case h.GetPasses():
		return "Passes"
	}
	return "Blocks"
}

// Class returns the CSS class of the hop's result.
func (h mapHop) Class() string {
	switch {
	case h.GetIgnored() || h.GetUnchecked():
		return "warn"
	case h.GetPasses():
		return "good"
	}
	return "bad"
}

// asksForCredentials reports whether the hop checks a signature, a token or an API key.
func (h mapHop) asksForCredentials() bool { return h.GetKind() == "caller" || h.GetKind() == "API key" }

// judgePaths returns the trace of the worst path to an API. A client can pick any of a name's addresses, so one
// open path does not make the request succeed.
func judgePaths(api string, paths []*adminv1.ConnectionPath) *mapTrace {
	worst := &mapTrace{Verdict: verdictUnchecked, Problem: "The resolver returned no result for the name."}
	count := map[mapVerdict]int{}
	for i, path := range paths {
		t := judgePath(api, path)
		count[t.Verdict]++
		if i == 0 || t.Verdict.severity > worst.Verdict.severity {
			worst = t
		}
	}
	worst.Addresses = len(paths)
	worst.Alike = count[worst.Verdict]
	return worst
}

func judgePath(api string, path *adminv1.ConnectionPath) *mapTrace {
	t := &mapTrace{Address: path.GetAddress()}
	for _, hop := range path.GetHops() {
		t.Hops = append(t.Hops, mapHop{Hop: hop})
	}
	for _, p := range path.GetRefusal().GetPolicies() {
		if p.GetDecided() {
			t.NearMisses = append(t.NearMisses, evidenceOf(p).NearMisses...)
		}
	}
	first := func(match func(mapHop) bool) int { return slices.IndexFunc(t.Hops, match) }
	arrival := first(func(h mapHop) bool { return h.GetKind() == "API" && h.GetSubject() == api })
	backend := first(func(h mapHop) bool { return h.GetKind() == "integration" || h.GetKind() == "VPC link" })
	blocked := first(func(h mapHop) bool { return h.Class() == "bad" })
	ignored := first(mapHop.GetIgnored)
	unchecked := first(mapHop.GetUnchecked)
	t.arrives = arrival >= 0
	// The API is known to accept the request only if every hop before its backend passes.
	doubt := first(func(h mapHop) bool { return h.Class() != "good" })
	accepted := t.arrives && backend >= 0 && doubt >= backend
	decide := func(verdict mapVerdict, hop int) {
		t.Verdict = verdict
		t.Reason = &t.Hops[hop]
	}
	switch {
	case blocked >= 0 && accepted:
		decide(verdictBackendFails, blocked)
	case blocked >= 0 && ignored < 0 && t.Hops[blocked].asksForCredentials():
		// The same caller may get through with credentials, so "Blocked" would promise too much.
		decide(verdictNeedsCredentials, blocked)
	case blocked >= 0:
		decide(verdictBlocked, blocked)
	case ignored >= 0:
		decide(verdictFailsOnAWS, ignored)
	case unchecked >= 0 && accepted:
		decide(verdictBackendUnchecked, unchecked)
	case unchecked >= 0:
		decide(verdictUnchecked, unchecked)
	case !t.arrives || !path.GetReached():
		t.Verdict = verdictUnchecked
		t.Problem = "Something other than this API answers the request."
	default:
		t.Verdict = verdictAllowed
	}
	return t
}

// betterThan reports whether t's host name serves the caller better than the name of another trace. A name that
// leads somewhere else, such as out of the simulated network, never wins: it would hide what blocks the API.
func (t *mapTrace) betterThan(other *mapTrace) bool {
	switch {
	case t.arrives != other.arrives:
		return t.arrives
	case t.arrives && t.Verdict != other.Verdict:
		return t.Verdict.admitted || t.Verdict.severity < other.Verdict.severity
	}
	return t.Verdict == verdictBlocked && len(t.Hops) > len(other.Hops)
}

// locate assigns each hop to an object, and returns the IDs of the objects that the request visits, in order. The
// list ends at the object that blocks the request. Objects of other accounts are added to the graph as stubs.
func (t *mapTrace) locate(g *mapGraph, caller *mapObject) []string {
	stops := []string{caller.ID}
	// A leg is one TCP connection. It leads from source to destination, perhaps via a gateway or a peering connection.
	source := caller
	destination := g.byID[g.ownerOf(t.Address, cmp.Or(caller.Parent, caller.ID))]
	var via *mapObject
	named := func(text string) *mapObject {
		id := networkID().FindString(text)
		if id == "" {
			return nil
		}
		prefix, _, _ := strings.Cut(id, "-")
		kind := map[string]mapKind{"vpce": mapEndpoint, "tgw": mapGateway, "pcx": mapPeering}[prefix]
		return g.add(mapObject{ID: id, Kind: kind, Stub: true})
	}
	at := caller
	for i := range t.Hops {
		hop := &t.Hops[i]
		var next *mapObject
		switch hop.GetKind() {
		case "name":
			if strings.Contains(hop.GetDetail(), " of vpce-") && hop.GetPasses() {
				destination = named(hop.GetDetail())
			}
		case "route":
			via = named(hop.GetDetail())
		case "peering", "transit gateway", "transit gateway, return":
			next = via
		case "egress rules":
			next = source
		case "return route", "ingress rules", "port":
			next = destination
		case "listener":
			next = g.find(hop.GetSubject(), mapBalancer)
			source = next
		case "target health":
			destination = nil
			if targets := slices.Compact(slices.Clone(g.targets[hop.GetSubject()])); len(targets) == 1 {
				destination = g.byID[targets[0]]
			}
		case "target":
			next = cmp.Or(named(hop.GetDetail()), destination)
		case "API":
			if next = g.find(hop.GetSubject(), mapAPI); next != nil && destination != nil && !slices.Contains(stops, destination.ID) {
				// An endpoint refuses a public API before any network hop is reported.
				stops = append(stops, destination.ID)
			}
		case "VPC link":
			next = g.find(hop.GetSubject(), mapLink)
			source = next
			destination = g.find(strings.TrimPrefix(hop.GetDetail(), "leads to the load balancer "), mapBalancer)
		case "integration":
			next = g.find(hop.GetSubject(), mapFunction)
		}
		// A hop without an object of its own, such as a stage or a policy, belongs to the last object.
		hop.At = cmp.Or(next, at)
		if !slices.Contains(stops, hop.At.ID) {
			stops = append(stops, hop.At.ID)
			at = hop.At
		}
		if hop.Class() == "bad" && hop.GetKind() != "integration" {
			return stops[:slices.Index(stops, hop.At.ID)+1]
		}
	}
	return stops
}
