package edge

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/sigv4"
	"github.com/posternhq/postern/internal/clock"
)

// signingService is the service that requests to APIs are signed for.
const signingService = "execute-api"

// authenticate verifies the request's SigV4 signature if the method uses AWS_IAM authorization.
func authenticate(_ *Edge, q *request, r *http.Request) verdict {
	if q.method.Auth != policy.AuthIAM {
		return allowed
	}
	return q.verifySignature(r)
}

// verifySignature determines who signed the request. The signature also covers the body, but verifySignature does not
// read the body until all checks on the request line and headers have passed.
func (q *request) verifySignature(r *http.Request) verdict {
	if q.hasProbeSigner() {
		return q.setCallerFromProbe()
	}
	q.verifier.Routed = true
	claim, err := q.verifier.Parse(q.withOriginalMethod(r))
	if err != nil {
		return q.signatureErrorVerdict(err)
	}
	c := q.snapshot.Caller(claim.KeyID)
	if c == nil {
		q.claimedCaller = &compile.Caller{AccessKeyID: string(claim.KeyID)}
		q.reason = fmt.Sprintf("unknown, inactive or deleted access key %q", claim.KeyID)
		return unknownAccessKey
	}
	q.claimedCaller = c
	if v := q.checkSessionToken(c.Session, claim.Token); v != allowed {
		return v
	}
	if err := claim.CheckTime(q.time); err != nil {
		return q.signatureErrorVerdict(err)
	}
	if err := claim.CheckScope(q.api.Region, signingService); err != nil {
		return q.signatureErrorVerdict(err)
	}
	principal := q.snapshot.PrincipalOf(c)
	key := c.SigningKey(q.api.Region, claim.Time)
	switch {
	case principal == nil:
		q.reason = "the snapshot does not have the caller's policies"
		return unknownAccessKey
	case key == nil:
		q.reason = "there is no signing key for this region and day; the control plane sends signing keys for the next days only"
		return unknownAccessKey
	}
	body := sigv4.Empty
	if sigv4.NeedsBody(r) && r.ContentLength != 0 {
		if v := q.hashSignedBody(); v != allowed {
			return v
		}
		if c.Session != nil && !clock.Now().Before(c.Session.ExpiresAt) {
			// The token may have expired while the client was sending the body.
			return expiredToken
		}
		body = q.bodySum
	}
	if err := q.verifier.Verify(q.withOriginalMethod(r), (*sigv4.Key)(key), body); err != nil {
		return q.signatureErrorVerdict(err)
	}
	q.setCaller(c, principal)
	return allowed
}

// hasProbeSigner reports whether the request is a dry run that names its signer instead of carrying a signature.
func (q *request) hasProbeSigner() bool { return q.probe != nil && q.probe.signer != nil }

// setCallerFromProbe stands in for the verification of a signature.
func (q *request) setCallerFromProbe() verdict {
	principal := q.snapshot.PrincipalOf(q.probe.signer)
	if principal == nil {
		q.reason = "the snapshot does not have the caller's policies"
		return unknownAccessKey
	}
	q.setCaller(q.probe.signer, principal)
	return allowed
}

// setCaller makes c the request's caller, and sets the condition keys that describe the caller.
func (q *request) setCaller(c *compile.Caller, principal *compile.Principal) {
	c = c.In(q.api.Region).AsMember(q.snapshot.Settings().Organizations)
	q.caller, q.principal = c, principal
	q.policy.SetPrincipal(&c.Principal)
	if s := c.Session; s != nil {
		q.policy.Set(policy.KeyTokenIssueTime, s.IssuedAt)
		q.policy.SetMultiFactorAuth(s.MFAAt)
		q.policy.Extra = q.extraConditionKeys(s.Extra)
	}
}

// checkSessionToken verifies that temporary credentials come with their session token, and that a long-term access
// key comes without a token.
func (q *request) checkSessionToken(s *compile.Session, token []byte) verdict {
	switch {
	case s == nil && len(token) == 0:
		return allowed
	case s == nil:
		q.reason = "a long-term access key was used with a session token"
		return unknownAccessKey
	}
	sum := sha256.Sum256(token)
	switch {
	case subtle.ConstantTimeCompare(sum[:], s.TokenHash[:]) != 1:
		q.reason = "the session token does not belong to the access key"
		return unknownAccessKey
	case !q.time.Before(s.ExpiresAt):
		return expiredToken
	}
	return allowed
}

// noRouteVerdict chooses the error for a request whose path does not exist in the stage. Like AWS, it first
// checks the Authorization header, and reports that header as malformed if it holds anything other than a
// signature.
func (q *request) noRouteVerdict(r *http.Request) verdict {
	if len(r.Header["Authorization"]) == 0 {
		return noRoute
	}
	if _, err := q.verifier.Parse(r); err != nil {
		if v := q.signatureErrorVerdict(err); v != missingToken {
			return v
		}
	}
	return noRoute
}

// signatureErrorVerdict converts a SigV4 error to a verdict, and stores the error's message in q.signatureError for the
// response body.
func (q *request) signatureErrorVerdict(err error) verdict {
	var e *sigv4.Error
	if !errors.As(err, &e) || e.Code == sigv4.MissingAuthenticationToken {
		return missingToken
	}
	q.signatureError = e.Message
	if e.Code == sigv4.IncompleteSignature {
		return badAuthorization
	}
	return badSignature
}

const signatureMismatchMessage = "The request signature we calculated does not match the signature you provided. " +
	"Check your AWS Secret Access Key and signing method. Consult the service documentation for details."

// hasSignature reports whether the Authorization header uses the SigV4 or SigV4a scheme. It does not verify
// the signature.
func hasSignature(r *http.Request) bool {
	values := r.Header["Authorization"]
	return len(values) > 0 && strings.HasPrefix(values[0], "AWS4-")
}

// stripSignature removes a signature, so that mappings and backends don't see it (API
// Gateway Developer Guide, "Amazon API Gateway important notes").
func stripSignature(_ *Edge, _ *request, r *http.Request) verdict {
	if values := r.Header["Authorization"]; len(values) > 0 && strings.HasPrefix(values[0], sigv4.Algorithm) {
		delete(r.Header, "Authorization")
	}
	return allowed
}
