package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func (r *review) findNobodyCanCall() {
	subject := r.result.String()
	switch {
	case len(r.result.requests) == 0:
		r.add(nobodyCanCall.about(subject, "Nobody can call the stage, because it has no method.", "Add a method, and deploy the API again."))
		return
	case r.anyVerdict(Verdict.GetsThrough):
		r.findStoppedDeployedCallers()
		return
	case r.anyVerdict(func(v Verdict) bool { return !v.IsJudged() }):
		return
	}
	example := furthest(r.mainAttempts())
	finding := func(k kind, summary string) *adminv1.Finding {
		if example == nil {
			return k.about(subject, summary+" There is no VPC with a subnet.", fixes[hopkind.Name])
		}
		return r.findingOf(k, example, summary)
	}
	switch unseen := r.unseenCallers(); {
	case r.policyAdmitsNobody():
		const summary = "The resource policy refuses every request, from any VPC and with any credentials."
		f := finding(policyAdmitsNobody, summary)
		if example != nil && example.stoppedAt() == hopkind.Authorizer {
			f.Cause = summary + " For that policy, the holder of a token is anonymous."
		}
		f.Fix = "Allow some callers, and check that no Deny applies to them. Several endpoints belong into one condition, as a list. " +
			"Then deploy the API again."
		r.add(f)
	case unseen != "":
		f := finding(unseenCallers, "No VPC, function or instance can call the stage, but "+unseen+" may.")
		f.Fix = "If only such callers are intended, accept this doubt. Otherwise: " + f.GetFix()
		r.add(f)
	case r.stopsBesideForwardingRule(example):
		r.add(r.onlyByRule(example))
	default:
		f := finding(nobodyCanCall, "Nobody can call the stage.")
		if example != nil && example.Path.Verdict == NeedsCredentials {
			f.Cause = "Nobody can call the stage, because the policies refuse every caller that reaches it, even with credentials."
			f.Fix = fixes[hopkind.Policies]
		}
		if other := r.otherObstacle(example); other != nil {
			second := r.findingOf(nobodyCanCall, other, "Besides,")
			f.Cause += " " + second.GetCause()
			f.Fix += " Or: " + second.GetFix()
		}
		r.add(f)
	}
}

// otherObstacle returns an attempt from another VPC that stops elsewhere than an example does, or nil. The check cannot know
// which of the two VPCs is meant to call.
func (r *review) otherObstacle(example *attempt) *attempt {
	return furthest(slices.DeleteFunc(r.mainAttempts(), func(a *attempt) bool {
		vpc := a.client.caller.vpc
		isUnrelated := vpc == nil || vpc.GetVpc().GetVpc().GetIsDefault() || a.stoppedAt() == hopkind.Name
		return isUnrelated || example == nil ||
			a.client.caller.networkID() == example.client.caller.networkID() || a.stoppedAt() == example.stoppedAt()
	}))
}

func (r *review) policyAdmitsNobody() bool {
	e := publicEntrance()
	if r.result.api.isPrivate {
		e = r.anyEndpoint()
	}
	return !slices.ContainsFunc(r.result.deployments, func(d *deployment) bool {
		o := openingOf(d.policy, d.methods, r.result.arn, e)
		return !o.closed()
	})
}

// unseenCallers describes the callers that the check cannot try, and that the policies may admit. It returns "" if there are none.
func (r *review) unseenCallers() string {
	for _, c := range r.result.clients {
		for _, t := range c.tallies {
			if t.possible != nil && t.possible.isRefusedCaller() {
				return "clients with other addresses or headers"
			}
		}
	}
	if !r.result.api.isPrivate {
		return ""
	}
	if foreign := r.result.openings.ofStage(r.foreignEntrance()); r.Account != "" && !foreign.closed() {
		return "callers in other accounts"
	}
	for _, e := range r.network.endpoints {
		if open := r.result.openings.ofStage(r.endpointEntrance(e)); e.serves(r.result.api) && !open.closed() && r.hasVPNGateway(e) {
			return "callers behind the VPN gateway of " + r.labels.of(e.GetVpcId())
		}
	}
	return ""
}

func (r *review) hasVPNGateway(e *endpoint) bool {
	for gateway := range r.View.List(statev1.Type_TYPE_VPN_GATEWAY, e.key.GetAccount(), e.key.GetRegion(), "") {
		if slices.ContainsFunc(gateway.GetVpnGateway().GetVpcAttachments(), func(a *ec2v1.VpcAttachment) bool {
			return a.GetVpcId() == e.GetVpcId() && a.GetState() == "attached"
		}) {
			return true
		}
	}
	return false
}

