package admin

import (
	"context"
	"maps"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// maxServedRequests keeps a response of ReadRequests below the size that clients accept.
const maxServedRequests = 1 << 18

// ReadRequests returns the requests that all edges have finished since the call that returned the cursor, in no
// particular order. The cursor is the next query for the edges, so any node can continue from it.
func (a *server) ReadRequests(ctx context.Context, req *adminv1.ReadRequestsRequest) (*adminv1.ReadRequestsResponse, error) {
	query := &edgev1.RequestQuery{}
	if err := proto.Unmarshal(req.GetCursor(), query); err != nil {
		return nil, apierr.BadRequest("The cursor is invalid: pass the cursor of the previous response, or none")
	}
	isVisible := a.stageFilter(ctx, req.GetVisibleOnly())
	query.CacheCheck = &edgev1.CacheCheck{Id: req.GetCacheCheck().GetId()}
	for _, stage := range req.GetCacheCheck().GetStages() {
		if isVisible(stage) {
			query.CacheCheck.Stages = append(query.CacheCheck.Stages, stage)
		}
	}
	asked, err := a.cfg.Questions.Ask(ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Requests{Requests: query}})
	if err != nil {
		return nil, err
	}
	// The entry without an edge keeps the cursor from being empty if no edge answers.
	positions := map[string]*edgev1.FeedPosition{"": {}}
	maps.Copy(positions, query.GetPositions())
	response := &adminv1.ReadRequestsResponse{}
	heard := map[string]bool{}
	for _, r := range asked.Replies {
		edge := r.GetCarrier()
		page := r.GetAnswer().GetRequests()
		// An edge that is moving to another node can answer through both nodes.
		if page == nil || heard[edge] {
			continue
		}
		heard[edge] = true
		interrupted := len(req.GetCursor()) > 0 && page.GetPosition().GetSession() != positions[edge].GetSession()
		if interrupted || page.GetTruncated() {
			response.Incomplete = true
		}
		positions[edge] = page.GetPosition()
		for _, group := range page.GetRequests() {
			if isVisible(group.GetStage()) {
				appendServed(response, group, req.GetGrouped())
			}
		}
	}
	if len(a.unreached(asked, "edge", func(edge string) bool { return heard[edge] })) > 0 {
		response.Incomplete = true
	}
	response.Cursor, err = proto.Marshal(&edgev1.RequestQuery{Positions: positions})
	return response, err
}

// stageFilter returns a function that reports whether a call covers a stage, which has the form API_ID/NAME. An empty
// stage stands for load balancers and older edges.
func (a *server) stageFilter(ctx context.Context, visibleOnly bool) func(stage string) bool {
	if !visibleOnly || !a.cfg.Guarded {
		return func(string) bool { return true }
	}
	view := a.cfg.Cluster.StaleView()
	caller := service.CallerOf(ctx)
	return func(stage string) bool {
		id, _, _ := strings.Cut(stage, "/")
		api := view.Find(statev1.Type_TYPE_REST_API, "", id)
		return api != nil && a.scope(view, caller).MayUse(api)
	}
}

// appendServed adds a group of equal requests to a response, either once with its count, or once for each request.
func appendServed(response *adminv1.ReadRequestsResponse, r *edgev1.RequestCount, grouped bool) {
	served := &adminv1.ServedRequest{
		Method:            r.GetMethod(),
		Url:               r.GetUrl(),
		ReachedBackend:    r.GetReachedBackend(),
		IntegrationFailed: r.GetIntegrationFailed(),
		Succeeded:         r.GetSucceeded(),
		Class:             r.GetClass(),
		SourceAddress:     r.GetSourceAddress(),
		FromCache:         r.GetFromCache(),
		AuthorizerCached:  r.GetAuthorizerCached(),
		UsedBurst:         r.GetUsedBurst(),
		QuotaLeft:         r.QuotaLeft,
		Stage:             r.GetStage(),
		Canary:            r.GetCanary(),
		FromGate:          r.GetFromGate(),
		SelfContained:     r.GetSelfContained(),
		RateLimit:         r.RateLimit,
		FailedWithout:     r.GetFailedWithout(),
		ErrorStatus:       r.GetErrorStatus(),
	}
	copies := r.GetCount()
	if grouped {
		served.Count = r.GetCount()
		copies = 1
	}
	for range copies {
		if len(response.GetRequests()) == maxServedRequests {
			response.Incomplete = true
			return
		}
		response.Requests = append(response.Requests, served)
	}
}
