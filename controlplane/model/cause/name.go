package cause

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/internal/aws/servicehost"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Name returns the causes for which a name has no address for the clients in a VPC. vpc is empty for clients outside
// all VPCs. A name that is only still propagating has no cause.
func (f Finder) Name(name, vpc string) []string {
	name = route.Name(name)
	if hidden := f.hidingZone(name, vpc); hidden != "" {
		return []string{hidden}
	}
	switch host := route.ParseHost(name); host.Kind {
	case route.HostAlias:
		return f.aliasName(host)
	case route.HostAPI:
		return f.apiName(host, name, vpc)
	case route.HostEndpoint:
		if f.View.Find(statev1.Type_TYPE_VPC_ENDPOINT, host.Region, host.Endpoint) == nil {
			return []string{fmt.Sprintf("There is no endpoint %s in %s.", host.Endpoint, host.Region)}
		}
		return nil
	}
	if elsewhere := f.unassociatedZones(name, vpc); len(elsewhere) > 0 {
		return elsewhere
	}
	if len(f.domains(name)) > 0 && !slices.ContainsFunc(f.zonesOf(name), func(z *statev1.Record) bool { return f.hasRecord(z, name) }) {
		return []string{fmt.Sprintf("API Gateway has the custom domain name %s, but does not create DNS records for it. Add an alias record "+
			"to a hosted zone: for a private API, to a private zone of the client's VPC, with the endpoint as the target.", name)}
	}
	return nil
}

// api returns the API that a host name names. If the name is wrong, it returns the cause instead.
func (f Finder) api(host route.Host) (*statev1.Record, []string) {
	api := f.View.Find(statev1.Type_TYPE_REST_API, "", host.API)
	switch {
	case api == nil:
		return nil, []string{fmt.Sprintf("There is no API with the id %q.", host.API)}
	case f.visible(api) != nil && api.GetKey().GetRegion() != host.Region:
		return nil, []string{fmt.Sprintf("API %s is in %s, not in %s.", host.API, api.GetKey().GetRegion(), host.Region)}
	}
	return f.visible(api), nil
}

// aliasName explains a name of the form API-VPCE.execute-api.REGION.amazonaws.com.
func (f Finder) aliasName(host route.Host) []string {
	api, causes := f.api(host)
	switch {
	case api == nil:
		return causes
	case !isPrivate(api.GetRestApi()):
		return []string{fmt.Sprintf("API %s is public. Only a private API can be associated with an endpoint and have this name.", host.API)}
	case f.View.Find(statev1.Type_TYPE_VPC_ENDPOINT, host.Region, host.Endpoint) == nil:
		return []string{fmt.Sprintf("There is no endpoint %s in %s.", host.Endpoint, host.Region)}
	case slices.Contains(api.GetRestApi().GetEndpointConfiguration().GetVpcEndpointIds(), host.Endpoint):
		return nil
	}
	return []string{fmt.Sprintf("The endpoint %s is not associated with API %s, and only the association creates this name. To associate it, run: "+
		"aws apigateway update-rest-api --rest-api-id %s --patch-operations op=add,path=/endpointConfiguration/vpcEndpointIds,value=%s",
		host.Endpoint, host.API, host.API, host.Endpoint)}
}

