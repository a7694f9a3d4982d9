package relay

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/serviceaccess"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/clock"
)

// authorize evaluates the caller's policies for a request. It returns nil if they allow the request.
func (r *Relay) authorize(v *state.View, caller *identity.Holder, q *request) (*deniedAccess, error) {
	held, err := caller.Held(v, &r.policies)
	if err != nil {
		return nil, misconfigured("%v", err)
	}
	call := serviceaccess.Call{View: v, Caller: caller, Held: held, Lenient: !v.Settings().GetStrict()}
	if q.deletesKeys() {
		q.removeDeniedKeys(func(one *request) string {
			// The ARN of an object names no account, so there is no error.
			if denied, _ := one.firstDenial(call); denied != nil {
				return denied.message
			}
			return ""
		})
		return nil, nil
	}
	return q.firstDenial(call)
}

// deniedAccess is a permission that a caller lacks, with AWS's message.
type deniedAccess struct {
	access
	message string
}

// firstDenial returns nil if the caller has all permissions.
func (q *request) firstDenial(call serviceaccess.Call) (*deniedAccess, error) {
	for _, needed := range q.permissions(call.View) {
		if denial := q.denial(call, needed); denial != "" {
			return &deniedAccess{access: needed, message: denial}, nil
		}
		if reason := needed.foreignTo(call.Caller.Account); reason != "" {
			return nil, misconfigured("%s", reason)
		}
	}
	return nil, nil
}

// denial returns AWS's message if the caller lacks a permission, and otherwise "".
func (q *request) denial(call serviceaccess.Call, needed access) string {
	if outcome := call.Decide(q.policyRequest(call, needed)); !outcome.Allowed() {
		return serviceaccess.Denial(call.Caller.ARN(), needed.action, needed.resource, outcome)
	}
	return ""
}

func (q *request) policyRequest(call serviceaccess.Call, needed access) *policy.Request {
	asked := call.Request(needed.action, needed.resource, q.region, clock.Now())
	if q.s3 != nil {
		q.s3.Describe(asked)
	}
	if strings.HasPrefix(q.operation, "Transact") && q.service.ID == "dynamodb" {
		asked.SetContext("dynamodb:EnclosingOperation", q.operation)
	}
	if namespace := q.text("Namespace"); q.service.ID == "cloudwatch" && namespace != "" {
		asked.SetContext("cloudwatch:namespace", namespace)
	}
	return asked
}

// foreignTo explains why access to a resource of another account cannot be decided. It returns "" for the account's
// own resources.
func (a access) foreignTo(account string) string {
	if parts := strings.SplitN(a.resource, ":", 6); len(parts) < 6 || !envelope.IsAccount(parts[4]) || parts[4] == account {
		return ""
	}
	return fmt.Sprintf("%s is not in the account %s, so its own policy must allow the call, and Postern cannot "+
		"evaluate the policies of resources on another server", a.resource, account)
}
