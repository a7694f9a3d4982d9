package vpcserver

import (
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// newServer returns a server without name and ports, and the transaction that gives it a network interface.
func (s *Servers) newServer(
	v *state.View, c service.Caller, req *adminv1.KeepServerRequest, name string,
) (*statev1.Server, *statev1.Txn, error) {
	if req.GetInstanceId() != "" {
		return s.atInstance(v, c, req)
	}
	// A new server has no address yet, and the zero address prefers none.
	former, _ := netip.ParseAddr(req.GetAddress())
	eni, txn, err := ec2.ServerInterface(s.cfg, v, c, req.GetVpc(), req.GetSubnet(), req.GetSecurityGroups(), name, former)
	if err != nil {
		return nil, nil, err
	}
	inheritOutages(v, txn, req.GetNetworkInterfaceId(), eni.GetNetworkInterfaceId())
	return &statev1.Server{VpcId: req.GetVpc(), NetworkInterfaceId: eni.GetNetworkInterfaceId(), Address: eni.GetPrivateIpAddress()}, txn, nil
}

// inheritOutages extends the outages of a server's former interface to its new one. Otherwise a pause would end a `target`
// fault unnoticed. The former ID comes from the caller and may be another server's, so it stays in the outage.
func inheritOutages(v *state.View, txn *statev1.Txn, former, current string) {
	for r := range v.All(statev1.Type_TYPE_OUTAGE) {
		if slices.Contains(r.GetOutage().GetOutage().GetInterfaces(), former) {
			stored := proto.CloneOf(r.GetOutage())
			stored.Outage.Interfaces = append(stored.Outage.Interfaces, current)
			txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
			txn.Puts = append(txn.Puts, state.NewRecord(state.KeyOf(r.GetKey()), stored))
		}
	}
}

// atInstance returns a server that uses the primary interface of an instance. Its lease ID begins with the ID of that
// interface, so that the servers of an interface can be listed.
func (s *Servers) atInstance(v *state.View, c service.Caller, req *adminv1.KeepServerRequest) (*statev1.Server, *statev1.Txn, error) {
	r := v.Get(c.Key(statev1.Type_TYPE_INSTANCE, req.GetInstanceId()))
	if i := r.GetInstance().GetInstance(); i.GetVpcId() != req.GetVpc() || i.GetState().GetName() != "running" {
		return nil, nil, apierr.FailedPrecondition(apierr.New(apierr.KindConflict, "IncorrectInstanceState",
			"The instance %s is not running in %s", req.GetInstanceId(), req.GetVpc()))
	}
	eni := ec2.InstanceInterfaces(v, r)[0]
	server := &statev1.Server{
		VpcId:              req.GetVpc(),
		NetworkInterfaceId: eni.GetNetworkInterfaceId(),
		Address:            eni.GetPrivateIpAddress(),
		InstanceId:         req.GetInstanceId(),
		LeaseId:            s.cfg.NewEC2ID(eni.GetNetworkInterfaceId()),
	}
	return server, &statev1.Txn{Guards: []*statev1.Guard{service.GuardUnchanged(r)}}, nil
}
