package admin

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/route"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the kinds of the hops that an edge's dry run does not cover.
const (
	hopCanary    = "canary"
	hopThrottle  = "throttle"
	hopValidator = "validator"
)

// deployedMethod returns the method in a decision, and its stage.
func (t *trace) deployedMethod(api *statev1.Key, d *edgev1.Decision) (*apigatewayv1.Method, *apigatewayv1.Stage) {
	child := func(kind statev1.Type, id string) *statev1.Record {
		return t.view.Get(state.Key{Type: kind, Account: api.GetAccount(), Region: api.GetRegion(), ID: api.GetId() + "/" + id})
	}
	stage := child(statev1.Type_TYPE_STAGE, d.GetStage()).GetStage()
	for _, r := range child(statev1.Type_TYPE_DEPLOYMENT, d.GetDeploymentId()).GetDeployment().GetResources() {
		if r.GetPath() != d.GetResourcePath() {
			continue
		}
		if m := r.GetResourceMethods()[d.GetMethod()]; m != nil {
			return m, stage
		}
		return r.GetResourceMethods()["ANY"], stage
	}
	return nil, stage
}

// addMethodSettings adds a hop for each setting of the method or its stage that can fail a request which the dry run
// has let pass.
func (t *trace) addMethodSettings(p *adminv1.ConnectionPath, api *statev1.Key, d *edgev1.Decision) {
	m, stage := t.deployedMethod(api, d)
	if canary := stage.GetCanarySettings(); canary.GetPercentTraffic() > 0 && canary.GetPercentTraffic() < 100 {
		addUnchecked(p, hopCanary, canary.GetDeploymentId(),
			fmt.Sprintf("gets %v%% of the requests, which were not followed", canary.GetPercentTraffic()))
	}
	if hasNoBurst(stage, d.GetResourcePath(), m.GetHttpMethod()) {
		addHops(p, reach.Hop{Kind: hopThrottle, Subject: d.GetStage(), Detail: "429: the method's burst limit is 0"})
		return
	}
	if id := m.GetRequestValidatorId(); id != "" {
		addUnchecked(p, hopValidator, id, "may refuse the request's parameters or body with 400")
	}
	in := m.GetMethodIntegration()
	isProxy := in.GetType() == mapping.HTTPProxy || in.GetType() == mapping.AWSProxy
	if !isProxy && len(in.GetIntegrationResponses()) == 0 {
		addHops(p, reach.Hop{Kind: hopIntegration, Subject: in.GetType(), Detail: "500: the integration has no integration response"})
	}
}

// hasNoBurst reports whether a method's burst limit is 0, so that every request is throttled.
func hasNoBurst(stage *apigatewayv1.Stage, path, verb string) bool {
	settings := map[string]*apigatewayv1.MethodSetting{}
	for key, s := range stage.GetMethodSettings().GetEntries() {
		settings[route.SettingKey(key)] = s
	}
	none := false
	// A setting of the method overrides the setting for all methods.
	for _, key := range []string{"*/*", strings.TrimPrefix(path, "/") + "/" + verb} {
		if s := settings[key]; s != nil && s.ThrottlingBurstLimit != nil {
			none = s.GetThrottlingBurstLimit() == 0
		}
	}
	return none
}
