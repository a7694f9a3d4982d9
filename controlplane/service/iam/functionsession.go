package iam

import (
	"time"

	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	functionSessionSeconds = 2 * 3600
	// functionSessionRenewal is the remaining lifetime below which a function's temporary credentials are
	// replaced. It is longer than the longest invocation, with time to spare in case the control plane is
	// down.
	functionSessionRenewal = time.Hour
)

// EnsureFunctionSession issues temporary credentials (a session) for a Lambda function's execution role.
// held is the access key ID of the caller's current session. If that session is still usable, no new
// session starts and the Txn is nil.
//
// If Lambda could not assume the role, the response explains why. Without authentication, functions often
// name a role that was never created, and then get a session of the account's default user.
func EnsureFunctionSession(
	cfg service.Config, v *state.View, c service.Caller, function *lambdav1.FunctionConfiguration, held string,
) (*adminv1.EnsureFunctionSessionResponse, *statev1.Txn, error) {
	response := &adminv1.EnsureFunctionSessionResponse{}
	session := &statev1.Session{Account: c.Account}
	role, err := execution.Role(v, c.Account, c.Region, function.GetRole())
	if err == nil {
		session.Role = role.GetName()
		session.PrincipalId = role.GetId()
		session.Name = function.GetFunctionName()
	} else {
		response.RoleError = err.Error()
		if cfg.Guarded {
			return response, nil, nil
		}
		user := identity.Anyone(c.Account).User
		session.User = user.GetName()
		session.PrincipalId = user.GetId()
	}
	// Count the session against the function's own limit on live sessions (maxLive) rather than the role's,
	// so that functions cannot use up their role's limit.
	owner := partition.ARN("lambda", c.Region, c.Account, "function:"+function.GetFunctionName())
	old, _ := identity.Find(v, held, cfg.Now())
	if old != nil && old.ID() == session.GetPrincipalId() && old.Session.GetBegunBy() == owner &&
		old.Session.GetExpiresAt() > cfg.Now().Add(functionSessionRenewal).Unix() {
		return response, nil, nil
	}
	txn := &statev1.Txn{}
	made, err := begin(cfg, v, txn, &identity.Holder{Role: &statev1.Role{Id: owner}}, session, functionSessionSeconds)
	if err != nil {
		return nil, nil, err
	}
	response.AccessKeyId = made.GetAccessKeyId()
	response.SecretAccessKey = made.GetSecretAccessKey()
	response.SessionToken = made.GetSessionToken()
	return response, txn, nil
}
