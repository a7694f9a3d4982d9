package trace

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// realClient returns the client at the request's source address.
func (t *trace) realClient() (client, error) {
	if !reach.HasRealAddresses(t.view) {
		return client{}, apierr.BadRequest("A source address needs a cluster with --addresses as-is: choose the client with --subnet instead")
	}
	if t.req.GetSubnet() != "" || len(t.req.GetSecurityGroups()) > 0 {
		return client{}, apierr.BadRequest("A source address determines the subnet and the security groups: leave them out")
	}
	vpc, err := t.scope.VPC(t.req.GetClient())
	if err != nil {
		return client{}, err
	}
	address, _ := netip.ParseAddr(t.req.GetSourceAddress())
	if !slices.ContainsFunc(reach.Ranges(vpc.GetVpc().GetVpc()), func(p netip.Prefix) bool { return p.Contains(address) }) {
		return client{}, apierr.BadRequest("The source %q is not an address of %s", t.req.GetSourceAddress(), vpc.GetKey().GetId())
	}
	return client{address: address, at: reach.RealHost(t.view, vpc, address), inVPC: true}, nil
}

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
