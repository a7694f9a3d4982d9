package edge

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/stagecache"
	"github.com/posternhq/postern/internal/requestclass"
)

// This file implements stage caching, in which a cached response is served instead of calling the
// integration (API Gateway Developer Guide, "Cache settings for REST APIs in API Gateway"). Each edge has
// its own cache.

// cacheUse describes how a request uses the stage's cache.
type cacheUse struct {
	// plan holds the method's cache settings. It is nil if the request does not use the cache.
	plan *compile.Cache
	// refresh is true if the client asked to bypass the cache and is allowed to.
	refresh bool
	// warn is true if the client is not allowed to bypass the cache and gets a warning.
	warn bool
	// hit is true if the response comes from the cache.
	hit bool
	// bypassed is true if a check made the request ignore a cached success.
	bypassed bool
}

// cacheControlIgnoredWarning is the Warning header that AWS sends when it ignores a client's Cache-Control.
var cacheControlIgnoredWarning = []string{"199 Cache-control headers were ignored because the caller was unauthorized."}

// decideCacheUse decides whether a request uses the stage's cache, and whether it may refresh the cached entry
// with Cache-Control: max-age=0.
func decideCacheUse(e *Edge, q *request, r *http.Request) verdict {
	c := q.method.Cache
	if c == nil || !c.Uses(r.Method) {
		return allowed
	}
	// A cache protects its backend, so only a lab lets every client bypass it.
	if q.out.reporter.wantsUncached() && (e.cfg.Lab != nil || !c.NeedsPermission || q.mayInvalidateCache()) {
		return allowed
	}
	q.cache.plan = c
	switch {
	case !hasMaxAgeZero(r.Header["Cache-Control"]):
	case !c.NeedsPermission || q.mayInvalidateCache():
		q.cache.refresh = true
	case c.Otherwise == "FAIL_WITH_403":
		return invalidationDenied
	case c.Otherwise != "SUCCEED_WITHOUT_RESPONSE_HEADER":
		q.cache.warn = true
	}
	return allowed
}

// previewCacheUse decides as decideCacheUse does, unless the decision needs the policy of an authorizer that the dry run has skipped.
func previewCacheUse(e *Edge, q *request, r *http.Request) verdict {
	v := decideCacheUse(e, q, r)
	if v == invalidationDenied && q.method.Auth == policy.AuthCustom {
		q.cache.refresh = true
		q.probe.unchecked = "the request gets 403 unless the authorizer's policy allows execute-api:InvalidateCache"
		return allowed
	}
	return v
}

func hasMaxAgeZero(cacheControl []string) bool {
	for _, v := range cacheControl {
		for directive := range strings.SplitSeq(v, ",") {
			if strings.EqualFold(strings.TrimSpace(directive), "max-age=0") {
				return true
			}
		}
	}
	return false
}

// mayInvalidateCache reports whether the caller's own policies, or the policy returned by the authorizer, grant
// execute-api:InvalidateCache.
func (q *request) mayInvalidateCache() bool {
	q.policy.Action = "execute-api:InvalidateCache"
	defer func() { q.policy.Action = policy.DefaultAction }()
	allows := func(v policy.Verdict) bool { return v.Effect == policy.Allow }
	if q.stage.Policy != nil && q.stage.Policy.Verdict(&q.policy).Effect == policy.ExplicitDeny {
		return false
	}
	if q.authorization != nil && q.authorization.Policy != nil {
		return allows(q.authorization.Policy.Verdict(&q.policy))
	}
	if q.caller == nil || q.method.Auth != policy.AuthIAM {
		return false
	}
	if q.caller.Root {
		return true
	}
	for _, policies := range [][]compile.NamedPolicy{q.principal.Boundary, sessionPolicies(q.caller)} {
		if len(policies) == 0 {
			// A caller without a permissions boundary or session policy is not restricted by it.
			continue
		}
		if v, _ := compile.Decide(policies, &q.policy); !allows(v) {
			return false
		}
	}
	v, _ := compile.Decide(q.principal.Policies, &q.policy)
	return allows(v)
}

