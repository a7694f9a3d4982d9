// Package functionaccess derives from a View which calls of an API may invoke a Lambda function of another account.
// The result is a policy, which dataplane/permission evaluates for each call.
//
// Functions in the API's own account need no permission. Neither do ARNs with an account that the cluster does not
// have: definitions often contain such placeholders, and only a server that an operator has configured answers them.
//
// The package is pure.
package functionaccess

import (
	"encoding/json"
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/lambda"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Stage is the stage, or the test invocation, that calls functions.
type Stage struct {
	View            *state.View
	Account, Region string
	Variables       map[string]string
	// Foreign is set once a function outside Account was looked up. The caller must then recompute the
	// policies whenever an account, function, role or managed policy changes.
	Foreign bool

	policies identity.Compiler
}

// Integration returns the policy that decides which API requests may invoke the Lambda function of an
// integration, or "" if all may.
func (s *Stage) Integration(in *apigatewayv1.Integration) string {
	if in.GetType() != mapping.AWS && in.GetType() != mapping.AWSProxy {
		return ""
	}
	return s.policy(in.GetUri(), in.GetCredentials())
}

// Authorizer returns the policy that decides which API requests may invoke the Lambda function of an
// authorizer, or "" if all may.
func (s *Stage) Authorizer(a *apigatewayv1.Authorizer) string {
	return s.policy(a.GetAuthorizerUri(), a.GetAuthorizerCredentials())
}

const denyAll = `{"Statement":{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}}`

func (s *Stage) policy(uri, credentials string) string {
	filled, err := mapping.FillVariables(uri, s.Variables)
	arn, ok := lambda.ARNOf(filled)
	if err != nil || !ok {
		// The URI names no function. The edge parses it in the same way and invokes nothing, so no policy
		// is needed.
		return ""
	}
	name, qualifier := lambda.Split(arn)
	parts := strings.SplitN(arn, ":", 6)
	if len(parts) < 6 {
		// The function's name includes no account. The server that runs functions resolves such a name in
		// its own account, which Postern does not know. To be safe, deny the call if another account has a
		// function of this name.
		s.Foreign = true
		if s.nameOfAnother(name) {
			return denyAll
		}
		return ""
	}
	region, owner := parts[3], parts[4]
	if owner == s.Account {
		return ""
	}
	s.Foreign = true
	function := s.View.Get(state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: owner, Region: region, ID: name}).GetFunction()
	if function == nil && s.View.Get(identity.AccountKey(owner)) == nil {
		return ""
	}
	granted := statementsOf(function, qualifier)
	switch {
	case credentials == "":
		return forService(granted)
	case s.roleMayInvoke(credentials, arn, granted):
		return ""
	}
	return denyAll
}

// nameOfAnother reports whether a function with this name exists in an account other than the stage's.
func (s *Stage) nameOfAnother(name string) bool {
	for r := range s.View.All(statev1.Type_TYPE_FUNCTION) {
		if r.GetKey().GetId() == name && r.GetKey().GetAccount() != s.Account {
			return true
		}
	}
	return false
}

// statement is a statement of a function's policy, as AddPermission stores it.
type statement struct {
	Effect    string
	Principal any
	Action    string
	Resource  string
	Condition json.RawMessage `json:",omitempty"`
}

// statementsOf returns the permissions of a function, or of one of its versions or aliases.
func statementsOf(function *statev1.Function, qualifier string) []statement {
	var all []statement
	for _, p := range function.GetPermissions() {
		var s statement
		if p.GetQualifier() == qualifier && json.Unmarshal([]byte(p.GetStatement()), &s) == nil {
			all = append(all, s)
		}
	}
	return all
}

// document returns the policy that consists of the statements.
func document(statements []statement) string {
	text, err := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements})
	if len(statements) == 0 || err != nil {
		return denyAll
	}
	return string(text)
}

// forService returns a policy of the statements that apply to API Gateway itself. Their principal is
// removed, because API Gateway is the only caller for which the policy is evaluated.
func forService(granted []statement) string {
	var kept []statement
	for _, s := range granted {
		byType, _ := s.Principal.(map[string]any)
		if s.Principal == "*" || byType["Service"] == "apigateway.amazonaws.com" {
			s.Principal = "*"
			kept = append(kept, s)
		}
	}
	return document(kept)
}

// roleMayInvoke reports whether API Gateway can invoke a function with the role that credentials names. As for every
// call across accounts, both the role's policies and the function's policy must allow it.
func (s *Stage) roleMayInvoke(credentials, function string, granted []statement) bool {
	account, _, name, _ := identity.SplitARN(identity.GlobalARN(credentials), "role")
	if account != s.Account || !identity.Trusts(s.View, s.Region, credentials, "apigateway") {
		return false
	}
	role, _ := identity.Role(s.View, account, name)
	holder := &identity.Holder{Account: account, Role: role, Session: &statev1.Session{Name: "BackplaneAssumeRoleSession"}}
	held, err := holder.Held(s.View, &s.policies)
	if err != nil {
		return false
	}
	parsed, err := policy.Parse([]byte(document(granted)))
	if err != nil {
		return false
	}
	program, err := policy.Compile(parsed)
	if err != nil {
		return false
	}
	parts := strings.SplitN(function, ":", 6)
	r := &policy.Request{Action: "lambda:InvokeFunction", Resource: []byte(function)}
	r.SetPrincipal(holder.In(s.Region).Principal())
	r.Set(policy.KeySecureTransport, "true")
	r.Set(policy.KeyRequestedRegion, parts[3])
	r.Set(policy.KeyResourceAccount, parts[4])
	all := held.Ask(r)
	all.Resource = program.Verdict(r)
	return all.Outcome().Allowed()
}
