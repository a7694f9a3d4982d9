package admin

import (
	"context"
	"maps"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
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
		appendServed(response, page)
	}
	if len(a.unreached(asked, "edge", func(edge string) bool { return heard[edge] })) > 0 {
		response.Incomplete = true
	}
	response.Cursor, err = proto.Marshal(&edgev1.RequestQuery{Positions: positions})
	return response, err
}

// appendServed adds each request that a page counts to a response.
func appendServed(response *adminv1.ReadRequestsResponse, page *edgev1.RequestPage) {
	for _, r := range page.GetRequests() {
		served := &adminv1.ServedRequest{
			Method:           r.GetMethod(),
			Url:              r.GetUrl(),
			ReachedBackend:   r.GetReachedBackend(),
			Succeeded:        r.GetSucceeded(),
			Class:            r.GetClass(),
			SourceAddress:    r.GetSourceAddress(),
			FromCache:        r.GetFromCache(),
			AuthorizerCached: r.GetAuthorizerCached(),
			UsedBurst:        r.GetUsedBurst(),
			QuotaLeft:        r.QuotaLeft,
		}
		for range r.GetCount() {
			if len(response.GetRequests()) == maxServedRequests {
				response.Incomplete = true
				return
			}
			response.Requests = append(response.Requests, served)
		}
	}
}
