package trace

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/ask"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/display/dnswords"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// followName resolves the target's name as the client would, and follows each resulting address.
func (t *trace) followName() error {
	host := t.target.host
	if address, ok := parseAddress(host); ok {
		return t.followAddress(t.newPath(host), address, nil)
	}
	var err error
	if t.client.function != nil && servicehost.IsService(host) || t.isProgramsAWSCall() {
		err = t.followHost()
	} else {
		err = t.followAnswers()
	}
	if t.client.inVPC {
		t.addDoubtAboutDHCP()
	}
	return err
}

// addDoubtAboutDHCP leaves the name unchecked if the client would ask another DNS server on AWS.
func (t *trace) addDoubtAboutDHCP() {
	options := t.client.at.DHCPOptions(t.view)
	if server := reach.OtherDNSServer(options); server != "" {
		t.addDoubtAboutName("on AWS, the DHCP options " + options.GetDhcpOptionsId() + " make the client ask the DNS server " + server +
			", which may give another answer: Postern asks the VPC's own resolver")
	}
}

// followAnswers asks the client's resolver for the target's name, and follows each answer.
func (t *trace) followAnswers() error {
	question := &dnsv1.Question{Name: t.target.host, Type: "A", Place: t.client.resolver(), FollowRules: true, AllDraws: true}
	question.Routing = t.survey != nil
	explained, err := ask.ExplainName(t.ctx, t.cfg.Questions, t.view, question)
	if err != nil {
		return err
	}
	t.passAnswers(explained)
	if hop, isUnknown := t.unknownRecord(); isUnknown {
		addHops(t.newPath(t.target.host), hop)
		return nil
	}
	faulty := lookupFaultHop(explained)
	if faulty != nil && !faulty.GetPasses() {
		t.newPath(t.target.host).Hops = []*adminv1.Hop{faulty}
		return nil
	}
	if err := t.followExplanation(explained); err != nil {
		return err
	}
	hops := t.degradedLookupHops(explained)
	if faulty != nil {
		hops = slices.Insert(hops, 0, faulty)
	}
	for _, p := range t.response.GetPaths() {
		p.Hops = slices.Insert(p.Hops, 0, hops...)
	}
	return nil
}

// followExplanation follows the answers of the DNS servers.
func (t *trace) followExplanation(explained *adminv1.ExplainNameResponse) error {
	if t.survey != nil {
		found, err := t.followCandidates(explained)
		if stopped := t.followForwardings(explained); found || stopped || err != nil {
			return err
		}
	}
	var outcomes []*dnsv1.Outcome
	for _, server := range explained.GetServers() {
		outcomes = append(outcomes, server.GetExplanation().GetPlaces()[0].GetOutcomes()...)
	}
	if err := t.followOutcomes(outcomes); err != nil {
		return err
	}
	if unreached := explained.GetUnreached(); len(unreached) > 0 {
		t.addDoubtAboutName("these DNS servers could not be asked, and may give another answer: " + ask.Listed(unreached))
	}
	return nil
}

// addDoubtAboutName begins every path with an unchecked hop.
func (t *trace) addDoubtAboutName(detail string) {
	for _, p := range t.response.GetPaths() {
		doubt := &adminv1.Hop{Kind: hopkind.Name, Subject: t.target.host, Passes: true, Unchecked: true, Detail: detail}
		p.Hops = slices.Insert(p.Hops, 0, doubt)
	}
}

// followOutcomes follows each answer that the client's resolver can give. There are several while a DNS change is
// propagating, because the name servers then disagree, and if a routing policy draws its records.
func (t *trace) followOutcomes(outcomes []*dnsv1.Outcome) error {
	host := t.target.host
	isRefused := func(o *dnsv1.Outcome) bool { return o.GetResult().GetRcode() == "REFUSED" }
	// A survey says whether it is about an AWS call, and neither a load balancer nor an integration uses an SDK.
	isOwnQuestion := t.survey == nil && t.balancers == 0 && t.verifier == nil
	if len(outcomes) > 0 && isRefused(outcomes[0]) && isOwnQuestion && t.leadsFromProgramToService() {
		return t.followAsAWSCall()
	}
	followed := map[string]bool{}
	followedHost := false
	for _, o := range outcomes {
		if o.GetResult() == nil {
			server := ""
			if links := o.GetLinks(); len(links) > 0 {
				server = links[len(links)-1].GetForwarded()
			}
			addUnchecked(t.newPath(host), hopkind.Name, host, "is forwarded to the DNS server "+server+
				", which was not asked: to follow the request, give the address that this server returns as the target")
			continue
		}
		if t.client.function != nil && isRefused(o) && !servicehost.IsAWS(host) {
			if !followedHost {
				followedHost = true
				if err := t.followHost(); err != nil {
					return err
				}
			}
			continue
		}
		addresses := addressesIn(o.GetResult().GetRecords())
		if len(addresses) == 0 && !followed[host] {
			followed[host] = true
			p := t.newPath(host)
			addHops(p, t.unresolvedHop(o))
		}
		for _, address := range addresses {
			if followed[address.String()] {
				continue
			}
			followed[address.String()] = true
			p := t.newPath(address.String())
			resolved := &reach.Hop{Kind: hopkind.Name, Subject: host, Passes: true, Detail: dnswords.Resolution(o, address.String())}
			if err := t.followAddress(p, address, resolved); err != nil {
				return err
			}
		}
	}
	return nil
}

// addressesIn returns the addresses of the A records among records, which are in zone file format.
func addressesIn(records []string) (addresses []netip.Addr) {
	for _, record := range records {
		if fields := strings.Fields(record); len(fields) == 5 && fields[3] == "A" {
			if address, ok := parseAddress(fields[4]); ok {
				addresses = append(addresses, address)
			}
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses
}

func parseAddress(s string) (netip.Addr, bool) {
	address, err := netip.ParseAddr(s)
	return address, err == nil
}
