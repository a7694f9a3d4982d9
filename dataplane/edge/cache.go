package edge

import (
	"net/http"
	"strings"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/stagecache"
)

// This file implements stage caching, in which a cached response is served instead of calling the
// integration (API Gateway Developer Guide, "Cache settings for REST APIs in API Gateway"). Each edge has
// its own cache.

// cached describes how a request uses the stage's cache.
type cached struct {
	// plan holds the method's cache settings. It is nil if the request does not use the cache.
	plan *compile.Cache
	// fresh is true if the client asked to bypass the cache and is allowed to.
	fresh bool
	// warn is true if the client is not allowed to bypass the cache and gets a warning.
	warn bool
}

// cacheIgnored is the Warning header that AWS sends when it ignores a client's Cache-Control.
var cacheIgnored = []string{"199 Cache-control headers were ignored because the caller was unauthorized."}

// useCache decides whether a request uses the stage's cache, and whether it may refresh the cached entry
// with Cache-Control: max-age=0.
func useCache(_ *Edge, q *request, r *http.Request) verdict {
	c := q.method.Cache
	if c == nil || !c.Uses(r.Method) {
		return allowed
	}
	q.cached.plan = c
	switch {
	case !wantsFresh(r.Header["Cache-Control"]):
	case !c.NeedsPermission || q.mayInvalidate():
		q.cached.fresh = true
	case c.Otherwise == "FAIL_WITH_403":
		return noInvalidation
	case c.Otherwise != "SUCCEED_WITHOUT_RESPONSE_HEADER":
		q.cached.warn = true
	}
	return allowed
}

// peekCache decides as useCache does, unless the decision needs the policy of an authorizer that the dry run has skipped.
func peekCache(e *Edge, q *request, r *http.Request) verdict {
	v := useCache(e, q, r)
	if v == noInvalidation && q.method.Auth == policy.AuthCustom {
		q.cached.fresh = true
		q.probe.unchecked = "the request gets 403 unless the authorizer's policy allows execute-api:InvalidateCache"
		return allowed
	}
	return v
}

func wantsFresh(cacheControl []string) bool {
	for _, v := range cacheControl {
		for directive := range strings.SplitSeq(v, ",") {
			if strings.EqualFold(strings.TrimSpace(directive), "max-age=0") {
				return true
			}
		}
	}
	return false
}

// mayInvalidate reports whether the caller's own policies, or the policy returned by the authorizer, grant
// execute-api:InvalidateCache.
func (q *request) mayInvalidate() bool {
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
	for _, policies := range [][]compile.NamedPolicy{q.principal.Boundary, sessionOf(q.caller)} {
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

func sessionOf(c *compile.Caller) []compile.NamedPolicy {
	if c.Session == nil {
		return nil
	}
	return c.Session.Policies
}

// serve responds from the cache or through the integration.
func (e *Edge) serve(q *request) (integration.Fault, error) {
	c := q.cached.plan
	if c == nil {
		return e.cfg.Backends.Serve(&q.out, &q.outgoing)
	}
	if q.cached.warn {
		q.out.Header()["Warning"] = cacheIgnored
	}
	key := c.Key(&q.outgoing.Input)
	r := e.cachedResponse(q, key)
	if !q.cached.fresh {
		e.metrics.cache(r != nil)
	}
	if r != nil {
		return give(&q.out, r)
	}
	w := &keeper{ResponseWriter: &q.out}
	fault, err := e.cfg.Backends.Serve(w, &q.outgoing)
	if fault == integration.None && w.response.Status != 0 && !w.tooLong {
		w.response.Version = q.in.complete
		w.response.Until = e.cfg.Now().Add(c.TTL)
		e.caches.Put(q.stage.Cache, key, &w.response)
	}
	return fault, err
}

// cachedResponse returns the response in the stage's cache that the request may get, or nil.
func (e *Edge) cachedResponse(q *request, key string) *stagecache.Response {
	if q.cached.fresh {
		return nil
	}
	if r := e.caches.Get(q.stage.Cache, key, q.time); r != nil && r.Version >= q.minIndex {
		return r
	}
	return nil
}

// give writes a cached response.
func give(w http.ResponseWriter, r *stagecache.Response) (integration.Fault, error) {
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

// keeper captures a response for the cache while it is written, before compression.
type keeper struct {
	http.ResponseWriter
	response stagecache.Response
	tooLong  bool
}

// ofRequest lists the response headers that are specific to one request and must not be cached.
var ofRequest = map[string]bool{
	"x-amzn-RequestId":  true,
	"x-amz-apigw-id":    true,
	"x-postern-version": true,
	"x-postern-edge":    true,
	"X-Amzn-Trace-Id":   true,
	"Connection":        true,
	"Warning":           true,
}

func (k *keeper) WriteHeader(status int) {
	if k.response.Status == 0 && status >= 200 {
		k.response.Status = status
		k.response.Header = make(map[string][]string, len(k.Header()))
		for name, values := range k.Header() {
			if !ofRequest[name] {
				k.response.Header[name] = values
			}
		}
	}
	k.ResponseWriter.WriteHeader(status)
}

func (k *keeper) Write(p []byte) (int, error) {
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
func (k *keeper) Unwrap() http.ResponseWriter { return k.ResponseWriter }
