package admin

import (
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/ec2kind"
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

// findClient resolves the name that `vpc exec` and `vpc why` take for a client. The name is the ID or the Name
// tag of a VPC or of an EC2 instance. If a VPC and an instance have the same name, the VPC wins.
//
// For a VPC, subnet and groups select the client's interface (see ec2.ClientInterface). An instance has an
// interface of its own, so they must be empty.
func (a *server) findClient(v *state.View, c service.Caller, name, subnet string, groups []string) (namedClient, error) {
	vpc, missing := a.findVPC(v, c, name)
	if missing == nil {
		c.Account, c.Region = vpc.GetKey().GetAccount(), vpc.GetKey().GetRegion()
		eni, txn, err := ec2.ClientInterface(a.cfg.Config, v, c, vpc.GetKey().GetId(), subnet, groups)
		return namedClient{vpc: vpc, eni: eni, txn: txn}, err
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

// findInstance looks up an EC2 instance by ID or by its Name tag. It returns nil if no instance has the tag.
func (a *server) findInstance(v *state.View, c service.Caller, name string) (*statev1.Record, error) {
	if ec2kind.Instance.Check(name) == nil {
		if r := v.Find(statev1.Type_TYPE_INSTANCE, "", name); r != nil && a.mayUse(c, r) {
			return r, nil
		}
		return nil, ec2kind.Instance.Missing(name)
	}
	var found []*statev1.Record
	var ids []string
	for r := range v.All(statev1.Type_TYPE_INSTANCE) {
		i := r.GetInstance()
		if name != "" && i.GetTerminatedAt() == 0 && tagValue(i.GetInstance().GetTags(), "Name") == name && a.mayUse(c, r) {
			found = append(found, r)
			ids = append(ids, r.GetKey().GetId())
		}
	}
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}
	return nil, apierr.New(apierr.KindInvalid, "InvalidParameterValue",
		"The instances %s have the tag Name=%s: use the ID of one of them", strings.Join(ids, " and "), name)
}

// instanceClient returns the primary interface of a running instance.
func instanceClient(v *state.View, r *statev1.Record) (namedClient, error) {
	k := state.KeyOf(r.GetKey())
	instance := r.GetInstance().GetInstance()
	switch name := instance.GetState().GetName(); name {
	case "running":
	case "stopped":
		return namedClient{}, apierr.New(apierr.KindConflict, "IncorrectInstanceState",
			"The instance %s is stopped: run `aws ec2 start-instances --instance-ids %s`", k.ID, k.ID)
	default:
		return namedClient{}, apierr.New(apierr.KindConflict, "IncorrectInstanceState", "The instance %s is %s", k.ID, name)
	}
	return namedClient{
		vpc:      v.Get(state.Key{Type: statev1.Type_TYPE_VPC, Account: k.Account, Region: k.Region, ID: instance.GetVpcId()}),
		eni:      ec2.InstanceInterfaces(v, r)[0],
		instance: k.ID,
	}, nil
}
