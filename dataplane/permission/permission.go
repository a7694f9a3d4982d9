// Package permission decides whether a method may invoke a Lambda function. The control plane derives the policy
// (controlplane/model/functionaccess); edges and test invocations evaluate it here for each call.
//
// A Function is immutable and safe for concurrent use.
package permission

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// Function holds the permissions that a function grants to an API. A nil Function allows every call.
type Function struct {
	// program is the function's compiled policy. If it is nil, no call is allowed.
	program *policy.Program
	// credentials is the role with which API Gateway invokes the function, or "" if it invokes as itself.
	credentials string
}

// Caller is the client of an API, for integrations that invoke a function with the client's own credentials.
type Caller interface {
	// EvalCallerPolicies sets the principal of r and evaluates the client's own policies. It returns false if the client
	// is anonymous.
	EvalCallerPolicies(r *policy.Request) (policy.Combination, bool)
}

// UsesCaller reports whether the credentials of an integration are arn:aws:iam::*:user/*, which stands for the
// credentials of the API's client.
func UsesCaller(credentials string) bool { return strings.HasSuffix(credentials, ":iam::*:user/*") }

// Compile compiles a function's permission policy, as the control plane sends it in edgev1.Route. credentials are those
// of the integration or authorizer. Compile returns nil, which allows every call, for the empty document. An invalid
// policy allows nothing, so that it fails the calls of one method and not the whole deployment.
func Compile(document, credentials string) *Function {
	if document == "" {
		return nil
	}
	f := &Function{credentials: credentials}
	if parsed, err := policy.Parse([]byte(document)); err == nil {
		if program, err := policy.Compile(parsed); err == nil {
			f.program = program
		}
	}
	return f
}

// invalid is the phrase that AWS's execution logs have for a refused call.
const invalid = "Invalid permissions on Lambda function"

// Check returns an error unless the method or authorizer with the ARN source may invoke the function. caller may be nil.
func (f *Function) Check(function, source string, caller Caller) error {
	if f == nil {
		return nil
	}
	r := &policy.Request{Action: "lambda:InvokeFunction", Resource: []byte(function)}
	switch {
	case UsesCaller(f.credentials):
		if f.allowsCaller(r, accountOf(function), caller) {
			return nil
		}
		return fmt.Errorf("%s: the integration invokes %s with the caller's credentials, so the method needs AWS_IAM "+
			"authorization, and the caller needs the permission lambda:InvokeFunction", invalid, function)
	case f.credentials != "":
		// The control plane sends a policy for a role only if the role may not invoke the function.
		return fmt.Errorf("%s: the role %s must trust apigateway.amazonaws.com and allow lambda:InvokeFunction for %s. "+
			"A function in another account must also allow that role", invalid, f.credentials, function)
	}
	r.Set(policy.KeySourceARN, source)
	r.SetContext("aws:SourceAccount", accountOf(source))
	if f.program != nil && f.program.Eval(r).Effect == policy.Allow {
		return nil
	}
	return fmt.Errorf("%s: the policy of %s does not allow this call. To allow it, run: aws lambda add-permission "+
		"--function-name %s --statement-id api --action lambda:InvokeFunction --principal apigateway.amazonaws.com "+
		"--source-arn '%s'", invalid, function, function, source)
}

func (f *Function) allowsCaller(r *policy.Request, owner string, caller Caller) bool {
	if caller == nil || f.program == nil {
		return false
	}
	r.Set(policy.KeySecureTransport, "true")
	r.Set(policy.KeyResourceAccount, owner)
	all, ok := caller.EvalCallerPolicies(r)
	if !ok {
		return false
	}
	all.SameAccount = owner == r.Principal.Account
	all.Resource = f.program.Verdict(r)
	return all.Outcome().Allowed()
}

// accountOf returns the account in an ARN, or "".
func accountOf(arn string) string {
	if parts := strings.SplitN(arn, ":", 6); len(parts) == 6 {
		return parts[4]
	}
	return ""
}
