package agreement

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// forwarding says how the spoke's Resolver rule reaches the hub. Each number is the index of a zone.
type forwarding struct {
	// Outbound holds the zones of the outbound endpoint's interfaces, and Targets those of the rule's targets.
	Outbound, Targets []int
}

// forwardingOf returns the forwarding of a world. Every run has sound hubs, and both kinds of hubs that need one zone.
func forwardingOf(world int) forwarding {
	all := []forwarding{
		{Outbound: []int{0, 1}, Targets: []int{0}},
		{Outbound: []int{0, 1}, Targets: []int{1}},
		{Outbound: []int{1, 0}, Targets: []int{1, 0}},
		{Outbound: []int{1, 1}, Targets: []int{0, 1}},
		{Outbound: []int{0, 0}, Targets: []int{0, 1}},
	}
	return all[(uint64(world)+*seedFlag)%uint64(len(all))]
}

var resolverChanges = []*change{
	{
		name:    "Resolver rule loses its attachment",
		apply:   injectOutage("attachment %s down", "HubAttachment"),
		affects: plainRequest().from("spoke"),
		stopsAt: hopkind.Outage,
	},
}

// dropsLookup reports whether a path ends because no DNS server responds to the client.
func dropsLookup(p *adminv1.ConnectionPath) bool {
	return slices.ContainsFunc(p.GetHops(), func(hop *adminv1.Hop) bool {
		isOfDNSServer := hop.GetKind() == hopkind.Fault && strings.HasPrefix(hop.GetSubject(), "dns")
		return !hop.GetPasses() && (isOfDNSServer || strings.Contains(hop.GetDetail(), "resolver does not respond"))
	})
}

// loss says what is down. The test derives the right result of each lookup from it, without asking Postern.
type loss struct{ secondZone, region, attachment bool }

func lossUnder(f *fault) loss {
	return loss{secondZone: f.name == zoneIsDown, region: f.name == regionIsDown}
}

// These are the results of lookups.
const (
	resolves = "NOERROR"
	fails    = "SERVFAIL"
	silent   = ""
)

// forwarded returns the result of a lookup that the spoke's resolver forwards to the hub.
func (l loss) forwarded(f forwarding) string {
	survivesZone := slices.Contains(f.Outbound, 0) && slices.Contains(f.Targets, 0)
	switch {
	case l.region:
		return silent
	case l.attachment, l.secondZone && !survivesZone:
		return fails
	}
	return resolves
}

// direct returns the result of a query to the inbound endpoint's address in a zone.
func (l loss) direct(zone int, crossesAttachment bool) string {
	if l.region || l.secondZone && zone == 1 || l.attachment && crossesAttachment {
		return silent
	}
	return resolves
}

// runLookupScenario compares lookups in a healthy world, and while the hub's attachment is down.
func (r *run) runLookupScenario(w *world) {
	r.compareLookups(w, loss{})
	w.apply(resolverChanges[0])
	r.compareLookups(w, loss{attachment: true})
	w.revert(len(w.applied) - 1)
}

// compareLookups checks real lookups of the private API's name, their explanation and their survey against the loss.
func (r *run) compareLookups(w *world, l loss) {
	name := w.id(privateAPI) + apiDomain
	expect := func(what, got, want string) {
		if got != want {
			r.tally.add(labelDisagreement)
			r.Errorf("seed %d, world %d, %+v, %+v: %s: got %q, want %q", *seedFlag, w.index, w.Forwarding, l, what, got, want)
		}
	}
	inSpoke := &adminv1.EnsureClientRequest{Vpc: w.id("Spoke"), Subnet: w.id("SpokeSubnet0")}
	spoke := must(w.cluster.admin.EnsureClient(w.ctx, inSpoke))
	onPremises := must(w.cluster.admin.EnsureClient(w.ctx, &adminv1.EnsureClientRequest{Vpc: "onprem", Routes: []string{w.id("Hub")}}))
	r.cluster.wait(nil)

	want := l.forwarded(w.Forwarding)
	expect("the forwarded lookup", lookUp(spoke, spoke.GetResolver(), name, want), want)
	question := &dnsv1.Question{Name: name, Place: w.id("Spoke") + "/" + w.Zones[0], FollowRules: true}
	explained := retry(func() (*adminv1.ExplainNameResponse, error) {
		return w.cluster.admin.ExplainName(w.ctx, &adminv1.ExplainNameRequest{Question: question})
	})
	for _, o := range explained.GetServers()[0].GetExplanation().GetPlaces()[0].GetOutcomes() {
		expect("its explanation", o.GetResult().GetRcode(), want)
	}
	if want != silent {
		request := &adminv1.ExplainConnectionRequest{Client: inSpoke.GetVpc(), Subnet: inSpoke.GetSubnet(), Target: name + ":443", Survey: true}
		surveyed := retry(func() (*adminv1.ExplainConnectionResponse, error) {
			return w.cluster.admin.ExplainConnection(w.ctx, request)
		})
		expect("its survey", summarizeSurvey(surveyed, name), w.expectedSurvey(want))
	}
	for zone := range w.Zones {
		address := fmt.Sprintf("%s.%d.53", w.Networks["Hub"], zone)
		for _, client := range []*adminv1.EnsureClientResponse{spoke, onPremises} {
			want := l.direct(zone, client == spoke)
			expect("the query from "+client.GetAddress()+" to "+address, lookUp(client, client.GetInboundResolvers()[address], name, want), want)
		}
	}
}

// retry repeats a question that a DNS server on a loaded machine has answered too late.
func retry[T any](ask func() (T, error)) T {
	for range maxAttempts {
		if answer, err := ask(); err == nil {
			return answer
		}
	}
	return must(ask())
}

// summarizeSurvey returns the result of a name's lookup, followed by the Resolver endpoints with their zones.
func summarizeSurvey(response *adminv1.ExplainConnectionResponse, name string) string {
	summary := resolves
	if slices.ContainsFunc(response.GetPaths(), func(p *adminv1.ConnectionPath) bool { return p.GetAddress() == name && !p.GetReached() }) {
		summary = fails
	}
	for _, d := range response.GetSurvey().GetDependencies() {
		if d.GetKind() == adminv1.DependencyKind_DEPENDENCY_KIND_RESOLVER_ENDPOINT {
			summary += fmt.Sprint(" ", d.GetName(), slices.Sorted(slices.Values(d.GetZones())))
		}
	}
	return summary
}

func (w *world) expectedSurvey(result string) string {
	endpoint := func(logical string, indexes []int) string {
		var zones []string
		for _, i := range slices.Compact(slices.Sorted(slices.Values(indexes))) {
			zones = append(zones, w.Zones[i])
		}
		return fmt.Sprint(" ", w.id(logical), zones)
	}
	return result + endpoint("Outbound", w.Forwarding.Outbound) + endpoint("Inbound", w.Forwarding.Targets)
}

// lookUp sends a real query from a client to a server's address on this host, and returns the result. It gives up early
// only if silence is expected, so that a slow response cannot cause a disagreement.
func lookUp(from *adminv1.EnsureClientResponse, server, name, expected string) string {
	client := dns.Client{Timeout: timeout}
	if expected == silent {
		client.Timeout = silence
	}
	client.Dialer = &net.Dialer{LocalAddr: &net.UDPAddr{IP: net.ParseIP(from.GetBindAddress())}, Timeout: client.Timeout}
	response, _, err := client.Exchange(new(dns.Msg).SetQuestion(name+".", dns.TypeA), fmt.Sprintf("%s:%d", server, from.GetDnsPort()))
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return silent
	}
	return dns.RcodeToString[must(response, err).Rcode]
}
