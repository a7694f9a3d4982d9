package ec2

import (
	"net/netip"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ServerInterface returns a new interface for a server on this host (`postern vpc exec --name`), and the
// Txn that creates it. The subnet and groups have the same defaults as in ClientInterface. Unlike a
// client's interface, a server's interface belongs to one program, so it blocks the deletion of its subnet
// and groups as an instance's interface does. The interface gets the preferred address if that is free in the subnet.
func ServerInterface(
	cfg service.Config, v *state.View, c service.Caller, vpc, subnet string, groups []string, name string, preferred netip.Addr,
) (*ec2v1.NetworkInterface, *statev1.Txn, error) {
	w, err := openVPC(cfg, v, c, vpc)
	if err != nil {
		return nil, nil, err
	}
	if !w.vpc.GetEnableDnsSupport() || !w.vpc.GetEnableDnsHostnames() {
		return nil, nil, apierr.FailedPrecondition(apierr.New(apierr.KindInvalid, "InvalidParameterCombination",
			"The vpc '%s' has no private names: run `aws ec2 modify-vpc-attribute --vpc-id %s --enable-dns-hostnames`, and the same with --enable-dns-support",
			vpc, vpc))
	}
	in, err := w.clientSubnet(subnet)
	if err != nil {
		return nil, nil, err
	}
	members, err := w.groupsNamed(groups)
	if err != nil {
		return nil, nil, err
	}
	if _, err := w.freeAddress(in, preferred, nil); err != nil {
		preferred = netip.Addr{}
	}
	eni, err := w.newInterface(in, preferred, members, nil)
	if err != nil {
		return nil, nil, err
	}
	eni.Description = new(name + ", a server of postern vpc exec")
	eni.Tags = []*ec2v1.Tag{{Key: new("Name"), Value: new(name)}}
	w.put(w.child(statev1.Type_TYPE_NETWORK_INTERFACE, eni.GetNetworkInterfaceId()), eni)
	return eni, w.done(), nil
}
