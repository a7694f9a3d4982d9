package snapshot

import (
	"github.com/posternhq/postern/controlplane/model/functionaccess"
	"github.com/posternhq/postern/controlplane/state"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// permitFunctions finds the routes of a stage and its canary that call a Lambda function in another
// account, and attaches the permissions that the function grants. It reports whether the stage or its
// canary refers to such a function, in an integration or an authorizer.
func permitFunctions(v *state.View, m *edgev1.Stage) bool {
	if m == nil {
		return false
	}
	access := functionaccess.Stage{View: v, Account: m.GetAccount(), Region: m.GetRegion(), Variables: m.GetVariables().GetEntries()}
	authorizers := map[string]string{}
	for _, a := range m.GetAuthorizers() {
		authorizers[a.GetId()] = access.Authorizer(a)
	}
	for _, route := range m.GetRoutes() {
		route.IntegrationPermission = access.Integration(route.GetMethod().GetMethodIntegration())
		route.AuthorizerPermission = authorizers[route.GetMethod().GetAuthorizerId()]
	}
	inCanary := permitFunctions(v, m.GetCanary().GetStage())
	return access.Foreign || inCanary
}

// affectsPermissions reports whether records of a type can change the result of permitFunctions.
func affectsPermissions(t statev1.Type) bool {
	switch t {
	case statev1.Type_TYPE_FUNCTION, statev1.Type_TYPE_ACCOUNT, statev1.Type_TYPE_ROLE, statev1.Type_TYPE_MANAGED_POLICY:
		return true
	}
	return false
}
