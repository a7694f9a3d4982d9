package apigateway

import (
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway/difference"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Undeployed lists the changes to an API that a stage does not serve yet, in the words of
// `postern api diff`. It leaves out the resource policy. It does not authorize the caller.
func Undeployed(v *state.View, who service.Caller, apiID, stageName string) ([]string, error) {
	a, err := findAPI(v, who, apiID, nil)
	if err != nil {
		return nil, err
	}
	stage := a.child(statev1.Type_TYPE_STAGE, stageName).GetStage()
	if stage == nil {
		return nil, errNoStage()
	}
	served := withNamesForIDs(a.child(statev1.Type_TYPE_DEPLOYMENT, stage.GetDeploymentId()).GetDeployment())
	saved := withNamesForIDs(a.content())
	if old := served.GetRestApi(); old != nil {
		// Changes to these fields take effect without a deployment, and the policy is not compared here.
		// Copy the served values, so that they are not reported as differences.
		saved.RestApi.Name = old.Name
		saved.RestApi.Description = old.Description
		saved.RestApi.Version = old.Version
		saved.RestApi.EndpointConfiguration = old.EndpointConfiguration
		saved.RestApi.Policy = old.Policy
	}
	d, err := difference.Of(served, saved, difference.Stage{})
	if err != nil {
		return nil, err
	}
	return d.Changes, nil
}

// withNamesForIDs returns a copy of c in which authorizers, request validators and models have their names
// as IDs, as package difference requires. The real IDs cannot be compared, because an import assigns new
// ones.
func withNamesForIDs(c *statev1.Deployment) *statev1.Deployment {
	c = proto.CloneOf(c)
	names := map[string]*string{}
	for _, m := range c.GetAuthorizers() {
		names[m.GetId()] = m.Name
		m.Id = m.Name
	}
	for _, m := range c.GetRequestValidators() {
		names[m.GetId()] = m.Name
		m.Id = m.Name
	}
	for _, m := range c.GetModels() {
		m.Id = m.Name
	}
	for _, r := range c.GetResources() {
		for _, m := range r.GetResourceMethods() {
			m.AuthorizerId = names[m.GetAuthorizerId()]
			m.RequestValidatorId = names[m.GetRequestValidatorId()]
		}
	}
	return c
}
