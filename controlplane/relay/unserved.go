package relay

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/placeholder"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// authorizeUnserved implements Authorize for a service that no server provides. It returns noService as its error, unless
// the call would certainly fail on AWS.
func (r *Relay) authorizeUnserved(
	v *state.View, in *syncv1.CallServiceRequest, complete bool, noService error,
) (*syncv1.CallServiceResponse, error) {
	if account, _, name, isRole := identity.SplitARN(identity.GlobalARN(in.GetCredentials()), "role"); isRole {
		if role, _ := identity.Role(v, account, name); role == nil {
			// The role may belong to the part of the account that Postern lacks, as the service does.
			return nil, noService
		}
	}
	caller, err := r.identityOf(v, in)
	if err != nil {
		return nil, err
	}
	q, err := parseRequest(in, caller.Account)
	if err != nil || !complete || q.operation == "" {
		return nil, noService
	}
	denied, err := r.authorize(v, caller, q)
	if err != nil || denied == nil {
		return nil, noService
	}
	statements := statementsOf(v, caller)
	if (denied.resource == "*" || placeholder.OccursIn(denied.resource)) && r.allowsSomeResource(v, caller, q, denied.action) {
		return nil, noService
	}
	// A condition can test what only the service knows, such as the tags of the resource.
	hasCondition := slices.ContainsFunc(statements, func(s policy.StatementView) bool { return len(s.Conditions) > 0 })
	if hasCondition || slices.ContainsFunc(statements, hasPlaceholder) || !isDeclaredWithoutPolicy(v, denied.resource) {
		return q.refusal(denied), noService
	}
	return q.refusal(denied), nil
}

// statementsOf returns the statements of a caller's policies, including its boundary.
func statementsOf(v *state.View, caller *identity.Holder) (all []policy.StatementView) {
	held := caller.Policies(v)
	if held.Boundary != nil {
		held.Granting = append(held.Granting, *held.Boundary)
	}
	for _, p := range held.Granting {
		document, err := policy.Parse([]byte(p.Document))
		for i := 0; err == nil && i < document.Statements(); i++ {
			all = append(all, document.View(i))
		}
	}
	return all
}

func hasPlaceholder(s policy.StatementView) bool {
	values := slices.Clone(s.Resource.Values)
	for _, c := range s.Conditions {
		values = append(values, c.Values...)
	}
	return slices.ContainsFunc(values, placeholder.OccursIn)
}

// allowsSomeResource reports whether a caller may apply an action to one of the resources that its policies name.
func (r *Relay) allowsSomeResource(v *state.View, caller *identity.Holder, q *request, action string) bool {
	held, err := caller.Held(v, &r.policies)
	call := serviceaccess.Call{View: v, Caller: caller, Held: held}
	isAllowed := func(resource string) bool { return q.denial(call, access{action, resource}) == "" }
	return err == nil && slices.ContainsFunc(statementsOf(v, caller), func(s policy.StatementView) bool {
		return slices.ContainsFunc(s.Resource.Values, isAllowed)
	})
}

// isDeclaredWithoutPolicy reports whether a template states the name of a resource, and no stack gives the resource a
// policy of its own. Such a policy could allow a call that the caller's policies do not.
func isDeclaredWithoutPolicy(v *state.View, arn string) bool {
	name := arn[strings.LastIndexAny(arn, ":/")+1:]
	isDeclared := false
	for record := range v.All(statev1.Type_TYPE_STACK_RESOURCE) {
		r := record.GetStackResource()
		properties := r.GetState().GetProperties()
		var attributes struct{ Arn string }
		switch {
		case r.GetStatus() == "DELETE_COMPLETE" || strings.HasPrefix(r.GetType(), "AWS::IAM::"):
		case strings.HasSuffix(r.GetType(), "Policy") && strings.Contains(properties, name):
			return false
		case json.Unmarshal([]byte(r.GetState().GetAttributes()), &attributes) == nil && attributes.Arn == arn:
			isDeclared = strings.Contains(properties, strconv.Quote(name)) && !strings.Contains(properties, "Statement")
		}
	}
	return isDeclared
}
