package edge

import (
	"net/http"
	"strings"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/policy"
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
		entry.Source = q.arrival.Source
	}
	entry.SelfContained = q.method == nil || q.isSelfContained()
	if q.stage != nil {
		entry.API = q.stage.APIID
	}
	if q.stage != nil && q.method != nil {
		entry.Route = truncateUTF8(q.httpRequest.Method, maxStoredMethod) + " /" + q.stage.Name + q.method.ResourcePath
	}
	return entry
}

// isSelfContained reports whether the request's method calls neither a backend nor a Lambda authorizer.
func (q *request) isSelfContained() bool {
	m := q.method
	return m != nil && m.Integration != nil && m.Integration.Type == mapping.Mock && m.Auth != policy.AuthCustom
}

// journalEntry describes a finished request for the journal.
func (e *Edge) journalEntry(q *request, r *http.Request, class requestclass.Class) requestfeed.Served {
	path := r.URL.EscapedPath()
	if q.method != nil && strings.Contains(q.method.ResourcePath, "{") {
		path = strings.TrimSuffix(path, q.pathAfterStage) + q.method.ResourcePath
	}
	reserves := e.reservesOf(q)
	served := requestfeed.Served{
		Method:            r.Method,
		URL:               "https://" + r.Host + path,
		ReachedBackend:    q.outgoing.Sent,
		IntegrationFailed: q.integrationFailed,
		Class:             class,
		FromCache:         reserves.StageCache,
		AuthorizerCached:  reserves.AuthorizerCache,
		UsedBurst:         reserves.Burst,
		QuotaLeft:         reserves.QuotaLeft,
		FromGate:          q.out.reporter != nil,
		FailedWithout:     q.failedWithout(class),
		ErrorStatus:       q.finalStatuses().ErrorStatus(),
	}
	if reserves.RateLimit != nil {
		served.Limited = true
		served.RateLimit = *reserves.RateLimit
	}
	if q.stage != nil {
		served.Stage = q.stage.APIID + "/" + q.stage.Name
		served.Canary = q.stage.IsCanary
	}
	served.SelfContained = q.isSelfContained()
	if q.arrival != nil {
		served.Source = q.arrival.Source
	}
	return served
}

// bypassesForCheck reports whether a gate's check makes a request bypass a cache that would let it succeed. While a stage
// has a canary, only the canary is checked.
func (e *Edge) bypassesForCheck(q *request, cache string) bool {
	if !e.cfg.Journal.ChecksCaches() || q.stage.Canary != nil {
		return false
	}
	stage := q.stage.APIID + "/" + q.stage.Name
	return e.cfg.Journal.ClaimBypass(requestfeed.CachedMethod{Stage: stage, Method: q.method.Key, Cache: cache})
}

// failedWithout names the cache whose bypass has made a request fail, or returns an empty string.
func (q *request) failedWithout(class requestclass.Class) string {
	switch {
	case q.authorizerFailedCheck:
		return requestclass.DoubtAuthorizerCache
	case q.cache.bypassed && class.IsError():
		return requestclass.DoubtStageCache
	}
	return ""
}