// apiName explains the default name of an API.
func (f Finder) apiName(host route.Host, name, vpc string) []string {
	api, causes := f.api(host)
	if len(causes) > 0 || api != nil && !isPrivate(api.GetRestApi()) {
		return causes
	}
	if vpc == "" {
		if api == nil {
			return nil
		}
		return []string{fmt.Sprintf("API %s is private, so this name exists only in a VPC whose execute-api endpoint has private DNS.", host.API)}
	}
	r := f.find(statev1.Type_TYPE_VPC, vpc)
	if r == nil {
		return nil
	}
	if !r.GetVpc().GetEnableDnsSupport() || !r.GetVpc().GetEnableDnsHostnames() {
		causes = append(causes, fmt.Sprintf("Private DNS needs both enableDnsSupport and enableDnsHostnames, and %s does not have both.", vpc))
	}
	without := ""
	for e := range f.View.List(statev1.Type_TYPE_VPC_ENDPOINT, r.GetKey().GetAccount(), host.Region, "") {
		endpoint := e.GetVpcEndpoint().GetEndpoint()
		if endpoint.GetVpcId() != vpc || e.GetVpcEndpoint().GetDeletedAt() != 0 || !servicehost.ServesAPIs(endpoint.GetServiceName()) {
			continue
		}
		if endpoint.GetPrivateDnsEnabled() {
			return causes
		}
		without = endpoint.GetVpcEndpointId()
	}
	if elsewhere := f.unassociatedZones(name, vpc); len(elsewhere) > 0 {
		return append(causes, elsewhere...)
	}
	if without != "" {
		return append(causes, fmt.Sprintf("The endpoint %s does not have private DNS. Enable it, or associate the endpoint with the API and call %s.",
			without, strings.Replace(name, ".", "-"+without+".", 1)))
	}
	return append(causes, fmt.Sprintf("%s has no execute-api endpoint for %s, and the private DNS of another VPC's endpoint does not apply to it. "+
		"Create an endpoint with private DNS, or share a private hosted zone that points to another VPC's endpoint.", vpc, host.Region))
}

// zonesOf returns the visible hosted zones that contain a name, the most specific zone first.
func (f Finder) zonesOf(name string) []*statev1.Record {
	var zones []*statev1.Record
	for r := range f.View.All(statev1.Type_TYPE_HOSTED_ZONE) {
		if f.visible(r) != nil && strings.HasSuffix("."+name+".", "."+r.GetHostedZone().GetName()) {
			zones = append(zones, r)
		}
	}
	slices.SortStableFunc(zones, func(a, b *statev1.Record) int {
		return len(b.GetHostedZone().GetName()) - len(a.GetHostedZone().GetName())
	})
	return zones
}

// hasRecord reports whether a zone has a record set for a name, or a wildcard that can cover the name.
func (f Finder) hasRecord(zone *statev1.Record, name string) bool {
	labels := strings.Split(name, ".")
	slices.Reverse(labels)
	k := zone.GetKey()
	has := func(labels ...string) bool {
		for range f.View.List(statev1.Type_TYPE_RRSET, k.GetAccount(), k.GetRegion(), k.GetId()+" "+strings.Join(labels, ".")+". ") {
			return true
		}
		return false
	}
	for i := range labels {
		if parent := slices.Clip(labels[:i]); has(append(parent, "*")...) || has(append(parent, `\052`)...) {
			return true
		}
	}
	return has(labels...)
}

func serves(zone *statev1.Record, vpc string) bool {
	return slices.ContainsFunc(zone.GetHostedZone().GetVpcs(), func(z *statev1.ZoneVpc) bool { return z.GetVpcId() == vpc })
}

// hidingZone reports the private zone that answers for a name in a VPC without having a record for it. Resolvers do not
// fall back to a less specific zone or to public DNS.
func (f Finder) hidingZone(name, vpc string) string {
	for _, zone := range f.zonesOf(name) {
		if !serves(zone, vpc) {
			continue
		}
		if f.hasRecord(zone, name) {
			return ""
		}
		return fmt.Sprintf("The private hosted zone %s (%s) answers for this name in %s, and has no record for it. The zone hides "+
			"any public record of that name. Add a record to the zone.", zone.GetHostedZone().GetName(), zone.GetKey().GetId(), vpc)
	}
	return ""
}

// unassociatedZones reports the private zones that have a record for a name, but are not associated with a VPC.
func (f Finder) unassociatedZones(name, vpc string) []string {
	var causes []string
	for _, zone := range f.zonesOf(name) {
		switch z := zone.GetHostedZone(); {
		case !z.GetPrivate() || !f.hasRecord(zone, name):
		case serves(zone, vpc):
			return nil
		case vpc == "":
			causes = append(causes, fmt.Sprintf("The name is in the private hosted zone %s (%s), which only its VPCs can see.", z.GetName(), z.GetId()))
		default:
			causes = append(causes, fmt.Sprintf("The name is in the private hosted zone %s (%s), which is not associated with %s. "+
				"Associate it with aws route53 associate-vpc-with-hosted-zone.", z.GetName(), z.GetId(), vpc))
		}
	}
	return causes
}
