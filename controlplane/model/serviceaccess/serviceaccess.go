// Package serviceaccess decides whether a caller may perform an action of an AWS service. It combines the caller's
// policies with those of the resource and of the VPC endpoint. Postern's own services, service integrations, the
// calls of functions to other servers and the warnings all use this decision.
//
// The package is pure.
package serviceaccess

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/model/execution"
	"github.com/posternhq/postern/controlplane/model/functionaccess"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/lambda"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Call holds everything that a decision depends on, apart from the request.
type Call struct {
	View   *state.View
	Caller *identity.Holder
	Held   identity.Held
	// Origin is nil unless the call comes from a VPC.
	Origin *statev1.CallOrigin
	// Lenient leaves out the rules that apply only in strict mode: the endpoint's policy, and the Deny statements of
	// a bucket that test the network or the headers of a request.
	Lenient bool
}

// Request returns the policy request for an action that is called over TLS on a resource of the caller's account.
func (c Call) Request(action, resource, region string, now time.Time) *policy.Request {
	r := &policy.Request{Action: action, Resource: []byte(resource), Time: now}
	c.Caller.Describe(r)
	r.Set(policy.KeySecureTransport, "true")
	r.Set(policy.KeyRequestedRegion, region)
	r.Set(policy.KeyResourceAccount, c.Caller.Account)
	identity.DescribeOrganizations(c.View, r, c.Caller.Account)
	return r
}

// Decide evaluates all policies that apply to a request. It adds the condition keys of the call's origin to r.
func (c Call) Decide(r *policy.Request) policy.Outcome {
	if c.Origin != nil || c.Caller.Function() != "" {
		// On AWS, the function would use TLS, even if it reaches Postern over plain HTTP.
		r.Set(policy.KeySecureTransport, "true")
	}
	describeBucketOwner(c.View, c.Caller.Account, r)
	endpoint := describeOrigin(c.View, c.Origin, r)
	all := c.Held.Ask(r)
	all.SameAccount = true
	all.Resource = c.resourceVerdict(r)
	// Passing a role is no request of its own, so it does not cross the endpoint.
	if text := endpoint.GetPolicy(); text != "" && !c.Lenient && r.Action != "iam:PassRole" {
		all.Endpoint = evaluate([]byte(text), r)
		all.Endpoint.Attached = true
	}
	return all.Outcome()
}

// describeOrigin sets the condition keys that describe the network. It returns the call's VPC endpoint, or nil.
func describeOrigin(v *state.View, origin *statev1.CallOrigin, r *policy.Request) *statev1.VpcEndpoint {
	address, err := netip.ParseAddr(origin.GetAddress())
	if err != nil {
		return nil
	}
	if origin.GetEndpoint() == "" {
		r.SetAddr(policy.KeySourceIP, address)
		return nil
	}
	record := v.Find(statev1.Type_TYPE_VPC_ENDPOINT, "", origin.GetEndpoint())
	key := record.GetKey()
	vpc := record.GetVpcEndpoint().GetEndpoint().GetVpcId()
	r.Unset(policy.KeySourceIP)
	r.SetAddr(policy.KeyVpcSourceIP, address)
	r.Set(policy.KeySourceVpce, origin.GetEndpoint())
	r.Set(policy.KeySourceVpc, vpc)
	r.Set(policy.KeySourceVpcARN, reach.VPCARN(v, key, vpc))
	return record.GetVpcEndpoint()
}

// resourceVerdict evaluates the policy of a bucket, or of a function that another function invokes.
func (c Call) resourceVerdict(r *policy.Request) policy.Verdict {
	arn := string(r.Resource)
	parts := strings.SplitN(arn, ":", 6)
	switch {
	case len(parts) < 6:
	case parts[2] == "s3":
		bucket, _, _ := strings.Cut(parts[5], "/")
		return c.bucketVerdict(bucket, r)
	case strings.HasPrefix(r.Action, "lambda:InvokeFunction") && c.Caller.HasOwnPolicies():
		_, qualifier := lambda.Split(arn)
		function := c.View.Get(execution.KeyOf(arn)).GetFunction()
		return evaluate([]byte(functionaccess.Policy(function, qualifier)), r)
	}
	return policy.Verdict{}
}

// evaluate returns the verdict of a resource-based policy, or the zero Verdict if the policy is invalid.
func evaluate(text []byte, r *policy.Request) policy.Verdict {
	document, err := policy.Parse(text)
	if err != nil {
		return policy.Verdict{}
	}
	program, err := policy.Compile(document)
	if err != nil {
		return policy.Verdict{}
	}
	return program.Verdict(r)
}

// denyingSource returns the kind of policy that AWS names when it denies a request.
func denyingSource(o policy.Outcome) policy.Source {
	if o.Source == policy.SourceNone || o.Source == policy.SourceResource && o.Effect != policy.ExplicitDeny {
		return policy.SourceIdentity
	}
	return o.Source
}

// Denial returns AWS's message for a request that was denied.
func Denial(principal, action, resource string, o policy.Outcome) string {
	source := denyingSource(o)
	reason := fmt.Sprintf("because no %s allows the %s action", source, action)
	switch {
	case o.Effect == policy.ExplicitDeny && source == policy.SourceIdentity:
		reason = "with an explicit deny in an identity-based policy"
	case o.Effect == policy.ExplicitDeny:
		reason = "with an explicit deny in a " + source.String()
	}
	return fmt.Sprintf("User: %s is not authorized to perform: %s on resource: %s %s", principal, action, resource, reason)
}

// OpenCall returns the Call of an access key whose signature is not verified. An unknown key acts as the default user of
// account, who has all permissions.
func OpenCall(v *state.View, policies *identity.Compiler, accessKeyID, account string, now time.Time) (Call, error) {
	caller, _ := identity.Find(v, accessKeyID, now)
	if caller == nil {
		caller = identity.Anyone(account)
	}
	return openCall(v, policies, caller)
}

func openCall(v *state.View, policies *identity.Compiler, caller *identity.Holder) (c Call, err error) {
	c = Call{View: v, Caller: caller, Held: identity.Held{Root: true}}
	if caller.HasOwnPolicies() {
		c.Held, err = caller.Held(v, policies)
	}
	return c, err
}
