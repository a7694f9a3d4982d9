package route53

import (
	"strings"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/dnsprop/rdata"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/aws/placeholder"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func readAlias(in *route53v1.AliasTarget) (*statev1.ZoneAlias, error) {
	if in.GetHostedZoneId() == "" || in.DnsName == nil || in.EvaluateTargetHealth == nil {
		return nil, invalidInput("Invalid request: an alias target needs HostedZoneId, DNSName and EvaluateTargetHealth")
	}
	name, err := rdata.Owner(in.GetDnsName())
	if err != nil {
		return nil, invalidBatch([]string{"The alias target name '" + in.GetDnsName() + "': " + err.Error()})
	}
	return &statev1.ZoneAlias{
		HostedZoneId: bareID(in.GetHostedZoneId(), "hostedzone"), DnsName: name, EvaluateTargetHealth: in.GetEvaluateTargetHealth(),
	}, nil
}

// checkAlias validates the target of an alias record. The target must lie in the hosted zone that the alias
// names, and must exist if that is the alias's own zone. The name of a VPC endpoint or an API need not
// exist, because it may be created later.
func (b *batch) checkAlias(set *statev1.ResourceRecordSet) {
	target := set.GetAlias()
	what := "Tried to create an alias that targets " + rdata.Shown(target.GetDnsName()) + ", type " + set.GetType() +
		" in zone " + target.GetHostedZoneId()
	apex, known := b.aliasZone(target)
	switch {
	case placeholder.OccursIn(target.GetDnsName() + target.GetHostedZoneId()):
		// The target stands for a resource that Postern lacks, so its zone is unknown.
	case !known || !rdata.Within(target.GetDnsName(), apex):
		b.refuse("%s, but the alias target name does not lie within the target zone", what)
	case target.GetHostedZoneId() == b.zone.GetId():
		switch {
		case set.GetType() == "NS" || set.GetType() == "SOA":
			b.refuse("%s, but a set of that type cannot be an alias", what)
		case !b.has(target.GetDnsName(), set.GetType()):
			b.conflict("%s, but that target was not found", what)
		}
	case set.GetType() != "A" && set.GetType() != "AAAA":
		b.refuse("%s, but that target has addresses only", what)
	}
}

// aliasZone returns the apex of the hosted zone that an alias record points to. The possible zones are the
// alias's own zone, a region's zone for VPC endpoints, APIs or load balancers, and CloudFront's zone.
func (b *batch) aliasZone(target *statev1.ZoneAlias) (apex string, ok bool) {
	if target.GetHostedZoneId() == b.zone.GetId() {
		return b.zone.GetName(), true
	}
	if b.loadsExisting {
		// AWS has accepted the alias, and has more zones than Postern knows.
		return target.GetDnsName(), true
	}
	if target.GetHostedZoneId() == dnschange.DistributionZone {
		return dnschange.DistributionDomain + ".", true
	}
	labels := strings.Split(target.GetDnsName(), ".")
	for i := range labels {
		for _, network := range []bool{false, true} {
			if envelope.IsRegion(labels[i]) && target.GetHostedZoneId() == dnschange.BalancerZone(labels[i], network) {
				return loadbalancer.Domain(labels[i], network) + ".", true
			}
		}
		if i+2 >= len(labels) || labels[i] != "execute-api" && labels[i+2] != "vpce" || !envelope.IsRegion(labels[i+1]) {
			continue
		}
		region := labels[i+1]
		switch target.GetHostedZoneId() {
		case dnschange.EndpointZone(region), dnschange.StatedEndpointZone(b.view, region):
			// The endpoints of all services share the zone.
			return strings.TrimPrefix(partition.EndpointDomain(region), "execute-api.") + ".", true
		case dnschange.APIZone(region):
			return dnschange.APIDomain(region) + ".", true
		}
	}
	return "", false
}

// aliasedName returns the name whose records an alias serves. In an alias to a load balancer, the prefix
// "dualstack." selects the same IPv4 addresses as the balancer's own name.
func aliasedName(target *statev1.ZoneAlias) string {
	if name, ok := strings.CutPrefix(target.GetDnsName(), "dualstack."); ok && loadbalancer.IsHost(name) {
		return name
	}
	return target.GetDnsName()
}
