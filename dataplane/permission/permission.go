// Package permission decides whether a method may invoke a Lambda function of another account. The control plane
// derives the policy (controlplane/model/functionaccess); edges and test invocations evaluate it here for each call.
//
// A Function is immutable and safe for concurrent use.
package permission

import (
	"fmt"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// Function holds the permissions that a function grants to an API. A nil Function allows every call: it stands for a
// function in the API's own account.
type Function struct {
	// program is the function's compiled policy. If it is nil, no call is allowed.
	program *policy.Program
}

// Compile compiles a function's permission policy, as the control plane sends it in edgev1.Route. It
// returns nil, which allows every call, for the empty string. An invalid policy allows nothing, so that it
// fails the calls of one method and not the whole deployment.
func Compile(document string) *Function {
	if document == "" {
		return nil
	}
	parsed, err := policy.Parse([]byte(document))
	if err != nil {
		return &Function{}
	}
	program, err := policy.Compile(parsed)
	if err != nil {
		return &Function{}
	}
	return &Function{program}
}

// invalid is the phrase that AWS's execution logs have for a refused call.
const invalid = "Invalid permissions on Lambda function"

// Check returns an error unless the method or authorizer with the ARN source may invoke the function.
func (f *Function) Check(function, source string) error {
	if f == nil {
		return nil
	}
	r := &policy.Request{Action: "lambda:InvokeFunction", Resource: []byte(function)}
	r.Set(policy.KeySourceARN, source)
	if parts := strings.SplitN(source, ":", 6); len(parts) == 6 {
		r.SetContext("aws:SourceAccount", parts[4])
	}
	if f.program != nil && f.program.Eval(r).Effect == policy.Allow {
		return nil
	}
	return fmt.Errorf("%s: %s belongs to another account. Its owner must allow "+
		"lambda:InvokeFunction, by aws lambda add-permission, to apigateway.amazonaws.com for %s or, if credentials "+
		"are configured, to that role, whose own policies must allow the call, too", invalid, function, source)
}
