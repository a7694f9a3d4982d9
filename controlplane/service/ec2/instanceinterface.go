package ec2

import (
	"cmp"
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// InstanceInterfaces returns the network interfaces that are attached to an instance, starting with its primary
// interface. Only a terminated instance has none.
func InstanceInterfaces(v *state.View, instance *statev1.Record) []*ec2v1.NetworkInterface {
	k := instance.GetKey()
	vpc := instance.GetInstance().GetInstance().GetVpcId()
	var all []*ec2v1.NetworkInterface
	for r := range v.List(statev1.Type_TYPE_NETWORK_INTERFACE, k.GetAccount(), k.GetRegion(), vpc+"/") {
		if eni := r.GetNetworkInterface(); eni.GetAttachment().GetInstanceId() == k.GetId() {
			all = append(all, eni)
		}
	}
	slices.SortFunc(all, func(a, b *ec2v1.NetworkInterface) int {
		return cmp.Compare(a.GetAttachment().GetDeviceIndex(), b.GetAttachment().GetDeviceIndex())
	})
	return all
}