// findStoppedDeployedCallers handles a stage that only imagined clients can call: those with a certain security group, or
// with credentials, while the project's own functions and instances are refused for lack of exactly that.
func (r *review) findStoppedDeployedCallers() {
	var stopped []*attempt
	anyClientPasses := false
	// admitted holds the networks from which the API accepts a request without credentials.
	admitted := map[string]bool{}
	for _, c := range r.result.clients {
		isCaller := c.caller.kind != kindVPC && !r.isBackend(c.client)
		for key, t := range c.tallies {
			if r.result.isPreflight(key) {
				continue
			}
			verdict := t.summary().verdict
			// An instance without a role has nothing to sign with.
			cannotSign := verdict == NeedsCredentials && c.role == nil && t.needsCredentials.stoppedAt() == hopkind.Caller
			if isCaller && verdict.GetsThrough() && !cannotSign {
				return
			}
			anyClientPasses = anyClientPasses || len(c.Groups) == 0 && verdict.GetsThrough()
			if verdict.IsAdmitted() {
				admitted[c.caller.networkID()] = true
			}
		}
		if isCaller && c.caller.vpc != nil {
			stopped = append(stopped, c.attempts...)
		}
	}
	example := furthest(slices.DeleteFunc(stopped, func(a *attempt) bool { return r.result.isPreflight(a.request.key()) }))
	if example == nil || r.hasLinkedCaller() {
		return
	}
	// A policy that tests the network excludes a caller on purpose, as long as it admits another network.
	admitsOnlyOthers := len(admitted) > 0 && !admitted[example.client.caller.networkID()]
	if example.stoppedAt() == hopkind.Policies && admitsOnlyOthers || !r.result.api.isPrivate {
		return
	}
	k := noDeployedCaller
	// A caller that resolves no name may belong to another application.
	isUnresolved := example.stoppedAt() == hopkind.Name
	if !anyClientPasses && !isUnresolved {
		k = nobodyCanCall
	}
	f := r.findingOf(k, example, "No function or instance, other than a backend, can call the stage.")
	if isUnresolved {
		f.Fix += " The caller reaches no endpoint by its own name either, so check the routes and the security groups too."
	}
	r.add(f)
}

// isBackend reports whether a client is a function that an API invokes, or an instance behind a load balancer.
func (s *survey) isBackend(c *client) bool {
	if c.caller.kind == kindFunction {
		return slices.ContainsFunc(s.apis, func(a *api) bool {
			return slices.ContainsFunc(a.stages(), func(one *stage) bool { return one.invokes(c.Name) })
		})
	}
	for r := range s.View.All(statev1.Type_TYPE_TARGET_GROUP) {
		for _, target := range r.GetTargetGroup().GetTargets() {
			if target.GetId() == c.Name || slices.Contains(c.ranges, hostRange(target.GetId())) {
				return true
			}
		}
	}
	return false
}

func (s *stage) invokes(function string) bool {
	names := func(uri string) bool {
		return strings.Contains(uri, function+"/") || strings.Contains(uri, function+":")
	}
	for _, authorizer := range s.deployments[0].GetAuthorizers() {
		if names(authorizer.GetAuthorizerUri()) {
			return true
		}
	}
	return s.hasMethod(func(m deployedMethod) bool { return names(m.GetMethodIntegration().GetUri()) })
}

// findMissingKey reports the first method that requires an API key which no usage plan supplies.
func (r *review) findMissingKey() {
	examined := map[string]bool{}
	for _, a := range r.attempts() {
		m, _ := r.result.deployments[0].methodOf(a.request)
		if !a.Path.enters || !m.GetApiKeyRequired() || examined[a.request.key()] {
			continue
		}
		examined[a.request.key()] = true
		if f := r.missingKeyOf(a); f != nil {
			r.add(f)
			return
		}
	}
}

// missingKeyOf returns nil if a usage plan has a key with which the attempt's method can be called.
func (r *review) missingKeyOf(a *attempt) *adminv1.Finding {
	k := nobodyCanCall
	lack := "no usage plan includes the stage"
	fix := "Add the stage and an enabled key to a usage plan."
	stage := r.result.record.GetKey()
	for plan := range r.View.List(statev1.Type_TYPE_USAGE_PLAN, stage.GetAccount(), stage.GetRegion(), "") {
		for _, one := range plan.GetUsagePlan().GetApiStages() {
			if one.GetApiId() != r.result.api.id || one.GetStage() != r.result.name {
				continue
			}
			if r.hasEnabledKey(plan.GetKey()) && !admitsNoRequest(plan.GetUsagePlan(), one, a.request.method) {
				return nil
			}
			lack = "no usage plan of the stage has an enabled key and limits above 0"
			fix = "Add an enabled key to the usage plan, and raise its rate, burst and quota if they are 0."
			// Keys are often handed out after the deployment.
			k = noAPIKey
		}
	}
	cause := "Nobody can call " + a.request.key() + ", because it requires an API key, and " + lack + "."
	f := k.about(r.result.String(), cause, fix)
	f.Command = r.command(a)
	return f
}

