package checktarget

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/vpc/topology"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// publicAPIAddress is the address to which the names of public APIs resolve.
	publicAPIAddress = "127.0.0.1"
	httpsPort        = 443
)

type destinations = map[string]*dnsv1.CheckDestination

// addCheckers adds the places from which an endpoint check connects, and their destinations.
func addCheckers(v *state.View, account string, m *dnsv1.HealthCheck) {
	if usesRealAddresses(v) {
		// Every address belongs to the real network, so there is no destination.
		m.Checkers = []*dnsv1.Checker{{}}
		return
	}
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		if p := r.GetPlace(); p.GetKind() == "edge" {
			m.EdgePort = cmp.Or(m.EdgePort, p.GetVpcPort())
		}
	}
	config := m.GetCheck().GetHealthCheckConfig()
	if config.GetHealthCheckSourceId() == "" {
		m.Checkers = []*dnsv1.Checker{{Destinations: publicDestinations(v, account, config)}}
		return
	}
	source := v.Get(state.Key{Type: statev1.Type_TYPE_HEALTH_CHECK_SOURCE, Account: account, ID: config.GetHealthCheckSourceId()})
	for _, from := range reach.SourceInterfaces(v, source) {
		m.Vpc = from.VPC().GetId()
		m.Region = from.VPC().GetRegion()
		m.Checkers = append(m.Checkers, &dnsv1.Checker{
			Zone:         from.Zone(),
			Address:      from.Address().String(),
			Destinations: privateDestinations(v, from, config),
		})
	}
}

// privateDestinations traces the connections from an interface to each address that a check may have to probe. Only DNS
// servers know to which addresses a name resolves.
func privateDestinations(v *state.View, from reach.Interface, config *route53v1.HealthCheckConfig) destinations {
	addresses := []string{config.GetIpAddress()}
	if config.GetIpAddress() == "" {
		network := reach.Topology(v)
		own := network.VPC(from.VPC().GetId())
		addresses = slices.Collect(maps.Keys(own.GetInterfaces()))
		for _, id := range network.Neighbours(own) {
			addresses = slices.AppendSeq(addresses, maps.Keys(network.VPC(id).GetInterfaces()))
		}
	}
	all := destinations{}
	for _, address := range addresses {
		if leg, ok := reach.ToAddress(v, from, address, config.GetPort()); ok {
			all[address] = destination(leg, from.VPC().GetAccount())
		}
	}
	return all
}

// publicDestinations traces the connections from the internet to public APIs and to internet-facing load balancers.
func publicDestinations(v *state.View, account string, config *route53v1.HealthCheckConfig) destinations {
	all := destinations{publicAPIAddress: publicAPI(v, config)}
	for r := range v.All(statev1.Type_TYPE_LOAD_BALANCER) {
		b := reach.BalancerOf(v, r)
		if b == nil || b.GetBalancer().GetScheme() != balancing.InternetFacing {
			continue
		}
		for i, node := range b.Nodes {
			leg := b.FromOutside(netip.Addr{}, node, config.GetPort(), true)
			all[b.GetInterfaces()[i].GetPublicAddress()] = destination(leg, account)
		}
	}
	return all
}

func publicAPI(v *state.View, config *route53v1.HealthCheckConfig) *dnsv1.CheckDestination {
	region := publicAPIRegion(v, hostOf(config))
	path := &edgev1.Path{}
	switch lost := reach.Outages(v).InRegion(region).Total(); {
	case config.GetPort() != httpsPort:
		path.Failure = "public APIs respond only on port 443"
	case lost != nil:
		path.Failure = fmt.Sprintf("the fault %q is in force", lost.GetFault())
	default:
		path.To = &edgev1.Socket{Address: publicAPIAddress}
	}
	return &dnsv1.CheckDestination{Path: path, Region: region}
}

// publicAPIRegion returns the region of the public API or custom domain name with a host name. It returns "" unless
// there is exactly one such region.
func publicAPIRegion(v *state.View, host string) string {
	id, domain, _ := strings.Cut(host, ".")
	if r := v.Find(statev1.Type_TYPE_REST_API, "", id); r != nil && domain == partition.APIDomain(r.GetKey().GetRegion()) {
		if slices.Contains(r.GetRestApi().GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE") {
			return ""
		}
		return r.GetKey().GetRegion()
	}
	owned := v.Where(statev1.Type_TYPE_DOMAIN_NAME, func(r *statev1.Record) bool {
		return r.GetKey().GetId() == host && r.GetKey().GetAccount() != ""
	})
	if len(owned) != 1 {
		return ""
	}
	return owned[0].GetKey().GetRegion()
}

// destination converts a traced connection. The check's account can read the reason for a failure, so the reason omits
// the details of other accounts.
func destination(leg reach.Leg, account string) *dnsv1.CheckDestination {
	path := leg.Path()
	obstacle := topology.Obstacle(leg.Hops)
	isForeign := leg.To.VPC().GetAccount() != account || cmp.Or(obstacle.GatewayOwner, account) != account
	if path.GetFailure() != "" && isForeign {
		path.Failure = fmt.Sprintf("the path involves another account, and stops at the hop %q", obstacle.Kind)
	}
	return &dnsv1.CheckDestination{Path: path, Region: leg.To.VPC().GetRegion()}
}