func sessionPolicies(c *compile.Caller) []compile.NamedPolicy {
	if c.Session == nil {
		return nil
	}
	return c.Session.Policies
}

func (e *Edge) serveFromCacheOrBackend(q *request) (integration.Fault, error) {
	c := q.cache.plan
	if c == nil {
		return e.cfg.Backends.Serve(&q.out, &q.outgoing)
	}
	if q.cache.warn {
		q.out.Header()["Warning"] = cacheControlIgnoredWarning
	}
	key := c.Key(&q.outgoing.Input)
	r := e.cachedResponse(q, key)
	if r != nil && max(r.Status, r.BackendStatus) < http.StatusBadRequest && e.bypassesForCheck(q, requestclass.DoubtStageCache) {
		q.cache.bypassed = true
		return e.cfg.Backends.Serve(&q.out, &q.outgoing)
	}
	if !q.cache.refresh {
		e.metrics.countCacheLookup(r != nil)
	}
	if r != nil {
		q.cache.hit = true
		q.outgoing.BackendStatus = r.BackendStatus
		return writeCachedResponse(&q.out, r)
	}
	w := &cachingWriter{ResponseWriter: &q.out}
	fault, err := e.cfg.Backends.Serve(w, &q.outgoing)
	if fault == integration.None && w.response.Status != 0 && !w.tooLong {
		w.response.BackendStatus = q.outgoing.BackendStatus
		w.response.Version = q.snapshot.cacheVersion(q.snapshot.complete)
		w.response.Since = e.cfg.Now()
		w.response.Until = w.response.Since.Add(c.TTL)
		e.caches.Put(q.stage.Cache, key, &w.response)
	}
	return fault, err
}

// cachedResponse returns the response in the stage's cache that the request may get, or nil.
func (e *Edge) cachedResponse(q *request, key string) *stagecache.Response {
	if q.cache.refresh {
		return nil
	}
	if r := e.caches.Get(q.stage.Cache, key, e.cfg.Now()); r != nil && r.Version >= q.snapshot.cacheVersion(q.minIndex) {
		return r
	}
	return nil
}

func writeCachedResponse(w http.ResponseWriter, r *stagecache.Response) (integration.Fault, error) {
	header := w.Header()
	for name, values := range r.Header {
		header[name] = values
	}
	w.WriteHeader(r.Status)
	if len(r.Body) > 0 {
		if _, err := w.Write(r.Body); err != nil {
			return integration.Aborted, err
		}
	}
	return integration.None, nil
}

// cachingWriter captures a response for the cache while it is written, before compression.
type cachingWriter struct {
	http.ResponseWriter
	response stagecache.Response
	tooLong  bool
}

// perRequestHeaders lists the response headers that are specific to one request and must not be cached.
var perRequestHeaders = map[string]bool{
	"x-amzn-RequestId":  true,
	"x-amz-apigw-id":    true,
	"x-postern-version": true,
	"x-postern-edge":    true,
	"X-Amzn-Trace-Id":   true,
	"Connection":        true,
	"Warning":           true,
}

func (k *cachingWriter) WriteHeader(status int) {
	if k.response.Status == 0 && status >= 200 {
		k.response.Status = status
		length, _ := strconv.Atoi(k.Header().Get("Content-Length"))
		k.tooLong = length > stagecache.MaxEntry
		k.response.Header = make(map[string][]string, len(k.Header()))
		for name, values := range k.Header() {
			if !perRequestHeaders[name] {
				k.response.Header[name] = values
			}
		}
	}
	k.ResponseWriter.WriteHeader(status)
}

func (k *cachingWriter) Write(p []byte) (int, error) {
	if k.response.Status == 0 {
		k.WriteHeader(http.StatusOK)
	}
	if k.tooLong = k.tooLong || len(k.response.Body)+len(p) > stagecache.MaxEntry; k.tooLong {
		k.response.Body = nil
	} else {
		k.response.Body = append(k.response.Body, p...)
	}
	return k.ResponseWriter.Write(p)
}

// Unwrap returns the underlying ResponseWriter, so that http.ResponseController can reach it.
func (k *cachingWriter) Unwrap() http.ResponseWriter { return k.ResponseWriter }
