package admin

import (
	"net/netip"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/netx"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// balancerSockets returns the listeners that a caller's clients can dial: those at public addresses, and those
// in the VPCs that the caller may use or that are connected. The addresses in VPCs are translated to loopback.
func (a *server) balancerSockets(v *state.View, c service.Caller, connected map[string]bool) []*statev1.BalancerSocket {
	var all []*statev1.BalancerSocket
	for r := range v.All(statev1.Type_TYPE_LOAD_BALANCER) {
		b := r.GetLoadBalancer()
		vpc := v.Find(statev1.Type_TYPE_VPC, "", b.GetBalancer().GetVpcId())
		public := map[string]bool{}
		for _, i := range b.GetInterfaces() {
			public[i.GetPublicAddress()] = true
		}
		for _, s := range b.GetSockets() {
			address, err := netip.ParseAddr(s.GetAddress())
			switch {
			case err != nil || s.GetBindAddress() == "":
			case public[s.GetAddress()]:
				all = append(all, s)
			case a.scope(v, c).MayUse(vpc) || connected[vpc.GetKey().GetId()]:
				address = netx.ToLoopback(octet(v, vpc.GetVpc()), address)
				all = append(all, &statev1.BalancerSocket{Address: address.String(), Port: s.GetPort(), BindAddress: s.GetBindAddress()})
			}
		}
	}
	return all
}
