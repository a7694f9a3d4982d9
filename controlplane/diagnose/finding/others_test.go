package finding_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/projectcheck"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

const theirEndpoint = "{StringEquals: {aws:SourceVpce: vpce-0aaaabbbbccccdddd}}"

// withoutEndpoint leaves the project without an endpoint for execute-api.
var withoutEndpoint = edit{"us-west-2.execute-api", "us-west-2.sts"}

// withOutsideCallers admits only the callers that meet a condition, and that the project does not contain.
func withOutsideCallers(condition string) edit {
	return slices.Concat(withoutEndpoint, edit{onlyOwnEndpoint, condition})
}

// withRegistrar replaces the backend by an empty target group, which a resource of a type that Postern lacks names.
func withRegistrar(resource string) edit {
	return slices.Concat(withBalancer("http://orders.internal/", "[]", serverPort), withResources("Fleet: "+resource))
}

// These projects work on AWS, with parts that the check cannot see.
func TestWhatBelongsToOthersIsNoDefect(t *testing.T) {
	if testing.Short() {
		t.Skip("it deploys many projects")
	}
	c := startCluster(t, 1)
	for _, m := range []mistake{
		{"the policy admits another team's endpoint", withOutsideCallers(theirEndpoint), "unseen-callers", "only vpce-0aaaabbbbccccdddd"},
		{"the policy admits another team's VPC", withOutsideCallers("{StringEquals: {aws:SourceVpc: vpc-0aaaabbbbccccdddd}}"),
			"unseen-callers", "only vpc-0aaaabbbbccccdddd"},
		{"the policy admits some addresses of another team's VPC", withOutsideCallers(
			"{StringEquals: {aws:SourceVpc: vpc-0aaaabbbbccccdddd}, IpAddress: {aws:VpcSourceIp: 172.20.0.0/24}}"),
			"unseen-callers", "only vpc-0aaaabbbbccccdddd"},
		{"another team calls by a private domain name", slices.Concat(withOutsideCallers(theirEndpoint), withoutDefaultName,
			withDomain("vpce-0aaaabbbbccccdddd")), "unseen-callers", "only vpce-0aaaabbbbccccdddd"},
		{"the project's VPC holds only the backend", slices.Concat(withOutsideCallers("{Bool: {aws:SecureTransport: true}}"),
			withoutClient, withBalancer("http://orders.internal/", serverTarget, serverPort)), "unseen-callers", "endpoints of others"},
		{"a group for addresses is empty", slices.Concat(withBalancer("http://orders.internal/", "[]", serverPort),
			edit{"Protocol: TCP, Port: 8080", "TargetType: ip, Protocol: TCP, Port: 8080"}), "no-target", "has no targets here"},
		{"Auto Scaling fills the target group", withRegistrar("{Type: AWS::AutoScaling::AutoScalingGroup, " +
			"Properties: {MinSize: '1', MaxSize: '2', TargetGroupARNs: [!Ref Group]}}"), "no-target", "has no targets here"},
		{"only a group that the function lacks is admitted", onlyOtherGroup, "no-deployed-caller", "ingress rules"},
	} {
		t.Run(m.name, func(t *testing.T) {
			report := c.check(t, m.edit)
			isDefect := func(f projectcheck.Finding) bool { return f.Severity == projectcheck.Fault }
			if slices.ContainsFunc(report.Findings, isDefect) || !hasFinding(report, m.kind, m.cause) {
				t.Errorf("got the findings %+v, want no defect, and %s with %q", report.Findings, m.kind, m.cause)
			}
		})
	}
}

func TestAccessFromTheInternet(t *testing.T) {
	const elb = "Type: AWS::ElasticLoadBalancingV2::"
	open := slices.Concat(edit{"  Client:\n", "  Client:\n    DependsOn: Endpoint\n"}, withResources(
		"Gateway: {Type: AWS::EC2::InternetGateway}",
		"Attached: {Type: AWS::EC2::VPCGatewayAttachment, Properties: {VpcId: !Ref Vpc, InternetGatewayId: !Ref Gateway}}",
		"Table: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}",
		"OfA: {Type: AWS::EC2::SubnetRouteTableAssociation, Properties: {SubnetId: !Ref SubnetA, RouteTableId: !Ref Table}}",
		"Out: {Type: AWS::EC2::Route, DependsOn: Attached, "+
			"Properties: {RouteTableId: !Ref Table, DestinationCidrBlock: 0.0.0.0/0, GatewayId: !Ref Gateway}}",
		"Certificate: {Type: AWS::CertificateManager::Certificate, Properties: {DomainName: orders.example.com}}",
		"Front: {"+elb+"LoadBalancer, DependsOn: [Client, Out, OfA], Properties: {Type: network, Subnets: [!Ref SubnetA]}}",
		"Interfaces: {"+elb+"TargetGroup, Properties: {VpcId: !Ref Vpc, TargetType: ip, Protocol: TLS, Port: 443, "+
			"Targets: [{Id: 10.1.1.4}]}}",
		"Listener: {"+elb+"Listener, Properties: {LoadBalancerArn: !Ref Front, Protocol: TLS, Port: 443, "+
			"Certificates: [{CertificateArn: !Ref Certificate}], DefaultActions: [{Type: forward, TargetGroupArn: !Ref Interfaces}]}}"))
	withRecord := slices.Concat(open, withResources(
		"Zone: {Type: AWS::Route53::HostedZone, Properties: {Name: example.com}}",
		"Record: {Type: AWS::Route53::RecordSet, Properties: {HostedZoneId: !Ref Zone, Name: orders.example.com, Type: CNAME, TTL: 60, "+
			"ResourceRecords: [!GetAtt Front.DNSName]}}"))
	c := startCluster(t, 1)
	for name, e := range map[string]edit{"orders.example.com": withRecord, "without a certificate check": open} {
		t.Run(name, func(t *testing.T) {
			all := c.check(t, e).Stages[0].Access
			if !slices.ContainsFunc(all, func(a projectcheck.Access) bool {
				return a.Caller == "internet" && a.Verdict == "allowed" && strings.Contains(strings.Join(a.Names, ", "), name)
			}) {
				t.Errorf("got the access %+v, want the internet to be allowed by the name %q", all, name)
			}
		})
	}
}

func TestClosedDefaultGroup(t *testing.T) {
	c := startCluster(t, 1)
	c.deploy(t, withoutClient)
	groups, err := c.ec2.DescribeSecurityGroups(t.Context(), &ec2v1.DescribeSecurityGroupsRequest{})
	must(t, err)
	for _, g := range groups.GetSecurityGroups() {
		_, err := c.ec2.RevokeSecurityGroupEgress(t.Context(), &ec2v1.RevokeSecurityGroupEgressRequest{
			GroupId:       g.GroupId,
			IpPermissions: g.GetIpPermissionsEgress(),
		})
		must(t, err)
	}
	c.settle(t)
	report := collect(t, c.admin)
	isAllowed := func(a projectcheck.Access) bool {
		return a.Caller == "vpc Vpc with security group of its own" && a.Verdict == "allowed"
	}
	if !passes(report) || !slices.ContainsFunc(report.Stages[0].Access, isAllowed) {
		t.Errorf("got %+v, want a pass for a client with a group of its own", report)
	}
}
