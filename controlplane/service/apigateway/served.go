package apigateway

import (
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// ServedDeployment is a deployment that a stage, or the stage's canary, serves.
type ServedDeployment struct {
	Stage, ID string
	Canary    bool
	// Version is the version that created the deployment. The deployment contains all edits up to that version.
	Version uint64
	// Settings returns the API's settings as the deployment captured them, and as they are saved now. It decodes the
	// whole deployment. The results must not be modified.
	Settings func() (deployed, saved *apigatewayv1.RestApi)
}

// ServedDeployments returns the deployments that the stages of an API serve. Each canary that gets traffic follows its
// stage. The result exists is false if there is no such API. The function does not check the caller's permissions.
func ServedDeployments(v *state.View, who service.Caller, apiID string) (served []ServedDeployment, exists bool) {
	api, exists := refTo(v, who.Key(statev1.Type_TYPE_REST_API, apiID))
	if !exists {
		return nil, false
	}
	add := func(stage, id string, canary bool) {
		deployment, found := refTo(v, childKey(who, statev1.Type_TYPE_DEPLOYMENT, apiID, id))
		if !found {
			return
		}
		served = append(served, ServedDeployment{
			Stage:   stage,
			ID:      id,
			Canary:  canary,
			Version: deployment.CreateIndex,
			Settings: func() (deployed, saved *apigatewayv1.RestApi) {
				return deployment.Read().GetDeployment().GetRestApi(), api.Read().GetRestApi()
			},
		})
	}
	for r := range v.List(statev1.Type_TYPE_STAGE, who.Account, who.Region, apiID+"/") {
		stage := r.GetStage()
		add(stage.GetStageName(), stage.GetDeploymentId(), false)
		if canary := stage.GetCanarySettings(); canary.GetPercentTraffic() > 0 {
			add(stage.GetStageName(), canary.GetDeploymentId(), true)
		}
	}
	return served, true
}

// refTo finds a record without decoding it.
func refTo(v *state.View, key state.Key) (state.Ref, bool) {
	for r := range v.ListRefs(key.Type, key.Account, key.Region, key.ID) {
		if r.Key == key {
			return r, true
		}
	}
	return state.Ref{}, false
}
