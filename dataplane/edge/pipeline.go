package edge

import (
	"net/http"
	"time"
)

// step checks one aspect of a request and fills in the fields that later steps need. Each step has its own
// file, and reads the method's configuration from compile.Method.
type step func(e *Edge, q *request, r *http.Request) verdict

// The steps of a request, in order. The first step that refuses the request determines the response. If
// none does, answer calls the integration.
var (
	// admission lists the steps that route, authenticate and authorize a request. They read the body if the
	// request is signed.
	admission = [...]step{locate, authenticate, authorize}
	// conditions lists the steps that run after the caller has been authorized. The SigV4 Authorization
	// header has been removed by then.
	conditions = [...]step{checkKey, throttle, validate, useCache}
)

// pass runs every check that precedes the call of the integration, such as routing, authorization and
// throttling. It returns the first refusal, or allowed.
func (e *Edge) pass(q *request, r *http.Request) verdict {
	q.in = e.now.Load()
	if v := measure(e, q, r); v != allowed {
		return v
	}
	if v := e.requireVersion(q, r); v != allowed {
		return v
	}
	v := e.timedDecide(q, r)
	if in := e.now.Load(); q.body.read && (in != q.in || e.cfg.MaxStaleness > 0) {
		// Authenticate and authorize the request again now that its body has arrived. A client can send the
		// body very slowly, and in the meantime its access key may have been revoked or the edge's
		// configuration may have become stale.
		q.again(in)
		v = e.decide(q, r)
	}
	if v != allowed {
		return v
	}
	hideSignature(r)
	for _, step := range conditions {
		if v := step(e, q, r); v != allowed {
			return v
		}
	}
	return allowed
}

// decide routes, authenticates and authorizes the request against the configuration table in q.in, and
// stops at the first refusal. The fields of q that later steps would set stay zero.
func (e *Edge) decide(q *request, r *http.Request) verdict {
	q.memory, q.outcome.Statement = &e.memory, -1
	q.deciding.identity, q.deciding.session = -1, -1
	for i, step := range admission {
		v := step(e, q, r)
		if q.record != nil {
			q.record.passed(i, v)
		}
		if v != allowed {
			return v
		}
	}
	return allowed
}

func (e *Edge) timedDecide(q *request, r *http.Request) verdict {
	begin := time.Now()
	v := e.decide(q, r)
	e.metrics.evaluation(time.Since(begin) - q.body.waited)
	return v
}
