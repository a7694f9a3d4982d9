package reach

import (
	"slices"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/outage"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Outages returns the stored outages.
func Outages(v *state.View) outage.List {
	type key struct{}
	return state.Memoize(v, key{}, func(v *state.View) outage.List {
		var all outage.List
		for r := range v.All(statev1.Type_TYPE_OUTAGE) {
			all = append(all, r.GetOutage().GetOutage())
		}
		return all
	})
}

// StrandedFunctions returns an outage for each function whose subnets are all in lost zones. Lambda runs any other
// function in a zone that is up.
func StrandedFunctions(v *state.View) outage.List {
	zones := Outages(v).Where(func(o *outagev1.Outage) bool { return o.GetZone() != "" })
	if len(zones) == 0 {
		return nil
	}
	var stranded outage.List
	for r := range v.All(statev1.Type_TYPE_FUNCTION) {
		cfg := r.GetFunction().GetConfiguration()
		subnets := cfg.GetVpcConfig().GetSubnetIds()
		if len(subnets) == 0 {
			continue
		}
		facts := VPCFacts(v, cfg.GetVpcConfig().GetVpcId())
		outageOf := func(subnet string) *outagev1.Outage {
			return zones.AtInterface("", facts.GetSubnets()[subnet].GetZone(), "").Total()
		}
		if !slices.ContainsFunc(subnets, func(subnet string) bool { return outageOf(subnet) == nil }) {
			stranded = append(stranded, &outagev1.Outage{Fault: outageOf(subnets[0]).GetFault(), Function: cfg.GetFunctionArn(), Share: 1})
		}
	}
	return stranded
}

// FunctionOutages returns the outages of the function with an ARN, including those of its region and its zones.
func FunctionOutages(v *state.View, arn string) outage.List {
	return slices.Concat(Outages(v), StrandedFunctions(v)).OfFunction(arn)
}

// isDown reports whether a total outage affects a network interface.
func (i Interface) isDown(v *state.View) bool {
	return Outages(v).AtInterface(i.VPC().GetRegion(), i.zone, i.id).Total() != nil
}
