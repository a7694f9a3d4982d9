package admin

import (
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// namedClient is the place in a VPC from which a client connects.
type namedClient struct {
	vpc *statev1.Record
	eni *ec2v1.NetworkInterface
	// txn creates the interface. It is nil if the interface exists.
	txn *statev1.Txn
	// instance is the ID of the EC2 instance that the client was named by, or "".
	instance string
}

// orStandby returns the standby client of the subnet, if that client has the same security groups. A standby client
// needs no write, and its interface has no ID. See reach.StandbyAddress.
func (c namedClient) orStandby(v *state.View) namedClient {
	address, ok := reach.StandbyAddress(reach.VPCFacts(v, c.eni.GetVpcId()), c.eni.GetSubnetId())
	groups := c.eni.GetGroups()
	if !ok || len(groups) != 1 || groups[0].GetGroupId() != c.vpc.GetVpc().GetDefaultSecurityGroupId() {
		return c
	}
	return namedClient{vpc: c.vpc, eni: &ec2v1.NetworkInterface{
		VpcId:            c.eni.VpcId,
		SubnetId:         c.eni.SubnetId,
		AvailabilityZone: c.eni.AvailabilityZone,
		Groups:           groups,
		PrivateIpAddress: new(address.String()),
	}}
}

// findClient resolves the name that `vpc exec` and `vpc why` take for a client. The name is the ID or the label
// of a VPC or of an EC2 instance. If a VPC and an instance have the same name, the VPC wins.
//
// For a VPC, subnet and groups select the client's interface (see ec2.ClientInterface). An instance has an
// interface of its own, so they must be empty.
func (a *server) findClient(v *state.View, c service.Caller, name, subnet string, groups []string) (namedClient, error) {
	vpc, missing := a.findVPC(v, c, name)
	if missing == nil {
		return a.clientInVPC(v, c, vpc, subnet, groups)
	}
	if !isNotFound(missing) {
		return namedClient{}, missing
	}
	instance, err := a.findInstance(v, c, name)
	switch {
	case err != nil:
		return namedClient{}, err
	case instance == nil:
		return namedClient{}, missing
	case subnet != "" || len(groups) > 0:
		return namedClient{}, apierr.BadRequest(
			"The instance %s has its own subnet and security groups: leave out --subnet and --security-group", name)
	}
	return instanceClient(v, instance)
}

// clientInVPC returns the client with a subnet and security groups, which are given by their IDs or labels.
func (a *server) clientInVPC(v *state.View, c service.Caller, vpc *statev1.Record, subnet string, groups []string) (namedClient, error) {
	id := vpc.GetKey().GetId()
	subnet, err := subnetID(v, id, subnet)
	if err != nil {
		return namedClient{}, err
	}
	groups, err = groupIDs(v, id, groups)
	if err != nil {
		return namedClient{}, err
	}
	c.Account = vpc.GetKey().GetAccount()
	c.Region = vpc.GetKey().GetRegion()
	eni, txn, err := ec2.ClientInterface(a.cfg.Config, v, c, id, subnet, groups)
	return namedClient{vpc: vpc, eni: eni, txn: txn}, err
}

// findInstance looks up an EC2 instance by its ID or its label. It returns nil if no instance has the label.
func (a *server) findInstance(v *state.View, c service.Caller, name string) (*statev1.Record, error) {
	if ec2kind.Instance.Check(name) == nil {
		if r := v.Find(statev1.Type_TYPE_INSTANCE, "", name); r != nil && a.mayUse(c, r) {
			return r, nil
		}
		return nil, ec2kind.Instance.Missing(name)
	}
	found, err := a.usableLabels(v, c, label.Instance).Find(name)
	if found == nil {
		return nil, err
	}
	return found.Record, nil
}

// instanceClient returns the primary interface of a running instance.
func instanceClient(v *state.View, r *statev1.Record) (namedClient, error) {
	k := state.KeyOf(r.GetKey())
	instance := r.GetInstance().GetInstance()
	switch name := instance.GetState().GetName(); name {
	case "running":
	case "stopped":
		return namedClient{}, apierr.FailedPrecondition(apierr.New(apierr.KindConflict, "IncorrectInstanceState",
			"The instance %s is stopped: run `aws ec2 start-instances --instance-ids %s`", k.ID, k.ID))
	default:
		return namedClient{}, apierr.FailedPrecondition(apierr.New(apierr.KindConflict, "IncorrectInstanceState",
			"The instance %s is %s", k.ID, name))
	}
	return namedClient{
		vpc:      v.Get(state.Key{Type: statev1.Type_TYPE_VPC, Account: k.Account, Region: k.Region, ID: instance.GetVpcId()}),
		eni:      ec2.InstanceInterfaces(v, r)[0],
		instance: k.ID,
	}, nil
}
