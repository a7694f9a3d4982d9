package dnschange

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/aws/servicehost"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// publicEdgeAddress is the IP address at which edges serve public APIs when the whole cluster runs on one
// host.
const publicEdgeAddress = "127.0.0.1"

const idAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"

// NewZoneID returns an id for a hosted zone.
func NewZoneID(cfg service.Config) string { return "Z" + cfg.RandomString(idAlphabet, 20) }

// EndpointAddresses holds the addresses of an endpoint's interfaces before and after a write.
type EndpointAddresses struct {
	Before, After []ZonalAddress
}

// ZonalAddress is the address of an endpoint's interface with its availability zone.
type ZonalAddress struct {
	Zone, Address string
}

// nameSet maps DNS names to their IP addresses. Names without addresses are left out.
type nameSet map[string][]string

func (s nameSet) add(name string, exists bool, enis []ZonalAddress) {
	if !exists || len(enis) == 0 {
		return
	}
	for _, e := range enis {
		s[name] = append(s[name], e.Address)
	}
	slices.Sort(s[name])
}

// apiNames returns the public DNS names of an API. A public API has its default host name. An API also has
// one name for each existing VPC endpoint that it is associated with.
func apiNames(v *state.View, api *apigatewayv1.RestApi, region string) nameSet {
	names := nameSet{}
	if api == nil {
		return names
	}
	config := api.GetEndpointConfiguration()
	if !slices.Contains(config.GetTypes().GetValues(), "PRIVATE") {
		names[api.GetId()+"."+APIDomain(region)+"."] = []string{publicEdgeAddress}
	}
	for _, id := range config.GetVpcEndpointIds() {
		r := v.Find(statev1.Type_TYPE_VPC_ENDPOINT, region, id)
		if r == nil {
			continue
		}
		e := r.GetVpcEndpoint()
		if names[aliasName(api.GetId(), id, region)] == nil {
			names.add(aliasName(api.GetId(), id, region), ServesAPIs(e), AddressesOf(v, state.KeyOf(r.GetKey()), e))
		}
	}
	return names
}

// endpointNames returns the regional and the zonal names of an endpoint.
func endpointNames(e *statev1.VpcEndpoint, region string, enis []ZonalAddress) nameSet {
	names := nameSet{}
	if !ServesAPIs(e) {
		return names
	}
	names.add(EndpointHost(e, "", region)+".", true, enis)
	for _, eni := range enis {
		names.add(EndpointHost(e, eni.Zone, region)+".", true, []ZonalAddress{eni})
	}
	return names
}

// EndpointLives reports whether an endpoint exists and is not being deleted. An
// endpoint loses its names and interfaces when its deletion is accepted.
func EndpointLives(e *statev1.VpcEndpoint) bool {
	return e != nil && e.GetDeletedAt() == 0
}

// ServesAPIs reports whether an endpoint is live and belongs to the execute-api service. Other endpoints
// have no DNS names.
func ServesAPIs(e *statev1.VpcEndpoint) bool {
	return EndpointLives(e) && servicehost.ServesAPIs(e.GetEndpoint().GetServiceName())
}

// AddressesOf returns the addresses of an endpoint's interfaces.
func AddressesOf(v *state.View, key state.Key, e *statev1.VpcEndpoint) []ZonalAddress {
	var out []ZonalAddress
	for _, id := range e.GetEndpoint().GetNetworkInterfaceIds() {
		child := state.Key{
			Type:    statev1.Type_TYPE_NETWORK_INTERFACE,
			Account: key.Account,
			Region:  key.Region,
			ID:      e.GetEndpoint().GetVpcId() + "/" + id,
		}
		if eni := v.Get(child).GetNetworkInterface(); eni != nil {
			out = append(out, ZonalAddress{Zone: eni.GetAvailabilityZone(), Address: eni.GetPrivateIpAddress()})
		}
	}
	return out
}

// APIDomain returns the domain of a region's API names. It is also the apex of
// the private zone of an endpoint with private DNS.
func APIDomain(region string) string { return partition.APIDomain(region) }

// aliasName returns the DNS name by which an API is reached through one of its associated VPC endpoints.
func aliasName(api, endpoint, region string) string {
	return api + "-" + endpoint + "." + APIDomain(region) + "."
}

// EndpointHost returns the public name of an endpoint or, if zone is not empty,
// of its interface in that zone.
func EndpointHost(e *statev1.VpcEndpoint, zone, region string) string {
	host := e.GetEndpoint().GetVpcEndpointId() + "-" + e.GetDnsSuffix()
	if zone != "" {
		host += "-" + zone
	}
	return host + "." + partition.EndpointDomain(region)
}

// PrivateZone returns the id of the private hosted zone with this name that is
// associated with a VPC, or "" if there is none. The zone may belong to any account.
func PrivateZone(v *state.View, name, vpc string) string {
	for r := range v.All(statev1.Type_TYPE_HOSTED_ZONE) {
		z := r.GetHostedZone()
		if z.GetName() == name && slices.ContainsFunc(z.GetVpcs(), func(a *statev1.ZoneVpc) bool { return a.GetVpcId() == vpc }) {
			return z.GetId()
		}
	}
	return ""
}

// EndpointZone returns the ID of the hosted zone that contains a region's VPC endpoint names. It returns
// AWS's real ID if that is known, and otherwise a made-up ID in the same format.
func EndpointZone(region string) string {
	switch region {
	case "us-east-1":
		return "Z7HUB22UULQXV"
	case "us-east-2":
		return "ZC8PG0KIFKBRI"
	case "us-west-2":
		return "Z1YSA3EXCYUU9Z"
	}
	return "Z" + strings.ToUpper(strings.TrimPrefix(service.DerivedID("zone", region), "zone-")[:13])
}

// StatedEndpointZone is like EndpointZone, but prefers the ID that the export of an existing endpoint has stated. Only such
// an endpoint is stored with a DNS entry.
func StatedEndpointZone(v *state.View, region string) string {
	type key string
	return state.Memoize(v, key(region), func(v *state.View) string {
		for r := range v.All(statev1.Type_TYPE_VPC_ENDPOINT) {
			if entries := r.GetVpcEndpoint().GetEndpoint().GetDnsEntrys(); len(entries) > 0 && r.GetKey().GetRegion() == region {
				return entries[0].GetHostedZoneId()
			}
		}
		return EndpointZone(region)
	})
}

// APIZone returns the ID of the hosted zone that contains a region's API host names. It returns AWS's real
// ID if that is known, and otherwise a made-up ID in the same format.
func APIZone(region string) string {
	switch region {
	case "us-east-1":
		return "Z1UJRXOUMOOFQ8"
	case "us-east-2":
		return "ZOJJZC49E0EPZ"
	case "us-west-1":
		return "Z2MUQ32089INYE"
	case "us-west-2":
		return "Z2OJLYMUO9EFXC"
	case "eu-west-1":
		return "ZLY8HYME6SFDD"
	case "eu-central-1":
		return "Z1U9ULNL0V5AJ3"
	}
	return "Z" + strings.ToUpper(strings.TrimPrefix(service.DerivedID("zone", "execute-api", region), "zone-")[:13])
}
