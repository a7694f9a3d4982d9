package permission

import (
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
)

// client is a user of an account, whose own policies allow either everything or nothing. It is anonymous if the
// account is empty.
type client struct {
	account string
	allowed bool
}

func (c client) EvalCallerPolicies(r *policy.Request) (policy.Combination, bool) {
	principal, err := policy.ParsePrincipal("arn:aws:iam::" + c.account + ":user/alice")
	if err != nil {
		return policy.Combination{}, false
	}
	r.SetPrincipal(principal)
	all := policy.Combination{Auth: policy.AuthIAM}
	if c.allowed {
		all.Identity = policy.Verdict{Attached: true, Decision: policy.Decision{Effect: policy.Allow}}
	}
	return all, true
}

func TestCheck(t *testing.T) {
	const (
		owner    = "111111111111"
		other    = "222222222222"
		function = "arn:aws:lambda:us-east-1:111111111111:function:f"
		api      = "arn:aws:execute-api:us-east-1:222222222222:api/"
		asCaller = "arn:aws:iam::*:user/*"
	)
	grant := func(principal, condition string) string {
		return `{"Statement":{"Effect":"Allow","Action":"lambda:InvokeFunction","Resource":"*","Principal":` + principal + condition + `}}`
	}
	when := func(key, value string) string {
		return grant(`"*"`, `,"Condition":{"StringLike":{"`+key+`":"`+value+`"}}`)
	}
	toOther := grant(`{"AWS":"222222222222"}`, "")
	toNeither := grant(`{"AWS":"333333333333"}`, "")
	for _, c := range []struct {
		name, document, credentials string
		caller                      Caller
		// refusal is a part of the error, or "" if the call is allowed.
		refusal string
	}{
		{"no policy", "", "", nil, ""},
		{"an invalid policy", "{", "", nil, "add-permission"},
		{"this method", when("aws:SourceArn", api+"*/GET/pets"), "", nil, ""},
		{"another method", when("aws:SourceArn", api+"*/POST/pets"), "", nil, "--source-arn '" + api + "prod/GET/pets'"},
		{"the API's account", when("aws:SourceAccount", other), "", nil, ""},
		{"the function's account", when("aws:SourceAccount", owner), "", nil, "add-permission"},
		{"a role", grant(`"*"`, ""), "arn:aws:iam::222222222222:role/r", nil, "must trust apigateway.amazonaws.com"},
		{"no caller", grant(`"*"`, ""), asCaller, nil, "AWS_IAM"},
		{"an anonymous caller", grant(`"*"`, ""), asCaller, client{}, "AWS_IAM"},
		{"a caller with an invalid policy", "{", asCaller, client{owner, true}, "caller's credentials"},
		{"an own caller with permission", toNeither, asCaller, client{owner, true}, ""},
		{"an own caller without permission", toNeither, asCaller, client{owner, false}, "caller's credentials"},
		{"a foreign caller whom both accounts allow", toOther, asCaller, client{other, true}, ""},
		{"a foreign caller without a grant", toNeither, asCaller, client{other, true}, "caller's credentials"},
		{"a foreign caller without permission", toOther, asCaller, client{other, false}, "caller's credentials"},
	} {
		err := Compile(c.document, c.credentials).Check(function, api+"prod/GET/pets", c.caller)
		switch {
		case c.refusal == "" && err != nil:
			t.Errorf("%s: Check = %v, want no error", c.name, err)
		case c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)):
			t.Errorf("%s: Check = %v, want an error with %q", c.name, err, c.refusal)
		}
	}
}
