package ec2

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// CapturedAPIs returns the public APIs in an endpoint's account that the endpoint's private DNS makes
// unreachable from its VPC. Private DNS resolves the default host names of all APIs in the region to the
// endpoint, but the endpoint serves only private APIs.
func CapturedAPIs(v *state.View, key state.Key, e *statev1.VpcEndpoint) []*apigatewayv1.RestApi {
	vpc := v.Get(state.Key{Type: statev1.Type_TYPE_VPC, Account: key.Account, Region: key.Region, ID: e.GetEndpoint().GetVpcId()}).GetVpc()
	if !dnschange.ServesAPIs(e) || !e.GetEndpoint().GetPrivateDnsEnabled() || !vpc.GetEnableDnsSupport() || !vpc.GetEnableDnsHostnames() {
		return nil
	}
	var captured []*apigatewayv1.RestApi
	for r := range v.List(statev1.Type_TYPE_REST_API, key.Account, key.Region, "") {
		api := r.GetRestApi()
		if !slices.Contains(api.GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE") && !api.GetDisableExecuteApiEndpoint() {
			captured = append(captured, api)
		}
	}
	return captured
}

// maxNamed is the maximum number of APIs that a warning lists.
const maxNamed = 3

// captureWarnings returns warnings that name the public APIs which an endpoint's private DNS makes
// unreachable (see CapturedAPIs), and that suggest workarounds.
func captureWarnings(v *state.View, key state.Key, e *statev1.VpcEndpoint) []string {
	captured := CapturedAPIs(v, key, e)
	if len(captured) == 0 {
		return nil
	}
	var named []string
	for _, api := range captured[:min(len(captured), maxNamed)] {
		named = append(named, fmt.Sprintf("%s (%.30s)", api.GetId(), api.GetName()))
	}
	if more := len(captured) - len(named); more > 0 {
		named = append(named, fmt.Sprintf("and %d more", more))
	}
	domain := dnschange.APIDomain(key.Region)
	return []string{
		fmt.Sprintf("private DNS: clients in %s can't call public APIs by their names in %s any more: %s",
			e.GetEndpoint().GetVpcId(), domain, strings.Join(named, ", ")),
		fmt.Sprintf(
			"private DNS: call public APIs by custom domain names with alias records (a CNAME is captured, too); or disable private DNS, and call private APIs by the names of their association, API-%s.%s",
			e.GetEndpoint().GetVpcEndpointId(), domain),
	}
}
