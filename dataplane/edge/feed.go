package edge

import (
	"net/http"

	"github.com/posternhq/postern/internal/requestfeed"
)

// RequestFeedHandler returns the handler from which chaos experiments read the edge's requests.
func (e *Edge) RequestFeedHandler() http.Handler { return &e.feed }

// feedEntry describes a finished request for the feed.
func (q *request) feedEntry() requestfeed.Request {
	var entry requestfeed.Request
	if q.completed {
		entry.Status = q.out.status
		entry.DefaultStatus = refusals[q.refused].status
		entry.BackendStatus = q.outgoing.BackendStatus
	}
	if q.arrival != nil {
		entry.VPC = q.arrival.VPC
	}
	if q.stage != nil {
		entry.API = q.stage.APIID
	}
	if q.stage != nil && q.method != nil {
		entry.Route = truncateUTF8(q.httpRequest.Method, maxStoredMethod) + " /" + q.stage.Name + q.method.ResourcePath
	}
	return entry
}
