package admin

import (
	"context"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// RouteFunctionCall decides whether a function's connection leaves its VPC, and records a warning if the connection
// would fail on AWS from any of the function's subnets.
func (a *server) RouteFunctionCall(ctx context.Context, req *adminv1.RouteFunctionCallRequest) (*adminv1.RouteFunctionCallResponse, error) {
	v, err := service.ReadView(ctx, a.cfg.Config)
	if err != nil {
		return nil, err
	}
	function := execution.ByARN(v, req.GetFunction())
	interfaces := interfacesOf(v, function)
	i := slices.IndexFunc(interfaces, func(at reach.Interface) bool { return at.Subnet() == req.GetSubnet() })
	if i < 0 || !a.scope(v, service.CallerOf(ctx)).MayUse(function) {
		return nil, apierr.NotFound("The function %.200s has no network interface in %.40s", req.GetFunction(), req.GetSubnet())
	}
	if address, err := netip.ParseAddr(req.GetHost()); err == nil && reach.InConnectedVPC(v, interfaces[i], address) {
		// A VPC can have a public range. The destination checks such a connection.
		return &adminv1.RouteFunctionCallResponse{}, nil
	}
	way := reach.WayOut(v, interfaces[i], req.GetHost(), req.GetPort())
	if a.cfg.RecordCall != nil && !service.AllowsStaleRead(ctx) {
		a.cfg.RecordCall(&statev1.ObservedCall{Function: req.GetFunction(), Host: req.GetHost(), Port: req.GetPort()})
	}
	origin := way.Origin()
	origin.Function = req.GetFunction()
	origin.Host = req.GetHost()
	token, err := serviceaccess.SealOrigin(a.cfg.Keyring, origin, a.cfg.Now())
	return &adminv1.RouteFunctionCallResponse{
		Stopped: way.Stopped(),
		Reason:  way.Failure,
		Origin:  token,
		Outage:  way.IsOut(),
	}, err
}

func interfacesOf(v *state.View, function *statev1.Record) []reach.Interface {
	return reach.FunctionInterfaces(v, function.GetKey(), function.GetFunction().GetConfiguration().GetVpcConfig())
}
