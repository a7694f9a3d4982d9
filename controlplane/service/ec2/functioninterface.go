package ec2

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// typeLambda is the InterfaceType of the interfaces of Lambda functions.
const typeLambda = "lambda"

// UpdateFunctionInterfaces returns the Txn that gives a VPC exactly the interfaces that its functions need.
// functions must contain the configurations of all functions and published versions in the VPC. As on AWS,
// there is one interface for each combination of a subnet and a set of security groups, which functions share.
func UpdateFunctionInterfaces(
	cfg service.Config, v *state.View, c service.Caller, vpc string, functions []*lambdav1.FunctionConfiguration,
) (*statev1.Txn, error) {
	w, err := openVPC(cfg, v, c, vpc)
	if err != nil {
		return nil, err
	}
	existing := w.functionInterfaces()
	all := slices.Clone(existing)
	needed := map[*ec2v1.NetworkInterface]bool{}
	taken := map[netip.Addr]bool{}
	for _, function := range functions {
		groups, err := w.groupsNamed(function.GetVpcConfig().GetSecurityGroupIds())
		if err != nil {
			// Earlier releases created no interfaces, so the groups and subnets of their functions may be gone.
			continue
		}
		for _, id := range function.GetVpcConfig().GetSubnetIds() {
			subnet := v.Get(w.child(statev1.Type_TYPE_SUBNET, id)).GetSubnet()
			if subnet == nil {
				continue
			}
			eni := interfaceWith(all, id, groups)
			if eni == nil {
				if eni, err = w.newInterface(subnet, netip.Addr{}, groups, taken); err != nil {
					return nil, err
				}
				eni.InterfaceType = new(typeLambda)
				eni.Description = new("AWS Lambda VPC ENI-" + function.GetFunctionName())
				eni.RequesterManaged = new(true)
				taken[netip.MustParseAddr(eni.GetPrivateIpAddress())] = true
				all = append(all, eni)
				w.put(w.child(statev1.Type_TYPE_NETWORK_INTERFACE, eni.GetNetworkInterfaceId()), eni)
			}
			needed[eni] = true
		}
	}
	for _, eni := range existing {
		if !needed[eni] {
			w.drop(w.child(statev1.Type_TYPE_NETWORK_INTERFACE, eni.GetNetworkInterfaceId()).Proto())
		}
	}
	return w.done(), nil
}

// FunctionInterface returns the interface that Lambda functions use in a subnet with exactly the given
// security groups. A function that an earlier release created has none, and FunctionInterface then behaves
// as ClientInterface.
func FunctionInterface(
	cfg service.Config, v *state.View, c service.Caller, vpc, subnet string, groups []string,
) (*ec2v1.NetworkInterface, *statev1.Txn, error) {
	w, err := openVPC(cfg, v, c, vpc)
	if err != nil {
		return nil, nil, err
	}
	members, err := w.groupsNamed(groups)
	if err != nil {
		return nil, nil, err
	}
	if eni := interfaceWith(w.functionInterfaces(), subnet, members); eni != nil {
		return eni, nil, nil
	}
	return ClientInterface(cfg, v, c, vpc, subnet, groups)
}

func (w *vpcWrite) functionInterfaces() []*ec2v1.NetworkInterface {
	var all []*ec2v1.NetworkInterface
	for r := range w.view.List(statev1.Type_TYPE_NETWORK_INTERFACE, w.key.Account, w.key.Region, w.id()+"/") {
		if eni := r.GetNetworkInterface(); eni.GetInterfaceType() == typeLambda {
			all = append(all, eni)
		}
	}
	return all
}

// interfaceWith returns the interface that is in the subnet and has exactly the given groups, or nil.
func interfaceWith(all []*ec2v1.NetworkInterface, subnet string, groups []*ec2v1.GroupIdentifier) *ec2v1.NetworkInterface {
	for _, eni := range all {
		if eni.GetSubnetId() == subnet && sameGroups(eni.GetGroups(), groups) {
			return eni
		}
	}
	return nil
}
