package relay

import (
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/permission"
	"github.com/posternhq/postern/internal/clock"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// These are the principal and the session name with which API Gateway assumes an integration's role.
const (
	servicePrincipal = "apigateway.amazonaws.com"
	sessionName      = "BackplaneAssumeRoleSession"
)

// identityOf returns the identity whose permissions apply to a request.
func (r *Relay) identityOf(v *state.View, in *syncv1.CallServiceRequest) (*identity.Holder, error) {
	if permission.UsesCaller(in.GetCredentials()) {
		return r.callerOf(v, in)
	}
	role := identity.ServiceRole{
		Service:     servicePrincipal,
		Session:     sessionName,
		Account:     in.GetAccount(),
		Region:      in.GetApiRegion(),
		ARN:         in.GetCredentials(),
		OmitsSource: true,
	}
	holder := role.Assume(v, clock.Now())
	if holder == nil {
		return nil, misconfigured("API Gateway does not have permission to assume the provided role %s: the role must exist "+
			"in account %s, and its trust policy must allow %s without requiring aws:SourceAccount or aws:SourceArn",
			role.ARN, role.Account, servicePrincipal)
	}
	return holder, nil
}

// callerOf returns the identity that signed the client's request.
func (r *Relay) callerOf(v *state.View, in *syncv1.CallServiceRequest) (*identity.Holder, error) {
	holder, validity := identity.Find(v, in.GetCallerAccessKeyId(), clock.Now())
	switch {
	case validity == identity.Active && !holder.IsAnyone():
		return holder.In(in.GetRegion()), nil
	case validity == identity.Active:
		return identity.Root(holder.Account).In(in.GetRegion()), nil
	case r.cfg.Open && in.GetCallerAccessKeyId() != "":
		// Without authentication, an unknown key may do everything in its account.
		return identity.Root(in.GetAccount()).In(in.GetRegion()), nil
	}
	return nil, misconfigured("the integration uses the caller's credentials, so the method needs the authorization type AWS_IAM")
}

// isDeployed reports whether the deployment that an edge names has an integration with the request's
// credentials. If the deployment was deleted while the edge still served it, the stage's current deployment
// counts instead.
func isDeployed(v *state.View, in *syncv1.CallServiceRequest) bool {
	child := func(kind statev1.Type, id string) *statev1.Record {
		return v.Get(state.Key{Type: kind, Account: in.GetAccount(), Region: in.GetApiRegion(), ID: in.GetApiId() + "/" + id})
	}
	deployment := child(statev1.Type_TYPE_DEPLOYMENT, in.GetDeploymentId())
	if deployment == nil {
		stage := child(statev1.Type_TYPE_STAGE, in.GetStage()).GetStage()
		deployment = child(statev1.Type_TYPE_DEPLOYMENT, stage.GetDeploymentId())
	}
	for _, resource := range deployment.GetDeployment().GetResources() {
		for _, method := range resource.GetResourceMethods() {
			credentials := method.GetMethodIntegration().GetCredentials()
			// The edge has replaced stage variables, so compare only the text before the first variable.
			fixed, _, variable := strings.Cut(credentials, "${stageVariables.")
			if credentials == in.GetCredentials() || variable && strings.HasPrefix(in.GetCredentials(), fixed) {
				return true
			}
		}
	}
	return false
}
