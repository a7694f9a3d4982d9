package admin

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/textproto"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/dataplane/route"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// These are the kinds of the hops that a request passes at an edge.
const (
	hopTLS         = "TLS"
	hopAPI         = "API"
	hopStage       = "stage"
	hopMethod      = "method"
	hopCaller      = "caller"
	hopPolicy      = "policies"
	hopAuthorizer  = "authorizer"
	hopAPIKey      = "API key"
	hopIntegration = "integration"
)

// arrival says where a request reaches an edge.
type arrival struct {
	// endpoint and address identify the endpoint's interface. They are zero for the public listener.
	endpoint string
	address  netip.Addr
	source   netip.Addr
}

// followRequest adds to p the hops of the request at an edge. It asks an edge for a dry run, so that the explanation
// comes from the code that would decide the request.
func (t *trace) followRequest(p *adminv1.ConnectionPath, at arrival) error {
	if t.target.url == nil {
		p.Reached = true
		return nil
	}
	if t.target.url.Scheme != "https" {
		addHops(p, reach.Hop{Kind: hopTLS, Subject: t.target.host, Detail: "API Gateway accepts only HTTPS"})
		return nil
	}
	probe := t.newProbe(at)
	result, err := t.probeAsClient(probe)
	if err != nil {
		return err
	}
	if result == nil {
		addUnchecked(p, hopAPI, "", "no edge has answered, so the request was not followed beyond the network")
		return nil
	}
	if !t.unverified {
		if addHops(p, t.handshake(probe, result)); !p.GetReached() {
			return nil
		}
	}
	if t.addSteps(p, probe, result); !p.GetReached() {
		return nil
	}
	return t.followIntegration(p, result.GetDecision())
}

func (t *trace) newProbe(at arrival) *edgev1.Probe {
	probe := &edgev1.Probe{
		Endpoint:   at.endpoint,
		Source:     at.source.String(),
		ServerName: t.target.host,
		Method:     strings.ToUpper(cmp.Or(t.req.GetMethod(), "GET")),
		Host:       t.target.url.Host,
		Uri:        t.target.url.RequestURI(),
		Headers:    map[string]string{},
	}
	if at.endpoint != "" {
		probe.Address = at.address.String()
	}
	for name, value := range t.req.GetHeaders() {
		if name = textproto.CanonicalMIMEHeaderKey(name); name == "Host" {
			probe.Host = value
		} else {
			probe.Headers[name] = value
		}
	}
	return probe
}

// probeAsClient asks for a dry run. The request is signed by the identity that the user chose. Otherwise, a function or
// an instance signs with its role if the method requires a signature.
func (t *trace) probeAsClient(probe *edgev1.Probe) (*edgev1.ProbeResult, error) {
	signer := t.req.GetSigner()
	if signer == "" {
		result, err := t.ask(probe)
		if err != nil || t.client.role == "" || result.GetAuthorization() != "AWS_IAM" {
			return result, err
		}
		signer = t.client.role
	}
	var err error
	if probe.Caller, err = t.signer(signer); err != nil {
		return nil, err
	}
	return t.ask(probe)
}

// ask returns the answer of the edge with the newest configuration, or nil if no edge answers.
func (t *trace) ask(probe *edgev1.Probe) (*edgev1.ProbeResult, error) {
	asked, err := t.admin.cfg.Questions.Ask(t.ctx, syncv1.Domain_DOMAIN_EDGE, &syncv1.Query{Question: &syncv1.Query_Probe{Probe: probe}})
	if err != nil {
		return nil, err
	}
	var newest *edgev1.ProbeResult
	for _, r := range asked.Replies {
		if one := r.GetAnswer().GetProbe(); one.GetDecision().GetVersion() > newest.GetDecision().GetVersion() {
			newest = one
		}
	}
	return newest, nil
}

// handshake returns the hop of the TLS handshake.
func (t *trace) handshake(probe *edgev1.Probe, result *edgev1.ProbeResult) reach.Hop {
	hop := reach.Hop{Kind: hopTLS, Subject: probe.GetServerName(), Passes: result.GetCertificateMatches()}
	versions := strings.Join(slices.Compact([]string{result.GetTlsMin(), result.GetTlsMax()}), " or ")
	switch {
	case result.GetCertificateLenient():
		hop.Detail = "an endpoint has no certificate for a regional domain name"
		return reach.Lenient(t.view, hop)
	case hop.Passes:
		hop.Detail = "the certificate covers the name, and the handshake uses TLS " + versions
		return hop
	}
	hop.Detail = "the certificate covers only " + strings.Join(result.GetCertificateNames(), ", ") + "."
	if d := result.GetDecision(); d.GetApiId() == "" {
		return withSentences(hop, t.causes().Refusal(d))
	}
	if probe.GetEndpoint() != "" {
		hop.Detail += " An endpoint has certificates only for the private domain names that are associated with it."
	}
	return hop
}

