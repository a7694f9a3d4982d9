package route53

import (
	"cmp"
	"context"
	"hash/fnv"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/rdata"
	dnszone "github.com/posternhq/postern/dnsprop/zone"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Explainer returns what one place of a DNS server answers to a question.
type Explainer func(context.Context, *dnsv1.Question) (*dnsv1.PlaceAnswer, error)

// WithExplainer lets TestDNSAnswer follow the health of records, which only DNS servers know.
func WithExplainer(explain Explainer) Option {
	return func(s *server) { s.explain = explain }
}

// TestDNSAnswer returns the answer that an authoritative name server would give now. It computes the answer
// from the same changes, times and faults as the name server, and asks that server only about health. The
// resolver's address determines which name server answers. If that server is down, the next one answers.
func (s *server) TestDNSAnswer(ctx context.Context, req *route53v1.TestDNSAnswerRequest) (*route53v1.TestDNSAnswerResponse, error) {
	first, err := firstAuthority(req)
	if err != nil {
		return nil, err
	}
	rtype, ok := rdata.Type(req.GetRecordtype())
	if !ok {
		return nil, invalidInput("The record type '%s' is not one of %s", req.GetRecordtype(), strings.Join(rdata.Types(), ", "))
	}
	name, err := rdata.Owner(req.GetRecordname())
	if err != nil {
		return nil, invalidInput("Invalid record name '%s': %v", req.GetRecordname(), err)
	}
	v, c, r, err := service.ReadRecord(ctx, s.cfg, findZone, req.GetHostedzoneid())
	if err != nil {
		return nil, err
	}
	z := r.GetHostedZone()
	switch {
	case z.GetPrivate():
		return nil, invalidInput("The hosted zone %s is private: only public hosted zones can be tested", z.GetId())
	case !rdata.Within(name, z.GetName()):
		return nil, invalidInput("The name %s is not in the hosted zone %s", name, z.GetId())
	}
	set, err := zonesFor(v, c, z)
	if err != nil {
		return nil, err
	}
	set.Seed = v.Settings().GetDnsSeed() + s.tests.Add(1)
	at := set.At(s.cfg.Now())
	for i := range propagation.Authorities {
		authority := (first + i) % propagation.Authorities
		condition := set.Condition(name, authority, at)
		if condition == dnszone.Down && i+1 < propagation.Authorities {
			continue
		}
		answer := &route53v1.TestDNSAnswerResponse{
			Nameserver: new(strings.TrimSuffix(rdata.NameServer(authority), ".")),
			RecordName: new(strings.TrimSuffix(rdata.Shown(name), ".")),
			RecordType: new(req.GetRecordtype()),
			Protocol:   new("UDP"),
		}
		code := "SERVFAIL"
		if condition == dnszone.Answering {
			if s.explain != nil && isRouted(set, name, rtype, authority, at) {
				question := &dnsv1.Question{Name: req.GetRecordname(), Type: req.GetRecordtype(), Place: propagation.AuthorityName(authority)}
				explained, err := s.explain(ctx, question)
				if err != nil {
					return nil, err
				}
				set.UnhealthyRecords = unhealthyRecords(explained)
			}
			code, answer.RecordData = answerOf(set, name, rtype, authority, at)
		}
		answer.ResponseCode = new(code)
		return answer, nil
	}
	panic("no authority")
}

// isRouted reports whether a routing policy takes part in an answer.
func isRouted(set *dnszone.Set, name string, rtype uint16, authority int, at int64) bool {
	z := set.Serving(name, authority, at)
	return z != nil && set.Lookup(z, name, rtype, authority, at, dnszone.Client{}).Decision != nil
}

// unhealthyRecords returns the unhealthy records that a name server meets before it follows a CNAME.
func unhealthyRecords(explained *dnsv1.PlaceAnswer) map[string]bool {
	unhealthy := map[string]bool{}
	for _, outcome := range explained.GetOutcomes() {
		for _, choice := range cmp.Or(outcome.GetLinks()...).GetChoices() {
			unhealthy[choice.GetRecord()] = !choice.GetHealthy()
		}
	}
	return unhealthy
}

// firstAuthority returns the index of the name server that the request's resolver asks first. The index is
// a hash of the resolver's IP address, or 0 if the request gives none.
func firstAuthority(req *route53v1.TestDNSAnswerRequest) (int, error) {
	for _, text := range []*string{req.Resolverip, req.Edns0Clientsubnetip} {
		if text == nil {
			continue
		}
		if _, err := netip.ParseAddr(*text); err != nil {
			return 0, invalidInput("'%s' is not an IP address", *text)
		}
	}
	if req.Resolverip == nil {
		return 0, nil
	}
	h := fnv.New32a()
	// Writing to a hash cannot fail.
	_, _ = h.Write([]byte(req.GetResolverip()))
	return int(h.Sum32() % propagation.Authorities), nil
}

// zonesFor returns the zones needed to answer queries in a user's public zone:
// the zone itself, and the names of APIs, endpoints and load balancers to which its aliases point.
func zonesFor(v *state.View, c service.Caller, z *statev1.HostedZone) (*dnszone.Set, error) {
	targets := map[string]bool{}
	for r := range setsOf(v, c, z) {
		if a := r.GetRrset().GetAlias(); a != nil && !rdata.Within(a.GetDnsName(), z.GetName()) {
			targets[aliasedName(a)] = true
		}
	}
	settings := v.Settings()
	profile, err := propagation.ResolveProfile(settings.GetDnsProfile(), settings.GetCustomDnsProfile())
	if err != nil {
		return nil, err
	}
	base := &dnszone.Set{
		Clock:       propagation.ClockOf(settings.GetDnsClock()),
		PositiveTTL: profile.PositiveTTL,
		NegativeTTL: profile.NegativeTTL,
		Faults:      dnschange.Faults(v),
	}
	var changes []*dnszone.Change
	var regions []string
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		change := r.GetDnsChange()
		of := change.GetZone()
		switch {
		case (of.GetName() == z.GetName() || targets[of.GetName()]) && !of.GetPrivate():
		case of == nil && slices.ContainsFunc(change.GetRecords(), func(r *statev1.RecordChange) bool { return targets[r.GetName()] }):
			regions = append(regions, change.GetRegion())
		default:
			continue
		}
		c, err := dnszone.NewChange(&dnsv1.Change{Change: change, Index: r.GetCreateIndex(), ModifyIndex: r.GetModifyIndex()})
		if err != nil {
			return nil, err
		}
		changes = append(changes, c)
	}
	edit := base.Edit(regions)
	for _, c := range changes {
		edit.Put(c)
	}
	return edit.Set(0), nil
}

// answerOf returns the response code and the record data of an answer. It does
// not follow a CNAME.
func answerOf(set *dnszone.Set, name string, rtype uint16, authority int, at int64) (code string, data []string) {
	z := set.Serving(name, authority, at)
	if z == nil {
		return "REFUSED", nil
	}
	answer := set.Lookup(z, name, rtype, authority, at, dnszone.Client{})
	switch {
	case !answer.Exists:
		return "NXDOMAIN", nil
	case answer.Cut != "":
		// The name is delegated to other name servers, so the answer is a referral without data.
		return "NOERROR", nil
	}
	for _, a := range answer.RRset.Addresses {
		data = append(data, a.String())
	}
	for _, rr := range answer.RRset.Data {
		data = append(data, rdata.Value(rr))
	}
	return "NOERROR", data
}
