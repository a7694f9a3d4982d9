package controlplane

import (
	"fmt"
	"strings"
	"testing"
)

const (
	aSubnet = aVPC + `
  Subnet: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.9.0.0/24, AvailabilityZone: us-west-2a}}`
	aZone = `
  Zone: {Type: AWS::Route53::HostedZone, Properties: {Name: example.com}}`
	anywhere = `IpProtocol: -1, CidrIp: 0.0.0.0/0, Description: all`
	https    = `IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.9.0.0/16`
	// failsLast is found wrong only when all resources are made.
	failsLast = "\nOutputs: {Wrong: {Value: !Split [a, !Ref AWS::StackName]}}"
)

// declare returns a resource of a template.
func declare(id, kind string, properties ...string) string {
	return fmt.Sprintf("\n  %s: {Type: AWS::%s, Properties: {%s}}", id, kind, strings.Join(properties, ", "))
}

// contests have for one thing, such as the network ACL of a subnet, the ways in which a template can have it.
func contests() map[string][]string {
	group := func(more ...string) string {
		return aVPC + declare("Group", "EC2::SecurityGroup", append(more, "GroupDescription: ours, VpcId: !Ref Vpc")...)
	}
	rule := func(id, direction, rule string) string {
		return declare(id, "EC2::SecurityGroup"+direction, "GroupId: !Ref Group", rule)
	}
	acl := func(id, of string) string {
		return declare(id, "EC2::SubnetNetworkAclAssociation", "SubnetId: !Ref Subnet, NetworkAclId: !Ref "+of)
	}
	acls := aSubnet + declare("One", "EC2::NetworkAcl", "VpcId: !Ref Vpc") + declare("Two", "EC2::NetworkAcl", "VpcId: !Ref Vpc") +
		declare("Usual", "EC2::NetworkAclEntry", "NetworkAclId: !GetAtt Vpc.DefaultNetworkAcl, RuleNumber: 5, CidrBlock: 10.0.0.0/8, RuleAction: deny, Protocol: -1") // which is stored only once it changes
	attached := func(id, gateway, vpc string) string {
		return declare(id, "EC2::VPCGatewayAttachment", "InternetGatewayId: !Ref "+gateway, "VpcId: !Ref "+vpc)
	}
	gateways := aVPC + declare("Other", "EC2::VPC", "CidrBlock: 10.8.0.0/16") + declare("One", "EC2::InternetGateway") + declare("Two", "EC2::InternetGateway")
	role := func(more ...string) string {
		return declare("Role", "IAM::Role", append(more, "RoleName: worker", trust)...)
	}
	policy := func(id, name, document string) string {
		return declare(id, "IAM::Policy", "Roles: [!Ref Role], PolicyName: "+name, "PolicyDocument: "+document)
	}
	set := func(kind, value string) string {
		return "Name: www.example.com, TTL: 60, Type: " + kind + ", ResourceRecords: ['" + value + "']"
	}
	sets := func(id string, all ...string) string {
		return declare(id, "Route53::RecordSetGroup", "HostedZoneId: !Ref Zone, RecordSets: [{"+strings.Join(all, "}, {")+"}]")
	}
	record := func(id, set string) string { return declare(id, "Route53::RecordSet", "HostedZoneId: !Ref Zone", set) }
	domain := func(kind, certificate, region, attribute string) string {
		return aZone + declare("Domain", "ApiGateway::DomainName", "DomainName: example.com, EndpointConfiguration: {Types: ["+kind+"]}",
			certificate+`: "arn:aws:acm:`+region+`:123456789012:certificate/c"`) +
			record("Alias", fmt.Sprintf("Name: example.com, Type: A, AliasTarget: {DNSName: !GetAtt Domain.%sDomainName, HostedZoneId: !GetAtt Domain.%[1]sHostedZoneId}", attribute))
	}
	deployment := func(id string, more ...string) string {
		return strings.Replace(declare(id, "ApiGateway::Deployment", append(more, "RestApiId: !Ref Api")...), "Properties", "DependsOn: Root, Properties", 1)
	}
	defined := func(version, paths, more string) string {
		return declare("Api", "ApiGateway::RestApi", `Name: shop, Body: {openapi: 3.0.1, info: {title: shop, version: "`+version+`"}, paths: {`+paths+`}`+more+`}`)
	}
	const get = "{get: {x-amazon-apigateway-integration: {type: mock}}}"
	method := func(id, at string) string {
		return declare(id, "ApiGateway::Method", "RestApiId: !Ref Api, HttpMethod: GET, ApiKeyRequired: true, ResourceId: "+at)
	}
	pets := declare("Pets", "ApiGateway::Resource", "RestApiId: !Ref Api, ParentId: !GetAtt Api.RootResourceId, PathPart: pets") + method("List", "!Ref Pets") +
		declare("Pet", "ApiGateway::Model", "RestApiId: !Ref Api, ContentType: application/json")
	response := func(id, status string) string {
		return declare(id, "ApiGateway::GatewayResponse", "RestApiId: !Ref Api, ResponseType: DEFAULT_4XX, StatusCode: "+status)
	}
	account := func(id, role string) string {
		return declare(id, "ApiGateway::Account", "CloudWatchRoleArn: !GetAtt "+role+".Arn") + declare(role, "IAM::Role", strings.Replace(trust, "lambda", "apigateway", 1))
	}
	endpoint := func(id, private string) string {
		return declare(id, "EC2::VPCEndpoint", "VpcId: !Ref Vpc, VpcEndpointType: Interface, ServiceName: com.amazonaws.us-west-2.execute-api, PrivateDnsEnabled: "+private)
	}
	resolving := declare("Vpc", "EC2::VPC", "CidrBlock: 10.9.0.0/16, EnableDnsHostnames: true")
	return map[string][]string{
		"egress": {
			group(), group("SecurityGroupEgress: [{" + anywhere + "}]"), group("SecurityGroupEgress: [{" + https + "}]"),
			group() + rule("A", "Egress", anywhere), group() + rule("A", "Egress", https), group() + rule("B", "Egress", https),
		},
		"ingress":    {group(), group("SecurityGroupIngress: [{" + https + ", Description: web}]"), group() + rule("A", "Ingress", https), group() + rule("B", "Ingress", https)},
		"acl":        {acls + acl("A", "One"), acls + acl("B", "One"), acls + acl("B", "Two")},
		"attachment": {gateways + attached("A", "One", "Vpc"), gateways + attached("A", "One", "Other") + attached("B", "Two", "Vpc")},
		"endpoint":   {resolving + endpoint("A", "true"), resolving + endpoint("A", "false") + endpoint("B", "true")},
		"policy": {
			role(), role("Policies: [{PolicyName: it, PolicyDocument: " + reading + "}]"), role() + policy("A", "it", writing), role() + policy("B", "it", reading),
			role() + policy("A", "other", writing) + policy("B", "it", reading),
		},
		"record": {
			aZone + sets("A", set("A", "10.0.0.1"), set("TXT", `"a"`)), aZone + sets("A", set("TXT", `"a"`)) + record("B", set("A", "10.0.0.2")),
			aZone + record("B", set("TXT", `"b"`)) + record("C", set("A", "10.0.0.2")),
		},
		"domain": {domain("REGIONAL", "RegionalCertificateArn", "us-west-2", "Regional"), domain("EDGE", "CertificateArn", "us-east-1", "Distribution")},
		"stage": {
			anAPI + deployment("A", "StageName: dev, StageDescription: {Variables: {a: b}}"), anAPI + deployment("B", "StageName: dev"),
			anAPI + deployment("A") + declare("Stage", "ApiGateway::Stage", "RestApiId: !Ref Api, DeploymentId: !Ref A, StageName: dev, Description: own"),
		},
		"definition": {
			defined("1", "/: "+get+", /pets: "+get, ", x-amazon-apigateway-gateway-responses: {DEFAULT_4XX: {statusCode: 418}}"),
			defined("2", "", "") + pets + method("Root", "!GetAtt Api.RootResourceId") + response("A", "420"), defined("3", "", "") + pets,
			defined("1", "/: "+get+", /pets: "+get, ", x-amazon-apigateway-gateway-responses: {DEFAULT_4XX: {statusCode: 418}}") + response("B", "421"),
		},
		"response": {anAPI, anAPI + response("A", "418"), anAPI + response("B", "420")},
		"account":  {account("A", "One"), account("B", "Two")},
	}
}

// A rollback brings back what was there, also if the update has given that to another resource.
func TestRollbackOfContestedThings(t *testing.T) {
	if testing.Short() {
		t.Skip("some hundred deployments are not for -short")
	}
	node := startTrio(t, nil).nodes[0]
	for name, ways := range contests() {
		for i, before := range ways {
			t.Run(fmt.Sprint(name, i), func(t *testing.T) {
				s, stack := stacksOn(t, node), fmt.Sprint(name, i)
				s.deploy(stack, "Resources:"+before, "CREATE_COMPLETE")
				made := s.made()
				for j, next := range ways {
					s.deploy(stack, "Resources:"+next+failsLast, "UPDATE_ROLLBACK_COMPLETE")
					s.has(fmt.Sprint("back from ", j), made)
				}
				if drifted := s.drifted(stack); drifted != "" || strings.Contains(s.reasons(stack), "DELETE_FAILED") {
					t.Errorf("drifted: %s; events: %s", drifted, s.reasons(stack))
				}
				s.delete(stack, "DELETE_COMPLETE")
			})
		}
	}
}