// admitsNoRequest reports whether a usage plan has a limit of 0 for a method of one of its stages.
func admitsNoRequest(plan *apigatewayv1.UsagePlan, stage *apigatewayv1.ApiStage, m Method) bool {
	limits := &edgev1.UsagePlan{ApiStages: plan.GetApiStages(), Throttle: plan.GetThrottle(), Quota: plan.GetQuota()}
	return compile.NewUsagePlan(limits).AdmitsNoRequest(stage.GetApiId(), stage.GetStage(), m.Path, m.Verb)
}

// findMissingKeySource reports a method that expects its API key from a Lambda authorizer, but has none.
func (r *review) findMissingKeySource() {
	d := r.result.deployments[0]
	for _, a := range r.attempts() {
		m, _ := d.methodOf(a.request)
		if d.GetRestApi().GetApiKeySource() != "AUTHORIZER" || !m.GetApiKeyRequired() || m.GetAuthorizationType() == "CUSTOM" || !a.Path.enters {
			continue
		}
		cause := "Nobody can call " + m.Method.String() + ", because the API takes its keys from a Lambda authorizer, and the method has none."
		f := nobodyCanCall.about(r.result.String(), cause, "Set the API's key source to HEADER, and deploy the API again.")
		f.Command = r.command(a)
		r.add(f)
		return
	}
}

// findUnsetIdentitySource reports a method whose authorizer requires a stage variable that the stage lacks.
func (r *review) findUnsetIdentitySource() {
	d := r.result.deployments[0]
	variables := r.result.record.GetStage().GetVariables().GetEntries()
	for _, a := range r.attempts() {
		m, _ := d.methodOf(a.request)
		authorizer := d.authorizerOf(m)
		// Without a cache, the identity sources are optional.
		isCached := authorizer != nil && (authorizer.AuthorizerResultTtlInSeconds == nil || authorizer.GetAuthorizerResultTtlInSeconds() > 0)
		if !isCached || !a.Path.enters {
			continue
		}
		for source := range strings.SplitSeq(authorizer.GetIdentitySource(), ",") {
			name, isVariable := strings.CutPrefix(strings.TrimSpace(source), "stageVariables.")
			if !isVariable || variables[name] != "" {
				continue
			}
			cause := "Nobody can call " + m.Method.String() + ", because its authorizer requires the unset stage variable " + name + "."
			f := nobodyCanCall.about(r.result.String(), cause, "Set the variable, or remove it from the authorizer's identity source.")
			f.Command = r.command(a)
			r.add(f)
			return
		}
	}
}

// findTokenBesideSignature reports a method whose token and signature would both need the header Authorization.
func (r *review) findTokenBesideSignature() {
	d := r.result.deployments[0]
	for _, a := range r.attempts() {
		m, _ := d.methodOf(a.request)
		if !a.isRefusedByPolicies() || !strings.Contains(strings.ToLower(d.authorizerOf(m).GetIdentitySource()), "header.authorization") {
			continue
		}
		if open := r.result.openings.of(a.request, r.entrances()); open.withCredentials && !open.withToken {
			f := r.findingOf(tokenAndSignature, a, "A policy requires a signature, but the authorizer's token needs the same header.")
			f.Fix = "Let the policy of the endpoint or the domain name allow anonymous callers, or move the token to another header."
			r.add(f)
			return
		}
	}
}

// entrances returns the ways in which the requests of all clients can arrive at a private API.
func (r *review) entrances() (all []entrance) {
	for _, c := range r.result.clients {
		all = append(all, r.privateEntrances(c.client, r.result.api)...)
	}
	return all
}

func (s *survey) hasEnabledKey(plan *statev1.Key) bool {
	for link := range s.View.List(statev1.Type_TYPE_USAGE_PLAN_KEY, plan.GetAccount(), plan.GetRegion(), plan.GetId()+"/") {
		_, id, _ := strings.Cut(link.GetKey().GetId(), "/")
		key := s.View.Get(state.Key{Type: statev1.Type_TYPE_API_KEY, Account: plan.GetAccount(), Region: plan.GetRegion(), ID: id})
		if key.GetApiKey().GetKey().GetEnabled() {
			return true
		}
	}
	return false
}
