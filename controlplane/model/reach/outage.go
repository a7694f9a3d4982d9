package reach

import (
	"net/http"
	"slices"
	"strconv"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/route/destination"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/vpc/topology"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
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

// LostSubnets returns the outage of each subnet of a function that is lost with its zone or region. Lambda runs the
// function only in its other subnets.
func LostSubnets(v *state.View, vpc *lambdav1.VpcConfig) map[string]*outagev1.Outage {
	if len(Outages(v)) == 0 {
		return nil
	}
	lost := map[string]*outagev1.Outage{}
	for _, subnet := range vpc.GetSubnetIds() {
		if o := Topology(v).OutagesAt(topology.End{VPC: VPCFacts(v, vpc.GetVpcId()), Subnet: subnet}).Total(); o != nil {
			lost[subnet] = o
		}
	}
	return lost
}

// RemainingSubnets returns the subnets in which Lambda runs a function now.
func RemainingSubnets(v *state.View, vpc *lambdav1.VpcConfig) []string {
	lost := LostSubnets(v, vpc)
	return slices.DeleteFunc(slices.Clone(vpc.GetSubnetIds()), func(subnet string) bool { return lost[subnet] != nil })
}

// StrandedFunctions returns an outage for each function whose subnets are all in lost zones.
func StrandedFunctions(v *state.View) outage.List {
	if !slices.ContainsFunc(Outages(v), func(o *outagev1.Outage) bool { return o.GetZone() != "" }) {
		return nil
	}
	var stranded outage.List
	for r := range v.All(statev1.Type_TYPE_FUNCTION) {
		cfg := r.GetFunction().GetConfiguration()
		vpc := cfg.GetVpcConfig()
		if len(vpc.GetSubnetIds()) > 0 && len(RemainingSubnets(v, vpc)) == 0 {
			cause := LostSubnets(v, vpc)[vpc.GetSubnetIds()[0]]
			stranded = append(stranded, &outagev1.Outage{
				Fault:    cause.GetFault(),
				BeganAt:  cause.GetBeganAt(),
				Function: cfg.GetFunctionArn(),
				Share:    1,
			})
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

// ExamplePath returns an example path for a resource of a stage, such as /pets/1 for /pets/{id}. It prefers a path that no
// fault's selector matches, so that a diagnosis does not mistake that fault for a failure of the whole resource. isSelected is
// true if selectors match every path that it has tried.
func ExamplePath(v *state.View, api, stage, method, resourcePath string) (path string, isSelected bool) {
	hasSelector := func(o *outagev1.Outage) bool { return o.GetSelector() != nil }
	for value := 1; value <= len(Outages(v))+1; value++ {
		path := destination.FillPath(resourcePath, strconv.Itoa(value))
		if !slices.ContainsFunc(Outages(v).OfRequest(api, stage, path, &http.Request{Method: method}), hasSelector) {
			return path, false
		}
	}
	return destination.ExamplePath(resourcePath), true
}
