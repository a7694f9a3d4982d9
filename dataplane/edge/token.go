package edge

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/posternhq/postern/dataplane/authorizer"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/issuer"
)

// verifyToken requires a token that the method's user pool authorizer or JWT authorizer accepts, and that satisfies
// the method's scopes.
func (e *Edge) verifyToken(q *request, r *http.Request) verdict {
	begin := time.Now()
	// Verification may have to wait for the issuer's keys, which does not count as the edge's processing time.
	defer func() { q.waited += time.Since(begin) }()
	_, identity, v := q.extractIdentitySources(r)
	if v != allowed {
		return v
	}
	pools := q.snapshot.Settings().Issuers
	plan := q.method.Authorizer
	cacheKey := []string{identity[0], pools.Version}
	verify := func() (*authorizer.Answer, error) {
		return plan.Verify(context.WithoutCancel(r.Context()), e.issuers, pools, identity[0], q.time)
	}
	answer, err := e.authorizers.Of(plan, cacheKey, q.authorizerCacheFreshness(), verify)
	if r.Context().Err() != nil {
		q.leftAuthorizer = true
		panic(http.ErrAbortHandler)
	}
	if q.method.Auth == policy.AuthJWT {
		v = q.judgeJWT(answer, err)
	} else {
		v = q.judgeCognitoToken(answer, err)
	}
	if v == allowed {
		q.authorization = answer
		q.policies.Auth = q.method.Auth
	}
	return v
}

func (q *request) judgeCognitoToken(answer *authorizer.Answer, err error) verdict {
	switch {
	case errors.Is(err, issuer.ErrExpired):
		return cognitoTokenExpired
	case errors.Is(err, authorizer.ErrUnauthorized):
		q.reason = err.Error()
		return unauthorized
	case err != nil:
		q.reason = err.Error()
		return authorizerBroken
	case !answer.Token.Admits(q.method.Scopes):
		q.reason = "the method needs an identity token"
		if len(q.method.Scopes) > 0 {
			q.reason = "the method needs an access token with one of its scopes: " + strings.Join(q.method.Scopes, ", ")
		}
		return unauthorized
	}
	return allowed
}

func (q *request) judgeJWT(answer *authorizer.Answer, err error) verdict {
	switch {
	case errors.Is(err, authorizer.ErrUnauthorized):
		return q.challenge(err)
	case errors.Is(err, issuer.ErrClaimRule):
		q.reason = err.Error()
		return tokenInsufficient
	case err != nil:
		q.reason = err.Error()
		return authorizerBroken
	case !answer.Token.HasUseFor(q.method.Scopes):
		return q.challenge(issuer.ErrUse)
	case !answer.Token.HasScope(q.method.Scopes):
		q.reason = "the method needs a token with one of its scopes: " + strings.Join(q.method.Scopes, ", ")
		return tokenInsufficient
	}
	return allowed
}

// challenge refuses an invalid token, and names the failed check in the response's WWW-Authenticate header.
func (q *request) challenge(err error) verdict {
	q.reason = err.Error()
	shown := issuer.ErrInvalid
	if check, ok := errors.AsType[issuer.FailedCheck](err); ok {
		shown = check
	} else if errors.Is(err, issuer.ErrExpired) {
		shown = issuer.ErrExpired
	}
	q.out.Header().Set("WWW-Authenticate", `Bearer error="invalid_token" error_description="`+shown.Error()+`"`)
	return unauthorized
}
