package dnschange

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/rdata"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// balancerZones holds the ids of AWS's hosted zones for the application and the network load balancers of
// a region. Tools such as Terraform have these ids built in.
var balancerZones = map[string]struct{ application, network string }{
	"ap-northeast-1": {"Z14GRHDCWA56QT", "Z31USIVHYNEOWT"},
	"ap-southeast-1": {"Z1LMS91P8CMLE5", "ZKVM4W9LS7TM"},
	"ap-southeast-2": {"Z1GM3OXH4ZPM65", "ZCT6FZBF4DROD"},
	"eu-central-1":   {"Z215JYRZR1TBD5", "Z3F0SRJ5LGBH90"},
	"eu-west-1":      {"Z32O12XQLNTSW2", "Z2IFOLAFXWLO4F"},
	"eu-west-2":      {"ZHURV8PSTC4K8", "ZD4D7Y8KGAS4G"},
	"us-east-1":      {"Z35SXDOTRQ7X7K", "Z26RNL4JYFTOTI"},
	"us-east-2":      {"Z3AADJGX6KTTL2", "ZLMOA37VPKANP"},
	"us-west-1":      {"Z368ELLRRE2KJ0", "Z24FKFUX50B4VW"},
	"us-west-2":      {"Z1H1FL5HABSF5", "Z18D5FSROUN65G"},
}

// BalancerZone returns the id of the hosted zone that contains the names of a region's application load
// balancers, or of its network load balancers. If AWS's id is not known, it is made up.
func BalancerZone(region string, network bool) string {
	kind, id := "application", balancerZones[region].application
	if network {
		kind, id = "network", balancerZones[region].network
	}
	return cmp.Or(id, "Z"+strings.ToUpper(strings.TrimPrefix(service.DerivedID("zone", kind, region), "zone-")[:13]))
}

// OfBalancer returns the DNS change record for a write to a load balancer, or nil if its addresses stay the
// same. before is nil for a create, and after is nil for a delete.
//
// Each balancer's name is a public zone of its own, so that the names of real load balancers still resolve
// through their real name servers. As on AWS, the zone also has the name with the prefix "dualstack.".
func (l *Ledger) OfBalancer(v *state.View, before, after *statev1.LoadBalancer, key state.Key) *statev1.Record {
	had, has := balancerAddresses(before), balancerAddresses(after)
	if slices.Equal(had, has) {
		return nil
	}
	b := cmp.Or(after, before).GetBalancer()
	apex := strings.ToLower(b.GetDnsName()) + "."
	ttl := positiveTTL(v)
	soa := &statev1.RRset{Ttl: ttl, Values: []string{rdata.NameServer(0) + " " + rdata.Hostmaster + " 1 7200 900 1209600 60"}}
	var records []*statev1.RecordChange
	switch {
	case before == nil:
		records = append(records, &statev1.RecordChange{Name: apex, Type: "SOA", After: soa})
	case after == nil:
		records = append(records, &statev1.RecordChange{Name: apex, Type: "SOA", Before: soa})
	}
	for _, name := range []string{apex, "dualstack." + apex} {
		records = append(records, &statev1.RecordChange{Name: name, Type: "A", Before: rrset(ttl, had), After: rrset(ttl, has)})
	}
	c := l.OfRecords(v, records)
	c.Comment = "Names of the load balancer " + key.ID
	c.Subject = b.GetLoadBalancerArn()
	c.Account = key.Account
	c.Region = key.Region
	c.Zone = &statev1.ZoneRef{Id: b.GetCanonicalHostedZoneId(), Name: apex}
	return Record(c)
}

// balancerAddresses returns the sorted addresses to which a load balancer's name resolves.
func balancerAddresses(b *statev1.LoadBalancer) []string {
	var all []string
	for _, i := range b.GetInterfaces() {
		if !i.GetWithdrawn() {
			all = append(all, cmp.Or(i.GetPublicAddress(), i.GetAddress()))
		}
	}
	slices.Sort(all)
	return all
}
