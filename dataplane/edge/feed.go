package edge

import (
	"net/http"
	"strings"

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

// journalEntry describes a finished request for the journal.
func (q *request) journalEntry(r *http.Request) requestfeed.Served {
	path := r.URL.EscapedPath()
	if q.method != nil && strings.Contains(q.method.ResourcePath, "{") {
		path = strings.TrimSuffix(path, q.pathAfterStage) + q.method.ResourcePath
	}
	// A gateway response or an integration response can give an error the status 200.
	status := max(q.out.status, q.outgoing.BackendStatus)
	return requestfeed.Served{
		Method:         r.Method,
		URL:            "https://" + r.Host + path,
		ReachedBackend: q.outgoing.Sent,
		Succeeded:      q.completed && q.refused == allowed && status < http.StatusBadRequest,
	}
}
