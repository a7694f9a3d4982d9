package finding

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/compile"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// uncallable returns the problem that nobody can have the credentials for a method. An empty fix means that of the row.
func (r *review) uncallable(a *access.Attempt, method, reason, fix string) []problem {
	return []problem{r.shownBy(a, "Nobody can call "+method+", because "+reason+".").withFix(fix)}
}

func missingUsagePlan(r *review) []problem {
	a, hasPlan := r.attemptWithoutKey()
	if a == nil || hasPlan {
		return nil
	}
	return r.uncallable(a, a.Request.Key(), "it requires an API key, and no usage plan includes the stage",
		"Add the stage and an enabled key to a usage plan.")
}

// missingKey finds a usage plan without a usable key. That is no fault, because keys are often handed out later.
func missingKey(r *review) []problem {
	a, hasPlan := r.attemptWithoutKey()
	if a == nil || !hasPlan {
		return nil
	}
	const reason = "it requires an API key, and no usage plan of the stage has an enabled key and limits above 0"
	return r.uncallable(a, a.Request.Key(), reason, "")
}

// attemptWithoutKey returns the first attempt whose method requires an API key that no usage plan supplies, or nil.
func (r *review) attemptWithoutKey() (first *access.Attempt, hasPlan bool) {
	examined := map[string]bool{}
	for _, a := range r.result.Attempts() {
		m, _ := r.result.Deployments[0].MethodOf(a.Request)
		if !a.Path.Enters || !m.GetApiKeyRequired() || examined[a.Request.Key()] {
			continue
		}
		examined[a.Request.Key()] = true
		if hasPlan, hasKey := r.searchUsagePlans(a.Request.Method); !hasKey {
			return a, hasPlan
		}
	}
	return nil, false
}

// searchUsagePlans reports whether a usage plan includes the stage, and whether one has a key that can call a method.
func (r *review) searchUsagePlans(m access.Method) (hasPlan, hasKey bool) {
	stage := r.result.Record.GetKey()
	for plan := range r.View.List(statev1.Type_TYPE_USAGE_PLAN, stage.GetAccount(), stage.GetRegion(), "") {
		for _, one := range plan.GetUsagePlan().GetApiStages() {
			if one.GetApiId() != r.result.API.ID || one.GetStage() != r.result.Name {
				continue
			}
			if r.hasEnabledKey(plan.GetKey()) && !admitsNoRequest(plan.GetUsagePlan(), one, m) {
				return true, true
			}
			hasPlan = true
		}
	}
	return hasPlan, false
}

func (c *check) hasEnabledKey(plan *statev1.Key) bool {
	for link := range c.View.List(statev1.Type_TYPE_USAGE_PLAN_KEY, plan.GetAccount(), plan.GetRegion(), plan.GetId()+"/") {
		_, id, _ := strings.Cut(link.GetKey().GetId(), "/")
		key := c.View.Get(state.Key{Type: statev1.Type_TYPE_API_KEY, Account: plan.GetAccount(), Region: plan.GetRegion(), ID: id})
		if key.GetApiKey().GetKey().GetEnabled() {
			return true
		}
	}
	return false
}

// admitsNoRequest reports whether a usage plan has a limit of 0 for a method of one of its stages.
func admitsNoRequest(plan *apigatewayv1.UsagePlan, stage *apigatewayv1.ApiStage, m access.Method) bool {
	limits := &edgev1.UsagePlan{ApiStages: plan.GetApiStages(), Throttle: plan.GetThrottle(), Quota: plan.GetQuota()}
	return compile.NewUsagePlan(limits).AdmitsNoRequest(stage.GetApiId(), stage.GetStage(), m.Path, m.Verb)
}

// missingKeySource finds a method that expects its API key from a Lambda authorizer, but has none.
func missingKeySource(r *review) []problem {
	d := r.result.Deployments[0]
	if d.GetRestApi().GetApiKeySource() != "AUTHORIZER" {
		return nil
	}
	for _, a := range r.result.Attempts() {
		if m, _ := d.MethodOf(a.Request); a.Path.Enters && m.GetApiKeyRequired() && m.GetAuthorizationType() != "CUSTOM" {
			return r.uncallable(a, m.Method.String(), "the API takes its keys from a Lambda authorizer, and the method has none",
				"Set the API's key source to HEADER, and deploy the API again.")
		}
	}
	return nil
}

// unsetIdentitySource finds a method whose authorizer requires a stage variable that the stage lacks.
func unsetIdentitySource(r *review) []problem {
	d := r.result.Deployments[0]
	variables := r.result.Record.GetStage().GetVariables().GetEntries()
	for _, a := range r.result.Attempts() {
		m, _ := d.MethodOf(a.Request)
		authorizer := d.AuthorizerOf(m)
		// Without a cache, the identity sources are optional.
		isCached := authorizer != nil &&
			(authorizer.AuthorizerResultTtlInSeconds == nil || authorizer.GetAuthorizerResultTtlInSeconds() > 0)
		if !isCached || !a.Path.Enters {
			continue
		}
		for source := range strings.SplitSeq(authorizer.GetIdentitySource(), ",") {
			name, isVariable := strings.CutPrefix(strings.TrimSpace(source), "stageVariables.")
			if isVariable && variables[name] == "" {
				return r.uncallable(a, m.Method.String(), "its authorizer requires the unset stage variable "+name,
					"Set the variable, or remove it from the authorizer's identity source.")
			}
		}
	}
	return nil
}

// tokenBesideSignature finds a method whose token and signature would both need the header Authorization.
func tokenBesideSignature(r *review) []problem {
	d := r.result.Deployments[0]
	for _, a := range r.result.Attempts() {
		m, _ := d.MethodOf(a.Request)
		sharesHeader := strings.Contains(strings.ToLower(d.AuthorizerOf(m).GetIdentitySource()), "header.authorization")
		if sharesHeader && a.IsRefusedByPolicies() && r.result.AdmitsOnlySigners(a.Request) {
			return []problem{r.stopOf(a, "A policy requires a signature, but the authorizer's token needs the same header.")}
		}
	}
	return nil
}

// innerCredentials finds a method whose backend is an API that requires credentials which the integration does not add.
func innerCredentials(r *review) []problem {
	for _, a := range r.result.Attempts() {
		if calls := a.LinkedCall(); len(calls) > 0 && calls[0].NeedsCredentials {
			cause := fmt.Sprintf("%s leads to %s of %s/%s, which requires credentials that the integration does not add.",
				a.Request.Method, calls[0].Method, r.Label(calls[0].API), calls[0].Stage)
			return []problem{r.shownBy(a, cause)}
		}
	}
	return nil
}
