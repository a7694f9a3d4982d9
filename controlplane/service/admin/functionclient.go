package admin

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/model/label"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/lambda"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// functionNamed returns the record of the Lambda function, or of its published version, that a client's
// name refers to. The name is NAME, NAME:QUALIFIER, an ARN or a label. A plain name may belong to any account and
// region that the caller may use, and the caller's own take precedence. The record is nil if nothing matches.
func (a *server) functionNamed(v *state.View, c service.Caller, client string) (*statev1.Record, error) {
	name, qualifier := lambda.Split(client)
	var found []*statev1.Record
	for r := range v.All(statev1.Type_TYPE_FUNCTION) {
		if r.GetKey().GetId() != name || !a.mayUse(c, r) {
			continue
		}
		if strings.HasPrefix(client, "arn:") {
			if arn := r.GetFunction().GetConfiguration().GetFunctionArn(); client == arn || client == arn+":"+qualifier {
				return execution.Version(v, r, qualifier), nil
			}
			continue
		}
		if r.GetKey().GetAccount() == c.Account && r.GetKey().GetRegion() == c.Region {
			return execution.Version(v, r, qualifier), nil
		}
		found = append(found, r)
	}
	switch len(found) {
	case 0:
		labelled, err := a.usableLabels(v, c, label.Function).Find(name)
		if labelled == nil || strings.HasPrefix(client, "arn:") {
			return nil, err
		}
		return execution.Version(v, labelled.Record, qualifier), nil
	case 1:
		return execution.Version(v, found[0], qualifier), nil
	}
	return nil, apierr.New(apierr.KindInvalid, "InvalidParameterValue", "Several functions are named %s: use an ARN, such as %s",
		name, found[0].GetFunction().GetConfiguration().GetFunctionArn())
}

// findFunctionClient is like findClient, but returns the interface of the Lambda functions in a VPC that
// have the given subnet and security groups.
func (a *server) findFunctionClient(v *state.View, c service.Caller, vpcID, subnet string, groups []string) (namedClient, error) {
	vpc, err := a.findVPC(v, c, vpcID)
	if err != nil {
		return namedClient{}, err
	}
	c.Account = vpc.GetKey().GetAccount()
	c.Region = vpc.GetKey().GetRegion()
	eni, txn, err := ec2.FunctionInterface(a.cfg.Config, v, c, vpc.GetKey().GetId(), subnet, groups)
	return namedClient{vpc: vpc, eni: eni, txn: txn}, err
}

// functionClients returns a function as the clients of a trace. A function in a VPC connects from each of its
// remaining subnets, unless the request names one. Any other function is on the internet.
func (t *trace) functionClients(function *statev1.Record) ([]client, error) {
	cfg := function.GetFunction().GetConfiguration()
	vpc := cfg.GetVpcConfig()
	subnets := vpc.GetSubnetIds()
	subnet, err := subnetID(t.view, vpc.GetVpcId(), t.req.GetSubnet())
	switch {
	case err != nil:
		return nil, err
	case len(t.req.GetSecurityGroups()) > 0:
		return nil, apierr.BadRequest("The function %s has its own security groups: leave out --security-group", cfg.GetFunctionName())
	case subnet != "" && !slices.Contains(subnets, subnet):
		return nil, apierr.BadRequest("The function %s is not in %s. Its subnets are %v", cfg.GetFunctionName(), subnet, subnets)
	case len(subnets) == 0:
		return []client{{address: netip.MustParseAddr(publicHost), role: cfg.GetRole(), function: function}}, nil
	case subnet != "":
		subnets = []string{subnet}
	default:
		// If no subnet remains, the paths from the lost subnets show why.
		if remaining := reach.RemainingSubnets(t.view, vpc); len(remaining) > 0 {
			subnets = remaining
		}
	}
	var clients []client
	for _, subnet := range subnets {
		found, err := t.admin.findFunctionClient(t.view, t.caller, vpc.GetVpcId(), subnet, vpc.GetSecurityGroupIds())
		if err != nil {
			return nil, err
		}
		at, ok := reach.At(t.view, function.GetKey(), found.eni)
		if !ok {
			return nil, noInterface(cfg.GetFunctionName())
		}
		clients = append(clients, client{address: at.Address(), at: at, inVPC: true, role: cfg.GetRole(), function: function})
	}
	return clients, nil
}
