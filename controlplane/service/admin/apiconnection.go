package admin

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/route"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the kinds of steps (hops) that ExplainConnection reports on the path from a client to an API.
// Package reach defines further kinds.
const (
	hopName = "name"
	hopAPI  = "API"
)

// apiNamed resolves a target, which is an API's ID, a host name or a URL, to the API's record and the host
// name. The record is nil if the target is not one of the caller's APIs.
func (a *server) apiNamed(v *state.View, c service.Caller, target string) (api *statev1.Record, host string) {
	host = target
	if u, err := url.Parse(target); err == nil && u.Host != "" {
		host = u.Host
	}
	named := route.ParseHost(host)
	named.API = cmp.Or(named.API, target)
	api = v.Find(statev1.Type_TYPE_REST_API, named.Region, named.API)
	if api == nil || !a.mayUse(c, api) {
		return nil, ""
	}
	if named.Kind == route.HostOther {
		return api, target + "." + dnschange.APIDomain(api.GetKey().GetRegion())
	}
	return api, route.Name(host)
}

// pathsToAPI resolves an API's host name as the client would, and returns the network path from the client
// to each resulting address.
func (a *server) pathsToAPI(
	ctx context.Context, v *state.View, from reach.Interface, api *statev1.Record, host string, port int32,
) ([]*adminv1.ConnectionPath, error) {
	resolver := from.VPC().GetId() + "/" + from.Zone()
	explained, err := a.ExplainName(ctx, &adminv1.ExplainNameRequest{Question: &dnsv1.Question{Name: host, Type: "A", Place: resolver}})
	if err != nil {
		return nil, err
	}
	var paths []*adminv1.ConnectionPath
	add := func(address string, hops ...reach.Hop) {
		path := &adminv1.ConnectionPath{Source: from.Address().String(), Address: address}
		addHops(path, hops...)
		paths = append(paths, path)
	}
	// While a DNS change is propagating, name servers disagree, so the resolver has several possible
	// answers. Follow each of them.
	for _, o := range explained.GetServers()[0].GetExplanation().GetPlaces()[0].GetOutcomes() {
		if o.GetResult() == nil {
			return nil, apierr.New(apierr.KindInvalid, "InvalidParameterValue",
				"The resolver of %s forwards %s to another server: use the address that this server returns as the target",
				from.VPC().GetId(), host)
		}
		addresses := addressesIn(o.GetResult().GetRecords())
		if len(addresses) == 0 {
			add(host, reach.Hop{Kind: hopName, Subject: host, Detail: unresolved(o.GetResult(), api, host, resolver)})
		}
		for _, address := range addresses {
			if !slices.ContainsFunc(paths, func(p *adminv1.ConnectionPath) bool { return p.GetAddress() == address }) {
				add(address, a.hopsByName(v, service.CallerOf(ctx), from, api, host, address, port)...)
			}
		}
	}
	return paths, nil
}

// addressesIn returns the addresses of the A records among records, which are in zone file format.
func addressesIn(records []string) (addresses []string) {
	for _, record := range records {
		if fields := strings.Fields(record); len(fields) == 5 && fields[3] == "A" {
			addresses = append(addresses, fields[4])
		}
	}
	slices.Sort(addresses)
	return addresses
}

func unresolved(r *dnsv1.Result, api *statev1.Record, host, resolver string) string {
	if isPrivate(api) && route.ParseHost(host).Kind == route.HostAPI {
		return "does not resolve: private APIs have this name only where an endpoint has private DNS, and only once its names have arrived (postern dns explain " +
			host + " --at " + resolver + " says when). Elsewhere call " +
			api.GetKey().GetId() + "-VPCE." + dnschange.APIDomain(api.GetKey().GetRegion()) + ", with the id of an associated endpoint"
	}
	return "does not resolve (" + r.GetRcode() + "). postern dns explain " + host + " --at " + resolver + " says why"
}

func isPrivate(api *statev1.Record) bool {
	return slices.Contains(api.GetRestApi().GetEndpointConfiguration().GetTypes().GetValues(), "PRIVATE")
}

// hopsByName returns the steps (hops) on the network path from the client to one of the addresses that an
// API's host name resolves to.
func (a *server) hopsByName(
	v *state.View, c service.Caller, from reach.Interface, api *statev1.Record, host, address string, port int32,
) []reach.Hop {
	resolved := reach.Hop{Kind: hopName, Subject: host, Passes: true, Detail: "resolves to " + address}
	to, err := a.interfaceEnd(v, c, &from, address)
	if err != nil {
		resolved.Detail += ", outside of VPCs"
		return []reach.Hop{resolved}
	}
	endpoint := endpointOf(v, to)
	if endpoint == nil {
		return append([]reach.Hop{resolved}, reach.Path(v, from, to, port)...)
	}
	id := endpoint.GetVpcEndpointId()
	resolved.Detail += " of " + id
	if isPrivate(api) {
		return append([]reach.Hop{resolved}, reach.Path(v, from, to, port)...)
	}
	captured := reach.Hop{Kind: hopAPI, Subject: api.GetKey().GetId()}
	captured.Detail = "is public, and " + id +
		" serves private APIs only: it answers 403. Call the API by a custom domain name with an alias record"
	if endpoint.GetPrivateDnsEnabled() {
		captured.Detail += ", or disable the private DNS of " + id
	}
	return []reach.Hop{resolved, captured}
}

// endpointOf returns the execute-api endpoint that owns a network interface, or nil if there is none.
func endpointOf(v *state.View, at reach.Interface) *ec2v1.VpcEndpoint {
	vpc := at.VPC()
	for r := range v.List(statev1.Type_TYPE_VPC_ENDPOINT, vpc.GetAccount(), vpc.GetRegion(), "") {
		e := r.GetVpcEndpoint()
		if e.GetEndpoint().GetVpcId() == vpc.GetId() && dnschange.ServesAPIs(e) && slices.ContainsFunc(
			dnschange.AddressesOf(v, state.KeyOf(r.GetKey()), e), func(z dnschange.ZonalAddress) bool {
				return z.Address == at.Address().String()
			}) {
			return e.GetEndpoint()
		}
	}
	return nil
}
