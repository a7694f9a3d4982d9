package outcome

import (
	"testing"

	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/sandbox"
	"github.com/posternhq/postern/internal/sandbox/standin"
)

func TestPartsOfPathsAreNoBystanders(t *testing.T) {
	for _, test := range []struct {
		kind                string
		isUnsupported, want bool
	}{
		{"aws_dynamodb_table", true, true},
		{"data.aws_vpc_ipam_pool", true, true},
		{"aws_lb_listener", true, false},
		{"aws_lambda_function", true, false},
		{"aws_network_acl_rule", false, false},
		{"aws_security_group_rule", false, true},
		{"aws_route53_record", true, false},
		{"aws_route53_record", false, true},
	} {
		o := describeStandIn([]sandbox.StandIn{{Record: standin.Record{Type: test.kind, IsUnsupported: test.isUnsupported}}})
		if o.IsBystander != test.want {
			t.Errorf("%+v: got %v", test, o.IsBystander)
		}
	}
}

func TestMadeUpValuesThatCouldDecide(t *testing.T) {
	for _, test := range []struct {
		kind, argument, attribute string
		want                      bool
	}{
		{"aws_iam_role_policy", "policy", "stream_arn", false},
		{"aws_iam_role_policy", "policy", "secret_string", true},
		{"aws_lambda_function", "environment", "secret_string", false},
		{"aws_api_gateway_stage", "variables", "secret_string", false},
		{"aws_api_gateway_rest_api", "policy", "id", true},
		{"aws_security_group", "ingress", "port", true},
		{"aws_security_group", "tags", "port", false},
		{"aws_network_acl_rule", "count", "enabled", true},
		{"aws_ssm_parameter", "count", "enabled", false},
	} {
		input := sandbox.Input{Argument: test.argument, Attribute: test.attribute}
		if got := couldDecide(sandbox.Dependent{Type: test.kind}, input); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestRecognizableSecretInPolicyIsLeftToTheTrace(t *testing.T) {
	for _, test := range []struct {
		kind, policy      string
		isScrambled, want bool
	}{
		{"aws_api_gateway_rest_api", placeholder.Secret, false, false},
		{"aws_api_gateway_rest_api_policy", placeholder.CIDR, false, false},
		{"aws_vpc_endpoint", placeholder.Account, false, false},
		{"aws_api_gateway_rest_api", placeholder.Secret, true, true},
		{"aws_api_gateway_rest_api", "a part of the secret", false, true},
		{"aws_iam_role_policy", placeholder.Secret, false, true},
	} {
		dependent := sandbox.Dependent{Type: test.kind, Instances: []map[string]any{{"policy": test.policy}}}
		input := sandbox.Input{Argument: "policy", Attribute: standin.SecretAttribute, IsScrambled: test.isScrambled}
		if got := couldDecide(dependent, input); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

func TestSecurityGroupsAreLocatedByTheGovernedGroup(t *testing.T) {
	for kind, record := range map[string]standin.Record{
		"aws_security_group":      {ID: "sg-1", Arguments: `{"vpc_id":"vpc-1"}`},
		"aws_security_group_rule": {ID: "rule", Arguments: `{"security_group_id":"sg-1","source_security_group_id":"sg-2"}`},
	} {
		record.Type = kind
		if got := referencesOf(sandbox.StandIn{Record: record}); got != `"sg-1"` {
			t.Errorf("%s refers to %s, want only sg-1", kind, got)
		}
	}
}
