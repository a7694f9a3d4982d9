package admin

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/internal/aws/partition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// mayBeBehindProxy reports whether an edge binds no endpoint's address, and has no endpoint listener either. A load
// balancer can forward any endpoint's connections to such an edge.
func mayBeBehindProxy(edge *statev1.Place) bool {
	return edge.GetAz() == "none" && len(edge.GetForwardedAddresses()) == 0
}

// checkResolverAddresses returns a note if all resolvers listen on loopback.
func checkResolverAddresses(resolvers []*statev1.Place) *adminv1.UnservedResources {
	note := &adminv1.UnservedResources{
		Reason: "clients on other machines cannot resolve names at a loopback address",
		Fix:    "start the DNS server with --listen-dns ADDRESS:53",
		Note:   true,
	}
	for _, r := range resolvers {
		if address, err := netip.ParseAddrPort(r.GetAddress()); err == nil && address.Addr().IsLoopback() {
			note.Names = append(note.Names, "resolver "+r.GetId())
		}
	}
	if len(note.GetNames()) < len(resolvers) {
		return nil
	}
	return note
}

// checkEdgePorts reports the real addresses of endpoints that an edge serves on a port other than 443. The result is
// only a note if all edges agree, because the network may forward port 443. Its names have the form IP:443, and
// `postern doctor` connects to them.
func checkEdgePorts(addresses []dnschange.ZonalAddress, edges []*statev1.Place) *adminv1.UnservedResources {
	ports := lookup.BoundPorts(edges, addresses...)
	if !ports.HasOtherPort() {
		return nil
	}
	result := &adminv1.UnservedResources{
		Reason: "the URLs of private APIs use port 443, but --edge-port is " + ports.String(),
		Fix:    "start the edges with --edge-port 443, unless your network forwards port 443 or clients name the port",
		Note:   len(ports) == 1,
	}
	if len(ports) > 1 {
		result.Reason = "the edges disagree about --edge-port, which is " + ports.String()
		result.Fix = "start all edges with the same --edge-port; the URLs of private APIs use port 443"
	}
	for _, a := range addresses {
		if lookup.BoundPorts(edges, a).HasOtherPort() {
			result.Names = appendNew(result.Names, net.JoinHostPort(a.Address, "443"))
		}
	}
	return result
}

// checkEachAddress reports each address of an endpoint that no edge serves.
func checkEachAddress(
	name string, addresses []dnschange.ZonalAddress, edges []*statev1.Place,
) (unserved []*adminv1.UnservedResources) {
	for _, a := range addresses {
		if problem := checkEndpointEdges(name, []dnschange.ZonalAddress{a}, edges); problem != nil {
			problem.Reason = "no registered edge listens on its address " + a.Address + ", which DNS can still return"
			problem.Fix = fmt.Sprintf("start or reconnect an edge with --az %s or with an --endpoint-listener for %s, "+
				"or remove that subnet from the endpoint", a.Zone, a.Address)
			unserved = append(unserved, problem)
		}
	}
	return unserved
}

// checkEachZone returns nil if edges serve all availability zones of a load balancer.
func checkEachZone(b *statev1.LoadBalancer, edgeZones [][]string) *adminv1.UnservedBalancer {
	var zones []string
	for _, i := range b.GetInterfaces() {
		if !slices.ContainsFunc(edgeZones, func(list []string) bool { return partition.Covers(list, i.GetZone()) }) {
			zones = appendNew(zones, i.GetZone())
		}
	}
	if len(zones) == 0 {
		return nil
	}
	return &adminv1.UnservedBalancer{
		Arn:    b.GetBalancer().GetLoadBalancerArn(),
		Name:   b.GetBalancer().GetLoadBalancerName(),
		Reason: "no edge listens on its address in " + strings.Join(zones, " or ") + ", which DNS can still return",
		Fix: "start an edge with --az " + strings.Join(zones, ",") +
			" on a machine that has the address, or remove that subnet from the load balancer",
	}
}
