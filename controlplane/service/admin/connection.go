package admin

import (
	"cmp"
	"context"
	"net/netip"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ExplainConnection reports, hop by hop, whether a client can reach a target. It writes nothing. If the
// client's network interface has not been created yet, it is treated as if it existed.
func (a *server) ExplainConnection(ctx context.Context, req *adminv1.ExplainConnectionRequest) (*adminv1.ExplainConnectionResponse, error) {
	v, err := service.View(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	c := service.CallerOf(ctx)
	from, err := a.clientEnd(v, c, req)
	if err != nil {
		return nil, err
	}
	port := int32(cmp.Or(req.GetPort(), 443))
	api, host := a.apiNamed(v, c, req.GetTarget())
	targets, err := a.targetEnds(v, c, from, req.GetTarget())
	if api == nil && err != nil {
		// The target is not a known ID or address, so try it as the name of an API.
		named, findErr := a.findAPI(v, c, req.GetTarget())
		if findErr != nil && !isNotFound(findErr) {
			return nil, findErr
		}
		if named != nil {
			api, host = a.apiNamed(v, c, named.GetKey().GetId())
		}
	}
	if api != nil {
		paths, err := a.pathsToAPI(ctx, v, from, api, host, port)
		return &adminv1.ExplainConnectionResponse{Paths: paths}, err
	}
	if err != nil {
		return nil, err
	}
	answer := &adminv1.ExplainConnectionResponse{}
	for _, to := range targets {
		path := &adminv1.ConnectionPath{Source: from.Address().String(), Address: to.Address().String()}
		addHops(path, reach.Path(v, from, to, port)...)
		answer.Paths = append(answer.Paths, path)
	}
	if r := v.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", req.GetTarget()); r != nil {
		for _, api := range ec2.CapturedAPIs(v, state.KeyOf(r.GetKey()), r.GetVpcEndpoint()) {
			answer.CapturedApis = append(answer.CapturedApis, api.GetId())
		}
	}
	return answer, nil
}

func addHops(path *adminv1.ConnectionPath, hops ...reach.Hop) {
	for _, h := range hops {
		// The last hop determines the result, because the list ends at the first hop that blocks.
		path.Reached = h.Passes
		path.Hops = append(path.Hops, &adminv1.Hop{
			Kind:    h.Kind,
			Subject: h.Subject,
			Passes:  h.Passes,
			Ignored: h.Ignored,
			Detail:  h.Detail,
		})
	}
}

func (a *server) clientEnd(v *state.View, c service.Caller, req *adminv1.ExplainConnectionRequest) (reach.Interface, error) {
	if strings.HasPrefix(req.GetClient(), "eni-") {
		return a.interfaceEnd(v, c, nil, req.GetClient())
	}
	if name := req.GetClient(); name == placeInternet || name == placeOnPrem {
		return reach.Interface{}, apierr.New(apierr.KindInvalid, "InvalidParameterValue",
			"Only connections of clients in a VPC can be explained, not of %s: give a VPC or a network interface", name)
	}
	client, err := a.findClient(v, c, req.GetClient(), req.GetSubnet(), req.GetSecurityGroups())
	if err != nil {
		return reach.Interface{}, err
	}
	at, ok := reach.At(v, client.vpc.GetKey(), client.eni)
	if !ok {
		return at, noInterface(req.GetClient())
	}
	return at, nil
}

func noInterface(name string) error {
	return apierr.New(apierr.KindNotFound, "InvalidNetworkInterfaceID.NotFound",
		"'%s' is not an API, a VPC endpoint or a network interface: give the ID of a VPC endpoint or of a network interface, the private IP address of one, or the ID, name or URL of an API", name)
}

// interfaceEnd looks up an interface by ID or private address. Several VPCs can use the same address, in
// which case it prefers the interface that the client's routes lead to.
func (a *server) interfaceEnd(v *state.View, c service.Caller, client *reach.Interface, name string) (reach.Interface, error) {
	var found []reach.Interface
	for r := range v.FindPrefix(statev1.Type_TYPE_NETWORK_INTERFACE, "", "vpc-") {
		eni := r.GetNetworkInterface()
		if eni.GetNetworkInterfaceId() != name && eni.GetPrivateIpAddress() != name || !a.mayUse(c, r) {
			continue
		}
		at, ok := reach.At(v, r.GetKey(), eni)
		if !ok {
			continue
		}
		if client == nil {
			return at, nil
		}
		if way := reach.Network(v, *client, at); way[len(way)-1].Passes {
			return at, nil
		}
		found = append(found, at)
	}
	if len(found) == 0 {
		return reach.Interface{}, noInterface(name)
	}
	return found[0], nil
}

func (a *server) targetEnds(v *state.View, c service.Caller, client reach.Interface, target string) ([]reach.Interface, error) {
	names := []string{target}
	if address, err := netip.ParseAddr(target); err == nil {
		names[0] = address.String()
	}
	if r := v.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", target); r != nil && a.mayUse(c, r) {
		names = r.GetVpcEndpoint().GetEndpoint().GetNetworkInterfaceIds()
	}
	var ends []reach.Interface
	for _, name := range names {
		at, err := a.interfaceEnd(v, c, &client, name)
		if err != nil {
			return nil, err
		}
		ends = append(ends, at)
	}
	if len(ends) == 0 {
		return nil, noInterface(target)
	}
	return ends, nil
}
