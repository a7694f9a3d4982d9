package cloudformation

import (
	"context"
	"maps"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/partition"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are the principal and the session name with which CloudFormation assumes a stack's service role.
const (
	servicePrincipal = "cloudformation.amazonaws.com"
	sessionName      = "AWSCloudFormation"
)

// actor is the identity under which CloudFormation calls other services for a request. It is either a
// service role or the caller.
type actor struct {
	// role is the ARN of the service role, or nil if the caller's own identity is used.
	role *string
	// caller is the gRPC metadata that identifies this actor in calls to other services.
	caller map[string]string
}

// actorOf returns the identity under which CloudFormation calls other services for a request. It uses the
// first of these that exists: the role in the request, the parent stack's role, the stack's own role, and
// the caller. stack may be nil. Package auth has already checked that the caller may pass the role.
func (s *Server) actorOf(ctx context.Context, v *state.View, passed string, stack *statev1.Stack) (actor, error) {
	c := service.CallerOf(ctx)
	arn := passed
	if arn == "" && identity.IsServiceRole(c.AccessKeyID) {
		outer, _ := identity.Find(v, c.AccessKeyID, s.cfg.Now())
		if outer == nil {
			return actor{}, invalid("The role of %s has been deleted", c.ARN)
		}
		arn = partition.Of(c.Region).Local(identity.RoleARN(c.Account, outer.Role.GetPath(), outer.Role.GetName()))
	}
	if arn == "" {
		arn = stack.GetStack().GetRoleArn()
	}
	if arn == "" {
		return actor{caller: callerOf(ctx)}, nil
	}
	role := identity.ServiceRole{
		Service: servicePrincipal,
		Session: sessionName,
		Account: c.Account,
		Region:  c.Region,
		ARN:     arn,
	}
	session := role.Assume(v, s.cfg.Now())
	if session == nil {
		return actor{}, invalid("Role %s is invalid or cannot be assumed", arn)
	}
	return actor{role: &arn, caller: map[string]string{
		envelope.Account:   c.Account,
		envelope.Region:    c.Region,
		envelope.AccessKey: session.AccessKeyID,
		envelope.Principal: session.ARN(),
		envelope.UserID:    session.UserID(),
		envelope.UserAgent: servicePrincipal,
		envelope.Secure:    "true",
	}}, nil
}

// context returns the context in which a request calls other services as the actor.
func (a actor) context(ctx context.Context) context.Context {
	if a.role == nil {
		return ctx
	}
	return envelope.As(withoutValues{ctx}, a.caller)
}

// withoutValues is a context that hides the values of its parent. It is needed to act as a service role:
// package auth would otherwise find the request's authenticated caller in the context and use that
// identity.
type withoutValues struct{ context.Context }

// Value implements context.Context.
func (withoutValues) Value(any) any { return nil }

// assign stores in a stack operation the identity under which it calls other services. It also stores the
// service role in the stack, for later operations.
func (a actor) assign(stack *statev1.Stack, operation *statev1.StackOperation) {
	stack.Stack.RoleArn = a.role
	operation.Caller = a.caller
}

// bookkeeping returns the context in which a stack operation writes the stack's own records. The context
// names the operation's role or caller for the audit log, but carries no access key. The operation can
// therefore record its failure even if its role or key has been deleted.
func bookkeeping(ctx context.Context, operation *statev1.StackOperation) context.Context {
	caller := maps.Clone(operation.GetCaller())
	delete(caller, envelope.AccessKey)
	return envelope.As(ctx, caller)
}
