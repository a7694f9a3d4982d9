package balancing

import (
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxMonitoredEdges limits the edges that every DNS server asks for their health, several times a second.
const maxMonitoredEdges = 32

// MonitoredEdges returns the edges whose health the DNS servers follow. Edges report only on their own machine, so
// there are none in a cluster with real addresses.
func MonitoredEdges(v *state.View) []*statev1.Place {
	if v.Settings().GetAddresses() == "as-is" {
		return nil
	}
	var edges []*statev1.Place
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		if r.GetPlace().GetKind() != "edge" || state.IsRetired(r.GetPlace()) {
			continue
		}
		if len(edges) == maxMonitoredEdges {
			return nil
		}
		edges = append(edges, r.GetPlace())
	}
	return edges
}

// DNSFollowsHealth reports whether a load balancer's name loses the zones whose targets are unhealthy.
func DNSFollowsHealth(v *state.View, b *statev1.LoadBalancer) bool {
	return b.GetBalancer().GetType() == Network && len(b.GetInterfaces()) > 1 && len(MonitoredEdges(v)) > 0
}