// addSteps adds a hop for each step of the dry run, up to the step that refuses the request.
func (t *trace) addSteps(p *adminv1.ConnectionPath, probe *edgev1.Probe, result *edgev1.ProbeResult) {
	d := result.GetDecision()
	caller := "anonymous"
	if probe.GetCaller() != nil {
		caller = cmp.Or(probe.GetCaller().GetRoleArn(), probe.GetCaller().GetArn())
	}
	steps := []struct {
		step edgev1.ProbeStep
		// hop is the step's hop if it passes. A hop without a detail is shown only if it refuses.
		hop reach.Hop
	}{
		{edgev1.ProbeStep_PROBE_STEP_API, reach.Hop{Kind: hopAPI, Subject: d.GetApiId(), Detail: "is served here"}},
		{edgev1.ProbeStep_PROBE_STEP_STAGE, reach.Hop{Kind: hopStage, Subject: d.GetStage(), Detail: "has deployment " + d.GetDeploymentId()}},
		{edgev1.ProbeStep_PROBE_STEP_METHOD, reach.Hop{
			Kind:    hopMethod,
			Subject: strings.TrimSpace(d.GetMethod() + " " + d.GetResourcePath()),
			Detail:  "has the authorization " + result.GetAuthorization(),
		}},
		{edgev1.ProbeStep_PROBE_STEP_CALLER, reach.Hop{Kind: hopCaller, Subject: caller}},
		{edgev1.ProbeStep_PROBE_STEP_POLICY, reach.Hop{Kind: hopPolicy, Subject: caller, Detail: "allow the request"}},
		{edgev1.ProbeStep_PROBE_STEP_API_KEY, reach.Hop{Kind: hopAPIKey}},
		{edgev1.ProbeStep_PROBE_STEP_INTEGRATION, reach.Hop{Kind: hopIntegration}},
	}
	for _, s := range steps {
		switch {
		case s.step == result.GetRefusedAt():
			t.addRefusal(p, s.hop, probe, result)
			return
		case s.step == edgev1.ProbeStep_PROBE_STEP_POLICY && result.GetAuthorizerSkipped():
			addUnchecked(p, hopAuthorizer, result.GetAuthorization(), "no policy denies the request, but the outcome depends on the method's authorizer")
		case s.hop.Detail != "":
			s.hop.Passes = true
			addHops(p, s.hop)
		}
	}
}

// addRefusal adds the hop that refuses the request. A URL that names only an endpoint, an API or a stage is not a
// complete request, so the step that it leaves open is reported as unchecked.
func (t *trace) addRefusal(p *adminv1.ConnectionPath, hop reach.Hop, probe *edgev1.Probe, result *edgev1.ProbeResult) {
	d := result.GetDecision()
	stage, rest := route.SplitStage(t.target.url.Path)
	plain := t.req.GetMethod() == ""
	switch step := result.GetRefusedAt(); {
	case step == edgev1.ProbeStep_PROBE_STEP_API && route.ParseHost(probe.GetHost()).Kind == route.HostEndpoint &&
		probe.GetHeaders()["X-Apigw-Api-Id"] == "":
		addUnchecked(p, hopAPI, "", "the endpoint's own name identifies no API: to follow the request, add -H 'x-apigw-api-id: ID'")
		return
	case step == edgev1.ProbeStep_PROBE_STEP_STAGE && stage == "" && d.GetStage() == "" && plain,
		step == edgev1.ProbeStep_PROBE_STEP_METHOD && (stage == "" || rest == "/" && stage == d.GetStage()) && plain:
		addUnchecked(p, hopMethod, "", "the URL names no method: to follow the request, add the stage and the path of a resource")
		return
	}
	hop.Detail = fmt.Sprintf("%d: %s.", result.GetStatus(), strings.TrimSuffix(d.GetReason(), "."))
	completeDecision(t.view, d, t.causes().Account)
	advice := d.GetCauses()
	switch {
	case result.GetRefusedAt() == edgev1.ProbeStep_PROBE_STEP_CALLER:
		advice = append(advice, "To follow a signed request, name the role or user that signs it (--as).")
	case len(advice) == 0 && d.GetAdvice() != "":
		advice = []string{d.GetAdvice()}
	}
	addHops(p, withSentences(hop, advice))
	p.Refusal = d
}

// withSentences appends sentences to a hop's detail.
func withSentences(hop reach.Hop, sentences []string) reach.Hop {
	hop.Detail = strings.Join(append([]string{hop.Detail}, sentences...), " ")
	return hop
}
