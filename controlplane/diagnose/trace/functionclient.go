package trace

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/lookup"
	"github.com/posternhq/postern/controlplane/model/reach"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// functionClients returns a function as the clients of a trace. A function in a VPC connects from each of its
// remaining subnets, unless the request names one. Any other function is on the internet.
func (t *trace) functionClients(function *statev1.Record) ([]client, error) {
	cfg := function.GetFunction().GetConfiguration()
	vpc := cfg.GetVpcConfig()
	subnets := vpc.GetSubnetIds()
	subnet, err := lookup.SubnetID(t.view, vpc.GetVpcId(), t.req.GetSubnet())
	switch {
	case err != nil:
		return nil, err
	case len(t.req.GetSecurityGroups()) > 0:
		return nil, apierr.BadRequest("The function %s has its own security groups: leave out --security-group", cfg.GetFunctionName())
	case subnet != "" && !slices.Contains(subnets, subnet):
		return nil, apierr.BadRequest("The function %s is not in %s. Its subnets are %v", cfg.GetFunctionName(), subnet, subnets)
	case len(subnets) == 0:
		return []client{{address: netip.MustParseAddr(lookup.PublicHost), role: cfg.GetRole(), function: function}}, nil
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
		found, err := t.scope.FunctionClient(vpc.GetVpcId(), subnet, vpc.GetSecurityGroupIds())
		if err != nil {
			return nil, err
		}
		at, ok := reach.At(t.view, function.GetKey(), found.Interface)
		if !ok {
			return nil, noInterface(cfg.GetFunctionName())
		}
		clients = append(clients, client{address: at.Address(), at: at, inVPC: true, role: cfg.GetRole(), function: function})
	}
	return clients, nil
}
