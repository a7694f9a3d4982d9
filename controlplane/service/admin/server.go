package admin

import (
	"context"

	"github.com/posternhq/postern/controlplane/service"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Servers manages the programs on this host that act as servers in VPCs.
type Servers interface {
	KeepServer(context.Context, *adminv1.KeepServerRequest) (*adminv1.KeepServerResponse, error)
	RemoveServer(context.Context, *adminv1.RemoveServerRequest) (*adminv1.RemoveServerResponse, error)
	ListServers(context.Context, *adminv1.ListServersRequest) (*adminv1.ListServersResponse, error)
}

func (a *server) KeepServer(ctx context.Context, req *adminv1.KeepServerRequest) (*adminv1.KeepServerResponse, error) {
	return a.cfg.Servers.KeepServer(ctx, req)
}

func (a *server) RemoveServer(ctx context.Context, req *adminv1.RemoveServerRequest) (*adminv1.RemoveServerResponse, error) {
	return a.cfg.Servers.RemoveServer(ctx, req)
}

func (a *server) ListServers(ctx context.Context, req *adminv1.ListServersRequest) (*adminv1.ListServersResponse, error) {
	if name := req.GetVpc(); name != "" {
		v, err := service.ReadView(ctx, a.cfg.Config)
		if err != nil {
			return nil, err
		}
		vpc, err := a.findVPC(v, service.CallerOf(ctx), name)
		if err != nil {
			return nil, err
		}
		req = &adminv1.ListServersRequest{Vpc: vpc.GetVpc().GetVpc().GetVpcId()}
	}
	return a.cfg.Servers.ListServers(ctx, req)
}
