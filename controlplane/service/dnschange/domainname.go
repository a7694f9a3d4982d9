package dnschange

import (
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/rdata"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the domain of the CloudFront distributions in front of edge-optimized domain names, and its
// hosted zone ID on AWS.
const (
	DistributionDomain = "cloudfront.net"
	DistributionZone   = "Z2FDTNDATAQYW2"
)

// OfDomain returns the DNS change records for a write to a custom domain name. They cover the host names
// that API Gateway generates for it: the regional name and the CloudFront distribution's name. before is
// nil for a create, and after is nil for a delete.
func (l *Ledger) OfDomain(v *state.View, before, after *apigatewayv1.DomainName, key state.Key) []*statev1.Record {
	var out []*statev1.Record
	if c := l.ofNames(v, key, regionalNames(before), regionalNames(after)); c != nil {
		out = append(out, c)
	}
	had, has := before.GetDistributionDomainName(), after.GetDistributionDomainName()
	if had == has {
		return out
	}
	if had != "" {
		out = append(out, l.distribution(v, key, had, false))
	}
	if has != "" {
		out = append(out, l.distribution(v, key, has, true))
	}
	return out
}

func regionalNames(d *apigatewayv1.DomainName) nameSet {
	names := nameSet{}
	if name := d.GetRegionalDomainName(); name != "" {
		names[name+"."] = []string{publicEdgeAddress}
	}
	return names
}

// distribution returns the DNS change that creates or removes the host name of a CloudFront distribution.
// Each such name is a public zone of its own, so that the rest of cloudfront.net still resolves through its
// real name servers.
func (l *Ledger) distribution(v *state.View, key state.Key, name string, exists bool) *statev1.Record {
	apex, ttl := name+".", positiveTTL(v)
	soa := &statev1.RRset{Ttl: ttl, Values: []string{rdata.NameServer(0) + " " + rdata.Hostmaster + " 1 7200 900 1209600 60"}}
	records := []*statev1.RecordChange{
		{Name: apex, Type: "SOA", After: soa},
		{Name: apex, Type: "A", After: rrset(ttl, []string{publicEdgeAddress})},
	}
	if !exists {
		for _, r := range records {
			r.Before, r.After = r.After, nil
		}
	}
	c := l.OfRecords(v, records)
	c.Comment = "Names of " + key.ID
	c.Subject = key.ID
	c.Account = key.Account
	c.Region = key.Region
	c.Zone = &statev1.ZoneRef{Id: DistributionZone, Name: apex}
	return Record(c)
}
