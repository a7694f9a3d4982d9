package finding_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/posternhq/postern/internal/aws/placeholder"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/projectcheck"
)

var (
	withAccelerator = withResources("World: {Type: AWS::GlobalAccelerator::EndpointGroup, Properties: {ListenerArn: other, " +
		"EndpointGroupRegion: us-west-2, EndpointConfigurations: [{EndpointId: !Ref Front}]}}")
	withClientVPN = withResources("Staff: {Type: AWS::EC2::ClientVpnTargetNetworkAssociation, " +
		"Properties: {ClientVpnEndpointId: other, SubnetId: !Ref SubnetA}}")
	withBystanders = withResources(
		`Board: {Type: AWS::CloudWatch::Dashboard, Properties: {DashboardBody: !Sub '["${Api}", "${Endpoint}"]'}}`,
		"Data: {Type: AWS::RDS::DBSubnetGroup, Properties: {DBSubnetGroupDescription: a, SubnetIds: [!Ref SubnetA]}}")
	withUnrelatedPlaceholders = slices.Concat(signed, withRolePolicy("Allow", "*"), edit{
		"{Statement: [{Effect: Allow, Action:", "{Statement: [{Effect: Allow, Action: '*', " +
			"Resource: 'arn:aws:sqs:us-west-2:123456789012:" + placeholder.Mark + "'}, {Effect: Allow, Action:",
		"CidrIp: 10.1.0.0/16}", "CidrIp: 10.1.0.0/16}, {IpProtocol: tcp, FromPort: 22, ToPort: 22, CidrIp: " + placeholder.CIDR + "}",
	})
)

func withOrigin(host string) edit {
	return withResources("Site: {Type: AWS::CloudFront::Distribution, Properties: {DistributionConfig: {Enabled: true, " +
		"Origins: [{Id: a, DomainName: " + host + "}], DefaultCacheBehavior: {TargetOriginId: a, ViewerProtocolPolicy: https-only}}}}")
}

func withAllowFor(principal string) edit {
	const statement = `- {Effect: Allow, Principal: {AWS: %s}, Action: execute-api:Invoke, Resource: "execute-api:/*"}`
	return edit{"# more statements", fmt.Sprintf(statement, principal) + "\n          # more statements"}
}

// TestMadeUpValueDecidesNothing uses projects that would pass, or have a defect, if their placeholders were real values.
func TestMadeUpValueDecidesNothing(t *testing.T) {
	const secret = "{aws:Referer: " + placeholder.Secret + "}"
	denyingSecret := withDeny("{StringEquals: " + secret + "}")
	unknownRange := edit{"CidrIp: 10.1.0.0/16", "CidrIp: " + placeholder.CIDR}
	c := startCluster(t, 1)
	for name, e := range map[string]edit{
		"required secret":   {onlyOwnEndpoint, "{StringEquals: " + secret + "}"},
		"denied secret":     denyingSecret,
		"with a signature":  slices.Concat(denyingSecret, signed),
		"with a token":      slices.Concat(denyingSecret, withAuthorizer("${Backend.Arn}")),
		"endpoint's policy": withEndpointPolicy(`"*"`, "'arn:aws:execute-api:*:*:"+placeholder.Mark+"/*'"),
		"domain's policy":   withDomain(placeholder.Mark, accessAssociation),
		"caller's policy":   slices.Concat(signed, withRolePolicy("Deny", placeholder.Mark)),
		"invented ID": slices.Concat(withDeny("{StringEquals: {aws:PrincipalOrgID: !Ref Company}}"),
			withResources("Company: {Type: AWS::Organizations::Organization}")),
		"range of a group": unknownRange,
		"port of a group":  {"FromPort: 443, ToPort: 443", fmt.Sprintf("FromPort: %d, ToPort: %[1]d", placeholder.Port)},
		"network ACL":      withHalfACL(placeholder.CIDR),
		"ACL of an empty subnet": slices.Concat(withoutClient, withACL("{From: 0, To: 65535}", "{From: 0, To: 65535}"),
			edit{"SubnetIds: [!Ref SubnetA, !Ref SubnetB]", "SubnetIds: [!Ref SubnetA]"},
			withResources("Ban: {Type: AWS::EC2::NetworkAclEntry, Properties: {NetworkAclId: !Ref Acl, RuleNumber: 1, Protocol: -1, "+
				"RuleAction: deny, CidrBlock: "+placeholder.CIDR+"}}")),
		"secret as a group's range":  {"CidrIp: 10.1.0.0/16", "CidrIp: " + placeholder.Secret},
		"secret as a policy's range": withDeny("{NotIpAddress: {aws:VpcSourceIp: [" + placeholder.Secret + "]}}"),
		"DNS record":                 withStandby(placeholder.Address),
		"listener rule": slices.Concat(withoutDefaultName, withRuleInFront(
			"http-header, HttpHeaderConfig: {HttpHeaderName: X-Origin, Values: ["+placeholder.Secret+"]}", withForbidden)),
	} {
		if testing.Short() && name != "denied secret" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			report := c.check(t, e)
			if len(report.Open(projectcheck.Fault)) > 0 || !hasFinding(report, "not-judged", "made-up value") || report.IsComplete() {
				t.Errorf("got the findings %+v, want a doubt about a made-up value, and no defect", report.Findings)
			}
		})
	}
}

