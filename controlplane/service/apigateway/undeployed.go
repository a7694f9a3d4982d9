package apigateway

import (
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway/difference"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Undeployed lists the changes to an API that have not been deployed to a stage yet, formatted as `postern
// api diff` prints them. It ignores the resource policy, and does not check the caller's permissions.
func Undeployed(v *state.View, who service.Caller, apiID, stageName string) ([]string, error) {
	a, err := findAPI(v, who, apiID, nil)
	if err != nil {
		return nil, err
	}
	stage := a.child(statev1.Type_TYPE_STAGE, stageName).GetStage()
	if stage == nil {
		return nil, errNoStage()
	}
	return a.changesSince(stage.GetDeploymentId())
}

// EditedSince reports whether an API has changes that need a deployment, and that the deployment with an ID lacks.
func EditedSince(v *state.View, api *statev1.Record, deploymentID string) bool {
	who := service.Caller{Account: api.GetKey().GetAccount(), Region: api.GetKey().GetRegion()}
	a := &restAPI{RestApi: api.GetRestApi(), record: api, view: v, who: who}
	changes, err := a.changesWithPolicySince(deploymentID)
	return err != nil || len(changes) > 0
}

// changesWithPolicySince is like changesSince, but includes a change of the resource policy.
func (a *restAPI) changesWithPolicySince(deploymentID string) ([]string, error) {
	changes, err := a.changesSince(deploymentID)
	served := a.child(statev1.Type_TYPE_DEPLOYMENT, deploymentID).GetDeployment().GetRestApi()
	if !equalJSON(a.GetPolicy(), served.GetPolicy()) {
		changes = append([]string{"resource policy has changed"}, changes...)
	}
	return changes, err
}

// changesSince lists the changes that need a deployment and that a deployment lacks, except for the resource policy.
func (a *restAPI) changesSince(deploymentID string) ([]string, error) {
	served := withNamesForIDs(a.child(statev1.Type_TYPE_DEPLOYMENT, deploymentID).GetDeployment())
	saved := withNamesForIDs(a.content())
	if old := served.GetRestApi(); old != nil {
		// Copy these fields from the deployed version, so that they are not reported as differences. They
		// take effect without a deployment, except for the policy, which this function ignores.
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

// CompareAccess compares who may call a stage now with who could call it if it served another deployment. It does not
// check the caller's permissions.
func CompareAccess(v *state.View, api *statev1.Record, stageName, deploymentID string) (*adminv1.AccessComparison, error) {
	who := service.Caller{Account: api.GetKey().GetAccount(), Region: api.GetKey().GetRegion()}
	a := &restAPI{RestApi: api.GetRestApi(), record: api, view: v, who: who}
	stage := a.child(statev1.Type_TYPE_STAGE, stageName).GetStage()
	served := a.child(statev1.Type_TYPE_DEPLOYMENT, stage.GetDeploymentId()).GetDeployment()
	next := a.child(statev1.Type_TYPE_DEPLOYMENT, deploymentID).GetDeployment()
	if served == nil || next == nil {
		return nil, apierr.NotFound("Invalid Deployment identifier specified")
	}
	widenings, err := difference.Widenings(withNamesForIDs(served), withNamesForIDs(next), difference.Stage{
		Private: isPrivate(a.RestApi),
		ARN:     partition.ARN("execute-api", who.Region, who.Account, a.GetId()) + "/" + stageName + "/",
	})
	if err != nil {
		widenings = append(widenings, difference.Widening{
			Kind: difference.WiderPolicy,
			Text: "The access rules of the two deployments could not be compared: " + err.Error() + ".",
		})
	}
	comparison := &adminv1.AccessComparison{}
	for _, w := range widenings {
		comparison.Doubts = append(comparison.Doubts, &adminv1.Doubt{Name: w.Kind, Text: w.Text})
	}
	return comparison, nil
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
