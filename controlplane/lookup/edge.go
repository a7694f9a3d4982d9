package lookup

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const httpsPort = 443

// CurrentPlaces returns the registered places of a kind, except for retired places.
func CurrentPlaces(v *state.View, kind string) (places []*statev1.Place) {
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		if p := r.GetPlace(); p.GetKind() == kind && !state.IsRetired(p) {
			places = append(places, p)
		}
	}
	return places
}

// ZonesOfEdge returns the --az list of an edge. The list is empty if the edge listens in all zones.
func ZonesOfEdge(edge *statev1.Place) []string {
	return strings.FieldsFunc(edge.GetAz(), func(r rune) bool { return r == ',' })
}

// EdgesByPort maps an --edge-port to the IDs of the edges that use it.
type EdgesByPort map[uint32][]string

// BoundPorts returns the ports on which edges bind an endpoint's address. It omits an edge with an endpoint listener
// for the address, because clients reach that listener through port 443.
func BoundPorts(edges []*statev1.Place, addresses ...dnschange.ZonalAddress) EdgesByPort {
	ports := EdgesByPort{}
	for _, edge := range edges {
		binds := func(a dnschange.ZonalAddress) bool {
			return partition.Covers(ZonesOfEdge(edge), a.Zone) && !slices.Contains(edge.GetForwardedAddresses(), a.Address)
		}
		if port := edge.GetVpcPort(); port != 0 && slices.ContainsFunc(addresses, binds) {
			ports[port] = append(ports[port], edge.GetId())
		}
	}
	return ports
}

// HasOtherPort reports whether any edge uses a port other than 443.
func (e EdgesByPort) HasOtherPort() bool { return len(e) > 1 || len(e) == 1 && e[httpsPort] == nil }

// String returns a list such as "443 (edge1, edge2) and 8443 (edge3)".
func (e EdgesByPort) String() string {
	var parts []string
	for _, port := range slices.Sorted(maps.Keys(e)) {
		parts = append(parts, fmt.Sprintf("%d (%s)", port, strings.Join(e[port], ", ")))
	}
	return strings.Join(parts, " and ")
}
