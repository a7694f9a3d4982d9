package edge

import (
	"net/http"
	"strings"

	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/internal/requestfeed"
)

// RequestFeedHandler returns the handler from which chaos experiments read the edge's requests.
func (e *Edge) RequestFeedHandler() http.Handler { return &e.feed }

// feedEntry describes a finished request for the feed.
func (e *Edge) feedEntry(q *request, class requestclass.Class) requestfeed.Request {
	statuses := q.finalStatuses()
	entry := requestfeed.Request{
		Class:         class,
		Status:        statuses.Sent,
		DefaultStatus: statuses.Gateway,
		BackendStatus: statuses.Backend,
		Reserves:      e.reservesOf(q),
		FromGate:      q.out.reporter != nil,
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
func (e *Edge) journalEntry(q *request, r *http.Request, class requestclass.Class) requestfeed.Served {
	path := r.URL.EscapedPath()
	if q.method != nil && strings.Contains(q.method.ResourcePath, "{") {
		path = strings.TrimSuffix(path, q.pathAfterStage) + q.method.ResourcePath
	}
	reserves := e.reservesOf(q)
	served := requestfeed.Served{
		Method:           r.Method,
		URL:              "https://" + r.Host + path,
		ReachedBackend:   q.outgoing.Sent,
		Class:            class,
		FromCache:        reserves.StageCache,
		AuthorizerCached: reserves.AuthorizerCache,
		UsedBurst:        reserves.Burst,
		QuotaLeft:        reserves.QuotaLeft,
	}
	if q.arrival != nil {
		served.Source = q.arrival.Source
	}
	return served
}
