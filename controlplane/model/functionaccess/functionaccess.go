// Package functionaccess derives from a View which calls of an API may invoke a Lambda function. The result is a
// policy, which dataplane/permission evaluates for each call.
//
// A function in another account always needs a permission. A function in the API's own account needs one only in
// strict mode, and only if it was deployed through the Lambda API: a function that `postern function serve` runs has no
// policy. ARNs with an account that the cluster does not have need no permission either. Definitions often contain
// such placeholders, and only a server that an operator has configured answers them.
//
// The package is pure.
package functionaccess

import (
	"encoding/json"
	"strings"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/permission"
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
	// Strict requires permissions for the functions in Account too.
	Strict bool
	// Foreign is set once a function outside Account, or a role, was looked up. The caller must then recompute
	// the policies whenever an account, function, role or managed policy changes.
	Foreign bool
	// Own collects the functions in Account that were looked up. The caller must recompute the policies
	// whenever one of them changes.
	Own map[state.Key]bool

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

// grantsNothing is a policy that applies to no call, so that the caller's own policies decide.
const grantsNothing = `{"Statement":{"Effect":"Allow","Principal":"*","NotAction":"lambda:*","Resource":"*"}}`

// Function returns the function that the URI of an integration or authorizer names, as edges find it.
func (s *Stage) Function(uri string) (arn string, ok bool) {
	filled, err := mapping.FillVariables(uri, s.Variables)
	arn, ok = lambda.ARNOf(filled)
	return arn, ok && err == nil
}

func (s *Stage) policy(uri, credentials string) string {
	arn, ok := s.Function(uri)
	if !ok {
		// The edge invokes nothing, so no policy is needed.
		return ""
	}
	name, qualifier := lambda.Split(arn)
	key := state.Key{Type: statev1.Type_TYPE_FUNCTION, Account: s.Account, Region: s.Region, ID: name}
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		key.Region = parts[3]
		key.Account = parts[4]
	} else {
		// The function's name includes no account. The server that runs functions resolves such a name in
		// its own account, which Postern does not know. To be safe, deny the call if another account has a
		// function of this name.
		s.Foreign = true
		if s.nameOfAnother(name) {
			return denyAll
		}
	}
	function, needed := s.lookUp(key)
	if !needed {
		return ""
	}
	granted := statementsOf(function, qualifier)
	switch {
	case credentials == "":
		return forService(granted)
	case permission.UsesCaller(credentials):
		return document(granted, grantsNothing)
	}
	s.Foreign = true
	if s.roleMayInvoke(credentials, arn, key, granted) {
		return ""
	}
	return denyAll
}

// lookUp returns a function, which may be nil, and reports whether a call needs its permission.
func (s *Stage) lookUp(key state.Key) (function *statev1.Function, needed bool) {
	if key.Account != s.Account {
		s.Foreign = true
		function = s.View.Get(key).GetFunction()
		return function, function != nil || s.View.Get(identity.AccountKey(key.Account)) != nil
	}
	if !s.Strict {
		return nil, false
	}
	if s.Own == nil {
		s.Own = map[state.Key]bool{}
	}
	s.Own[key] = true
	function = s.View.Get(key).GetFunction()
	return function, function != nil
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
			// The statement's resource is the function's full ARN, but a URI may give only the name.
			s.Resource = "*"
			all = append(all, s)
		}
	}
	return all
}

// Policy returns the resource-based policy of a function, or of one of its versions or aliases.
func Policy(function *statev1.Function, qualifier string) string {
	return document(statementsOf(function, qualifier), grantsNothing)
}

// document returns the policy that consists of the statements, or the policy empty if there are none.
func document(statements []statement, empty string) string {
	text, err := json.Marshal(map[string]any{"Version": "2012-10-17", "Statement": statements})
	switch {
	case len(statements) == 0:
		return empty
	case err != nil:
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
	return document(kept, denyAll)
}

// roleMayInvoke reports whether API Gateway can invoke a function with the role that credentials names. Within an
// account, the role's policies or the function's policy must allow the call. Across accounts, both must.
func (s *Stage) roleMayInvoke(credentials, function string, key state.Key, granted []statement) bool {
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
	parsed, err := policy.Parse([]byte(document(granted, grantsNothing)))
	if err != nil {
		return false
	}
	program, err := policy.Compile(parsed)
	if err != nil {
		return false
	}
	r := &policy.Request{Action: "lambda:InvokeFunction", Resource: []byte(function)}
	r.SetPrincipal(holder.In(s.Region).Principal())
	r.Set(policy.KeySecureTransport, "true")
	r.Set(policy.KeyRequestedRegion, key.Region)
	r.Set(policy.KeyResourceAccount, key.Account)
	identity.DescribeOrganizations(s.View, r, key.Account)
	all := held.Ask(r)
	all.SameAccount = key.Account == s.Account
	all.Resource = program.Verdict(r)
	return all.Outcome().Allowed()
}
