package execution

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Isolation explains why AWS would not let a function connect to the internet or to AWS's services. It
// returns "" if the function is in no VPC, or if all its subnets have a way out.
func Isolation(v *state.View, account, region string, cfg *lambdav1.VpcConfig) string {
	vpc := v.Get(state.Key{Type: statev1.Type_TYPE_VPC, Account: account, Region: region, ID: cfg.GetVpcId()})
	if vpc == nil {
		return ""
	}
	i := slices.IndexFunc(cfg.GetSubnetIds(), func(subnet string) bool { return !reach.HasPrivateWayOut(v, vpc, subnet) })
	if i < 0 {
		return ""
	}
	var services []string
	for r := range v.List(statev1.Type_TYPE_VPC_ENDPOINT, account, region, "") {
		if e := r.GetVpcEndpoint(); e.GetEndpoint().GetVpcId() == cfg.GetVpcId() && e.GetDeletedAt() == 0 {
			name := e.GetEndpoint().GetServiceName()
			services = append(services, name[strings.LastIndexByte(name, '.')+1:])
		}
	}
	exception := "the VPC has no endpoints"
	if len(services) > 0 {
		slices.Sort(services)
		exception = "the VPC has endpoints only for " + strings.Join(slices.Compact(services), ", ")
	}
	return fmt.Sprintf("On AWS, such a connection times out unless it uses a VPC endpoint: %s has no route to a NAT gateway, and %s.",
		cfg.GetSubnetIds()[i], exception)
}
