package admin

import (
	"context"
	"maps"
	"sync"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// addAffectedCalls adds the counts of this node to a response, and those of the others unless the request is local.
func (a *server) addAffectedCalls(ctx context.Context, req *adminv1.ListDnsFaultsRequest, response *adminv1.ListDnsFaultsResponse) {
	response.AffectedCalls = map[string]uint64{}
	own, isIncomplete := a.cfg.CallFaults.Affected(req.GetCallsOf())
	maps.Copy(response.GetAffectedCalls(), own)
	response.Incomplete = isIncomplete
	if req.GetLocal() {
		return
	}
	for _, other := range a.listFaultsAtOtherNodes(ctx, &adminv1.ListDnsFaultsRequest{CallsOf: req.GetCallsOf(), Local: true}) {
		response.Incomplete = response.GetIncomplete() || other == nil || other.GetIncomplete()
		for operation, count := range other.GetAffectedCalls() {
			response.AffectedCalls[operation] += count
		}
	}
}

// listFaultsAtOtherNodes returns nil for a node that does not respond. The others have caught up with the leader by then.
func (a *server) listFaultsAtOtherNodes(ctx context.Context, request *adminv1.ListDnsFaultsRequest) []*adminv1.ListDnsFaultsResponse {
	if a.cfg.OtherNodes == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, outageTimeout)
	defer cancel()
	addresses, err := a.cfg.OtherNodes(ctx)
	if err != nil {
		return []*adminv1.ListDnsFaultsResponse{nil}
	}
	responses := make([]*adminv1.ListDnsFaultsResponse, len(addresses))
	var asking sync.WaitGroup
	for i, address := range addresses {
		asking.Go(func() {
			if conn, err := a.cfg.Peer(address); err == nil {
				responses[i], _ = adminv1.NewAdminClient(conn).ListDnsFaults(ctx, request)
			}
		})
	}
	asking.Wait()
	return responses
}
