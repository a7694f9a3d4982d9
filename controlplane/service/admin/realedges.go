package admin

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// portsOnPath returns the ports that decide whether a connection to an endpoint's address succeeds. A load balancer dials
// the port of its own edge, so every edge with an availability zone counts for a forwarded connection.
func portsOnPath(edges []*statev1.Place, at dnschange.ZonalAddress, forwarded bool) lookup.EdgesByPort {
	if !forwarded {
		return lookup.BoundPorts(edges, at)
	}
	addresses := []dnschange.ZonalAddress{{Zone: at.Zone}}
	for _, edge := range edges {
		for _, zone := range lookup.ZonesOfEdge(edge) {
			if zone != "none" {
				addresses = append(addresses, dnschange.ZonalAddress{Zone: zone})
			}
		}
	}
	return lookup.BoundPorts(edges, addresses...)
}

// addDoubtAboutPort adds an unchecked hop if an edge on the way to an endpoint's real address uses a port other than 443.
func (t *trace) addDoubtAboutPort(p *adminv1.ConnectionPath, to reach.Interface, forwarded bool) {
	if !reach.HasRealAddresses(t.view) {
		return
	}
	at := dnschange.ZonalAddress{Address: to.Address().String(), Zone: to.Zone()}
	if ports := portsOnPath(lookup.CurrentPlaces(t.view, "edge"), at, forwarded); ports.HasOtherPort() {
		addUnchecked(p, hopkind.Port, at.Address, "port 443 was not covered, because --edge-port is "+ports.String()+
			": unless your network forwards port 443, set --edge-port 443")
	}
}

// addDoubtAboutRealNetwork ends each path that is reached over real addresses with an unchecked hop. A trace sends no
// packet, so it knows nothing about the user's own machines, firewalls and DNS settings.
func (t *trace) addDoubtAboutRealNetwork() {
	for _, p := range t.response.GetPaths() {
		if p.GetReached() && reach.HasRealAddresses(t.view) {
			addUnchecked(p, hopkind.RealNetwork, "", "no packet was sent, so your listeners, forwarding rules, firewalls and "+
				"DNS settings were not tried: run postern doctor, and call the URL from a client")
		}
	}
}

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
