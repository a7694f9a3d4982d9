package leniency

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/servicehost"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// EgressRules is the leniency that a client's security groups do not stop its connections.
const EgressRules Kind = "egress-rules"

const httpsPort = 443

// egressRules finds the clients that only their own egress rules keep from an execute-api endpoint.
func egressRules(v *state.View, within scope) []Finding {
	if within.only != nil {
		// The finding is about clients, and the trace of a client shows its egress rules as a hop.
		return nil
	}
	clients := slices.DeleteFunc(reach.Restricted(v), func(c reach.Interface) bool {
		return !within.contains(state.KeyOf(c.VPC()))
	})
	if len(clients) == 0 {
		return nil
	}
	var found []Finding
	for r := range v.All(statev1.Type_TYPE_VPC_ENDPOINT) {
		e := r.GetVpcEndpoint().GetEndpoint()
		if r.GetVpcEndpoint().GetDeletedAt() != 0 || !servicehost.ServesAPIs(e.GetServiceName()) {
			continue
		}
		for _, id := range e.GetNetworkInterfaceIds() {
			eni := v.Get(beside(r.GetKey(), statev1.Type_TYPE_NETWORK_INTERFACE, e.GetVpcId()+"/"+id)).GetNetworkInterface()
			to, ok := reach.At(v, r.GetKey(), eni)
			for _, from := range clients {
				if !ok || !reach.OnlyEgressStops(v, from, to, httpsPort) {
					continue
				}
				found = append(found, Finding{
					Kind:    EgressRules,
					Subject: state.KeyOf(from.VPC()),
					Related: from.Groups(),
					Message: fmt.Sprintf("On AWS, connections from clients with the security groups %s to the endpoint %s time out. "+
						"Add an egress rule that allows TCP port 443 to the endpoint.", strings.Join(from.Groups(), ", "), e.GetVpcEndpointId()),
				})
			}
		}
	}
	return found
}
