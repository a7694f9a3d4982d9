package resourcetype

import (
	"strings"
	"testing"
)

func TestSpellingsAgree(t *testing.T) {
	for spellings, want := range map[string]Traits{
		"AWS::EC2::IPAM aws_vpc_ipam awscc_ec2_ipam":                            0,
		"AWS::EC2::Subnet aws_subnet awscc_ec2_subnet":                          OnPath,
		"AWS::ApiGateway::RestApi aws_api_gateway_rest_api":                     OnPath | Locatable,
		"AWS::ApiGateway::DocumentationPart aws_api_gateway_documentation_part": Passive,
		"AWS::EC2::SecurityGroupIngress aws_vpc_security_group_ingress_rule":    OnPath | Group | Carries | Locatable,
		"AWS::VpcLattice::Service aws_vpclattice_service":                       Carries | BringsCallers,
		"AWS::WAFv2::WebACLAssociation awscc_wafv2_web_acl_association":         Filters,
		"AWS::Events::Rule aws_cloudwatch_event_rule Custom::Logging":           0,
		"AWS::Logs::LogGroup aws_cloudwatch_log_group data.aws_vpc":             Passive,
	} {
		for kind := range strings.FieldsSeq(spellings) {
			if got := Of(kind); got != want {
				t.Errorf("%s has the traits %b, want %b", kind, got, want)
			}
		}
	}
}