func TestKnownStatementsDecideBesideMadeUpValues(t *testing.T) {
	const wrongEndpoint = "{aws:SourceVpce: !Ref SubnetA}"
	secret := withDeny("{StringNotEquals: {aws:Referer: " + placeholder.Secret + "}}")
	c := startCluster(t, 1)
	for name, e := range map[string]edit{
		"a known Deny":                   slices.Concat(secret, withDeny("{StringNotEquals: "+wrongEndpoint+"}")),
		"no Allow":                       slices.Concat(secret, edit{onlyOwnEndpoint, "{StringEquals: " + wrongEndpoint + "}"}),
		"the endpoint's policy":          slices.Concat(secret, withEndpointPolicy(`"*"`, "'arn:aws:execute-api:*:*:*/dev/*'")),
		"a key that no request has":      withDeny("{NotIpAddress: {aws:SourceIp: " + placeholder.Secret + "}}"),
		"a known value in the same list": withDeny("{StringEquals: {aws:SourceVpce: [!Ref Endpoint, " + placeholder.Secret + "]}}"),
	} {
		t.Run(name, func(t *testing.T) {
			report := c.check(t, e)
			report.Accept([]string{"not-judged"})
			if report.Result().Status() == evidence.Observed {
				t.Errorf("a closed stage passes, with the findings %+v", report.Findings)
			}
		})
	}
	for name, e := range map[string]edit{
		"a Deny that cannot apply": withDeny("{StringEquals: {aws:Referer: " + placeholder.Secret + "}, " +
			"Bool: {aws:SecureTransport: false}}"),
		"a listed caller":     withDeny("{StringNotEquals: {aws:SourceVpce: [!Ref Endpoint, " + placeholder.Secret + "]}}"),
		"a partner's account": withAllowFor("'arn:aws:iam::" + placeholder.Secret + ":root'"),
		"a partner's ARN":     withAllowFor(placeholder.Secret),
	} {
		t.Run(name, func(t *testing.T) {
			if report := c.check(t, e); report.Result().Status() != evidence.Observed {
				t.Errorf("got the findings %+v, want a pass", report.Findings)
			}
		})
	}
}

// TestEachSecretIsListed checks that --expect can notice a caller whom a further secret admits.
func TestEachSecretIsListed(t *testing.T) {
	c := startCluster(t, 1)
	partner := withAllowFor(placeholder.Secret)
	one := c.check(t, slices.Concat(signed, partner)).Stages[0].Statements
	two := c.check(t, slices.Concat(signed, partner, partner)).Stages[0].Statements
	if len(two) != len(one)+1 {
		t.Errorf("one secret gives the statements %q, and two give %q; want one more", one, two)
	}
}
