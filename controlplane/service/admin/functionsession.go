package admin

import (
	"context"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/iam"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// EnsureFunctionSession returns temporary credentials for the execution role of a Lambda function in the
// caller's account and region. It starts no new session if the caller already holds credentials that are
// not about to expire.
func (a *server) EnsureFunctionSession(
	ctx context.Context, req *adminv1.EnsureFunctionSessionRequest,
) (*adminv1.EnsureFunctionSessionResponse, error) {
	type decision = service.Decision[*adminv1.EnsureFunctionSessionResponse]
	return service.Change(ctx, a.cfg.Config, req, func(v *state.View, c service.Caller) (*decision, error) {
		function := findFunction(v, c, req.GetFunctionName(), req.GetVersion())
		if function == nil {
			return nil, apierr.New(apierr.KindNotFound, "ResourceNotFoundException", "Function not found: %.140s", req.GetFunctionName())
		}
		response, txn, err := iam.EnsureFunctionSession(a.cfg.Config, v, c, function, req.GetAccessKeyId())
		if err != nil {
			return nil, err
		}
		return service.NewDecision(txn, response), nil
	})
}

// findFunction returns the configuration of a version of a function, or nil if there is none.
func findFunction(v *state.View, c service.Caller, name, version string) *lambdav1.FunctionConfiguration {
	function := v.Get(c.Key(statev1.Type_TYPE_FUNCTION, name))
	if function == nil {
		return nil
	}
	return execution.Version(v, function, version).GetFunction().GetConfiguration()
}
