package console

import (
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// ServedDeployment is a deployment that a stage, or the stage's canary, serves.
type ServedDeployment struct {
	Stage, ID string
	Canary    bool
	// Version is the version that created the deployment. The deployment contains all edits up to that version.
	Version uint64
	// Settings returns the API's settings as the deployment captured them, and as they are saved now.
	Settings func() (deployed, saved *apigatewayv1.RestApi)
}

// DeploymentReader returns the deployments that the stages of an API serve. Each canary follows its stage. The result
// exists is false if there is no such API.
type DeploymentReader func(account, region, api string) (served []ServedDeployment, exists bool)

// deploymentReader returns a reader of the current state. If the console has none, the reader finds no API.
func (v *visit) deploymentReader() (DeploymentReader, error) {
	if v.cfg.Deployments == nil {
		return func(_, _, _ string) ([]ServedDeployment, bool) { return nil, false }, nil
	}
	return v.cfg.Deployments(v.ctx)
}
