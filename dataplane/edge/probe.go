package edge

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/dataplane/vpce"
	"github.com/posternhq/postern/internal/aws/tlspolicy"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// probe marks a request as a dry run. A dry run passes the same checks as a real request, but it calls no authorizer
// and no integration, and it appears in no log, metric or limit.
type probe struct {
	// signer is the identity whose signature the request would carry, or nil.
	signer *compile.Caller
	// authorizerSkipped is set if the outcome depends on an authorizer.
	authorizerSkipped bool
}

// Probe reports how the edge would handle a request. It returns an error if the edge cannot tell, because it lacks
// the configuration or the probe is malformed. Another edge may then be able to answer.
func (e *Edge) Probe(m *edgev1.Probe) (*edgev1.ProbeResult, error) {
	q, r, err := e.newProbe(m)
	if err != nil {
		return nil, err
	}
	result := handshakeOf(q.in.Table, m)
	v, step := e.dryRun(q, r)
	result.Decision = newDenial("", q, r, allowed).summary(e.cfg.ID)
	if v != allowed {
		result.Decision = newDenial("", q, r, v).explain(e.cfg.ID)
		result.RefusedAt = step
		result.Status = uint32(refusals[v].status)
	}
	if q.method != nil {
		result.Authorization = authorizationTypes[q.method.Auth]
	}
	result.AuthorizerSkipped = q.probe.authorizerSkipped
	return result, nil
}

var authorizationTypes = map[policy.Auth]string{
	policy.AuthNone:    "NONE",
	policy.AuthIAM:     "AWS_IAM",
	policy.AuthCustom:  "CUSTOM",
	policy.AuthCognito: "COGNITO_USER_POOLS",
}

// newProbe builds the request that a probe describes.
func (e *Edge) newProbe(m *edgev1.Probe) (*request, *http.Request, error) {
	in := e.now.Load()
	if in == nil || in.Table == nil {
		return nil, nil, errors.New("the edge has no snapshot")
	}
	source, err := netip.ParseAddr(m.GetSource())
	if err != nil {
		return nil, nil, err
	}
	arrival := &vpce.Arrival{Source: source}
	if id := m.GetEndpoint(); id != "" {
		endpoint := in.Endpoint(id)
		if endpoint == nil {
			return nil, nil, fmt.Errorf("the edge does not serve %s", id)
		}
		arrival.Endpoint = id
		arrival.VPC = endpoint.VPC
		if arrival.Interface, err = netip.ParseAddr(m.GetAddress()); err != nil {
			return nil, nil, err
		}
	}
	target, err := url.ParseRequestURI(m.GetUri())
	if err != nil {
		return nil, nil, err
	}
	r := &http.Request{
		Method:     m.GetMethod(),
		URL:        target,
		RequestURI: m.GetUri(),
		Host:       m.GetHost(),
		Header:     http.Header{},
		Body:       http.NoBody,
		TLS:        &tls.ConnectionState{ServerName: m.GetServerName()},
	}
	for name, value := range m.GetHeaders() {
		r.Header.Set(name, value)
	}
	q := &request{in: in, arrival: arrival, time: e.cfg.Now(), probe: &probe{}}
	if m.GetCaller() != nil {
		if q.probe.signer, err = compile.NewCaller(m.GetCaller()); err != nil {
			return nil, nil, err
		}
	}
	q.head = q.overridden(r)
	return q, q.head, nil
}

// dryRun runs the checks that have no side effects. It returns the first refusal, and the step that refused.
func (e *Edge) dryRun(q *request, r *http.Request) (verdict, edgev1.ProbeStep) {
	q.outcome.Statement = -1
	q.deciding.identity = -1
	q.deciding.session = -1
	// Follow the stage's own deployment, unless its canary takes all requests.
	q.draw = 99.999
	v := measure(e, q, r)
	if v == allowed {
		v = q.resolve(r)
	}
	if v == allowed {
		v = q.describe(r)
	}
	switch {
	case v == allowed:
	case v == unknownStage || v == endpointDisabled:
		return v, edgev1.ProbeStep_PROBE_STEP_STAGE
	case q.stage == nil:
		return v, edgev1.ProbeStep_PROBE_STEP_API
	default:
		return v, edgev1.ProbeStep_PROBE_STEP_METHOD
	}
	if v := authenticate(e, q, r); v != allowed {
		return v, edgev1.ProbeStep_PROBE_STEP_CALLER
	}
	if v := authorize(e, q, r); v != allowed {
		return v, edgev1.ProbeStep_PROBE_STEP_POLICY
	}
	if !q.probe.authorizerSkipped || !q.stage.KeysFromAuthorizers {
		if v := checkKey(e, q, r); v != allowed {
			return v, edgev1.ProbeStep_PROBE_STEP_API_KEY
		}
	}
	if arn, ok := q.method.Integration.FunctionARN(); ok {
		if err := q.method.IntegrationPermission.Check(arn, q.methodARN(), q); err != nil {
			q.reason = err.Error()
			return misconfigured, edgev1.ProbeStep_PROBE_STEP_INTEGRATION
		}
	}
	return allowed, edgev1.ProbeStep_PROBE_STEP_UNSPECIFIED
}

// identify stands in for the verification of a signature.
func (p *probe) identify(q *request) verdict {
	if p.signer == nil {
		return missingToken
	}
	principal := q.in.PrincipalOf(p.signer)
	if principal == nil {
		q.reason = "the snapshot does not have the caller's policies"
		return unknownKey
	}
	q.signedBy(p.signer, principal)
	return allowed
}

// skipAuthorizer stands in for a method's authorizer. The dry run cannot know what the authorizer would decide, but
// the request fails in any case if API Gateway may not invoke the authorizer's function.
func (p *probe) skipAuthorizer(q *request) verdict {
	if plan := q.method.Authorizer; plan != nil && q.method.Auth == policy.AuthCustom {
		if err := q.method.AuthorizerPermission.Check(plan.Function, q.authorizerARN(plan), nil); err != nil {
			q.reason = err.Error()
			return authorizerBroken
		}
	}
	p.authorizerSkipped = true
	return allowed
}

// handshakeOf describes the TLS handshake of a probe.
func handshakeOf(t *compile.Table, m *edgev1.Probe) *edgev1.ProbeResult {
	h := t.Handshake(m.GetEndpoint(), m.GetServerName())
	result := &edgev1.ProbeResult{
		TlsMin:             tlspolicy.Name(h.Versions.Min),
		TlsMax:             tlspolicy.Name(h.Versions.Max),
		CertificateLenient: h.Lenient,
	}
	switch {
	case h.Domain == nil:
		result.CertificateNames = []string{"the execute-api names"}
		result.CertificateMatches = route.ParseHost(m.GetServerName()).Kind != route.HostOther
	case h.Domain.Certificate != nil && h.Domain.Certificate.Leaf != nil:
		result.CertificateNames = h.Domain.Certificate.Leaf.DNSNames
		result.CertificateMatches = h.Domain.Certificate.Leaf.VerifyHostname(m.GetServerName()) == nil
	default:
		result.CertificateNames = []string{h.Domain.Name}
		result.CertificateMatches = true
	}
	return result
}
