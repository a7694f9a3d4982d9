package edge

import (
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/posternhq/postern/dataplane/authorizer"
	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/requestclass"
)

// callAuthorizer consults the method's authorizer, if it has one.
func callAuthorizer(e *Edge, q *request, r *http.Request) verdict {
	switch q.method.Auth {
	case policy.AuthNone, policy.AuthIAM:
		return allowed
	case policy.AuthCustom:
		v := e.callLambdaAuthorizer(q, r, &q.policies)
		if q.record != nil {
			q.record.endAuthorizer(v)
		}
		return v
	case policy.AuthCognito, policy.AuthJWT:
		return e.verifyToken(q, r)
	}
	return authorizerBroken
}

// previewAuthorizer stands in for callAuthorizer in a dry run. It makes the checks that precede the call, and then
// assumes that the authorizer allows the request.
func previewAuthorizer(e *Edge, q *request, r *http.Request) verdict {
	if q.method.Auth == policy.AuthNone || q.method.Auth == policy.AuthIAM {
		return callAuthorizer(e, q, r)
	}
	if q.method.Auth == policy.AuthCustom {
		q.addForwardedHeaders(r)
	}
	_, identity, v := q.extractIdentitySources(r)
	if v != allowed {
		return v
	}
	q.policies.Auth = q.method.Auth
	q.probe.unchecked = "the outcome depends on the method's authorizer, which was not consulted"
	if q.method.Auth == policy.AuthCustom {
		plan := q.method.Authorizer
		if failure := q.predictAuthorizerFailure(r); failure != "" {
			if !e.authorizers.Has(plan, identity, q.authorizerCacheFreshness()) {
				q.reason = failure
				return authorizerFailed
			}
			q.probe.unchecked = "the authorizer's cached result decides until it expires, and then the request fails: " + failure
		}
		if _, some := q.snapshot.Outages().OfFunction(plan.Function).Failing(authorizer.Timeout); some != nil {
			q.probe.partial = describePartial(some) + " that need a call of the authorizer"
			q.probe.noteFault(some.GetFault())
		}
		q.probe.authorizerFunction = plan.Function
		q.policies.Identity = allowsEverything
	}
	q.probe.authorizerSkipped = true
	return allowed
}

// predictAuthorizerFailure returns why a call of the authorizer's function would fail, or "" if a dry run knows no reason.
func (q *request) predictAuthorizerFailure(r *http.Request) string {
	arn := q.method.Authorizer.Function
	function := q.authorizerCallInput(r)
	if _, err := function.Locate(arn); err != nil {
		return err.Error()
	}
	if all, _ := q.snapshot.Outages().OfFunction(arn).Failing(authorizer.Timeout); all != nil {
		q.probe.noteFault(all.GetFault())
		return fmt.Sprintf("the fault %q is in force", all.GetFault())
	}
	return q.probe.failingAuthorizers[arn]
}

func (q *request) authorizerCallInput(r *http.Request) integration.Function {
	return integration.Function{
		Endpoints:    q.snapshot.Settings().Functions,
		SourceARN:    q.authorizerARN(q.method.Authorizer),
		Permission:   q.method.AuthorizerPermission,
		RequestID:    q.requestID,
		APIID:        q.stage.APIID,
		TraceID:      traceID(r, q.time),
		Time:         q.time,
		Trace:        q.authorizerTrace(),
		ReachedLimit: &q.functionLimit,
	}
}

func (q *request) extractIdentitySources(r *http.Request) (in mapping.Input, identity []string, v verdict) {
	plan := q.method.Authorizer
	if plan == nil {
		return in, nil, authorizerBroken
	}
	if err := plan.Broken(); err != nil {
		q.reason = err.Error()
		return in, nil, authorizerBroken
	}
	q.httpRequest = r
	in = integration.InputOf(r)
	in.Path = &q.params
	in.Context = q
	in.Spelling = q
	identity, ok := plan.Identify(&in)
	if !ok {
		q.reason = "the request lacks an identity source that the authorizer needs"
		return in, nil, unauthorized
	}
	return in, identity, allowed
}

// authorizerCacheFreshness says which of an authorizer's cached answers the request may use.
func (q *request) authorizerCacheFreshness() authorizer.Freshness {
	return authorizer.Freshness{
		Now:        q.time,
		Version:    q.snapshot.cacheVersion(q.snapshot.complete),
		MinVersion: q.snapshot.cacheVersion(q.minIndex),
		Renew:      q.out.reporter.wantsUncached(),
	}
}

// callLambdaAuthorizer asks the method's Lambda authorizer which methods the caller may invoke.
func (e *Edge) callLambdaAuthorizer(q *request, r *http.Request, c *policy.Combination) verdict {
	begin := time.Now()
	// Time spent in the function does not count as the edge's processing time.
	defer func() { q.waited += time.Since(begin) }()
	q.addForwardedHeaders(r)
	in, identity, v := q.extractIdentitySources(r)
	if v != allowed {
		return v
	}
	call := authorizerCall{edge: e, q: q, r: r, in: &in, identity: identity}
	freshness := q.authorizerCacheFreshness()
	answer, err := call.obtainAnswer(freshness)
	// The resource policy can allow a request about which the authorizer's policy is silent.
	allows := func() bool {
		if err != nil {
			return false
		}
		combined := *c
		combined.Auth = policy.AuthCustom
		combined.Identity = answer.Policy.Verdict(&q.policy)
		return combined.Outcome().Allowed()
	}
	if e.cfg.Journal.ChecksCaches() && !q.calledAuthorizer && allows() && e.bypassesForCheck(q, requestclass.DoubtAuthorizerCache) {
		freshness.Renew = true
		answer, err = call.obtainAnswer(freshness)
		q.authorizerFailedCheck = !allows()
	}
	switch {
	case r.Context().Err() != nil:
		q.leftAuthorizer = true
		panic(http.ErrAbortHandler)
	case errors.Is(err, authorizer.ErrUnauthorized):
		return unauthorized
	case err != nil:
		q.reason = err.Error()
		return authorizerFailed
	}
	q.authorization = answer
	c.Auth, c.Identity = policy.AuthCustom, answer.Policy.Verdict(&q.policy)
	return allowed
}

// AuthorizerContext returns the values of $context.authorizer, nil without an authorizer.
func (q *request) AuthorizerContext() map[string]string {
	if q.probe != nil && q.probe.authorizerSkipped {
		q.probe.readAuthorizerContext = true
	}
	if q.authorization == nil {
		return nil
	}
	return q.authorization.Context
}

// authorizerARN returns the ARN for which an authorizer's function must grant a permission.
func (q *request) authorizerARN(plan *authorizer.Plan) string {
	return q.api.ARN + "/authorizers/" + plan.ID
}
