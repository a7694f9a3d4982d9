package console_test

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	apitypes "github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/deploy/local"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// accessLab is a VPC with two subnets. The first subnet contains an endpoint whose group admits the whole VPC.
type accessLab struct {
	*lab
	apis                 *apigateway.Client
	ec2                  *ec2.Client
	vpc, group, endpoint string
	subnets              []string
}

func startAccessLab(t *testing.T) *accessLab {
	l, _ := run(t, local.Config{DefaultProfile: "instant", Nodes: 1, Edges: 1})
	cfg := clientAt("http://"+l.Addresses().API, "123456789012", "x")
	a := &accessLab{lab: l, apis: apigateway.NewFromConfig(cfg), ec2: ec2.NewFromConfig(cfg)}
	a.vpc = *must(a.ec2.CreateVpc(t.Context(), &ec2.CreateVpcInput{CidrBlock: new("10.1.0.0/16")}))(t).Vpc.VpcId
	must(a.ec2.ModifyVpcAttribute(t.Context(), &ec2.ModifyVpcAttributeInput{
		VpcId:              &a.vpc,
		EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: new(true)},
	}))(t)
	for _, block := range []string{"10.1.1.0/24", "10.1.2.0/24"} {
		subnet := &ec2.CreateSubnetInput{VpcId: &a.vpc, CidrBlock: &block, AvailabilityZone: new("us-west-2a")}
		a.subnets = append(a.subnets, *must(a.ec2.CreateSubnet(t.Context(), subnet))(t).Subnet.SubnetId)
	}
	a.group = a.newGroup("open", ec2types.IpPermission{IpRanges: []ec2types.IpRange{{CidrIp: new("10.1.0.0/16")}}})
	a.endpoint = *must(a.ec2.CreateVpcEndpoint(t.Context(), &ec2.CreateVpcEndpointInput{
		VpcId:            &a.vpc,
		VpcEndpointType:  ec2types.VpcEndpointTypeInterface,
		ServiceName:      new("com.amazonaws.us-west-2.execute-api"),
		SubnetIds:        a.subnets[:1],
		SecurityGroupIds: []string{a.group},
	}))(t).VpcEndpoint.VpcEndpointId
	return a
}

// newGroup creates a security group that admits HTTPS from some sources.
func (a *accessLab) newGroup(name string, sources ...ec2types.IpPermission) string {
	group := &ec2.CreateSecurityGroupInput{VpcId: &a.vpc, GroupName: &name, Description: &name}
	id := must(a.ec2.CreateSecurityGroup(a.Context(), group))(a.T).GroupId
	for _, source := range sources {
		source.IpProtocol = new("tcp")
		source.FromPort = aws.Int32(443)
		source.ToPort = aws.Int32(443)
		rule := &ec2.AuthorizeSecurityGroupIngressInput{GroupId: id, IpPermissions: []ec2types.IpPermission{source}}
		must(a.ec2.AuthorizeSecurityGroupIngress(a.Context(), rule))(a.T)
	}
	return *id
}

func (a *accessLab) modifyEndpoint(change ec2.ModifyVpcEndpointInput) {
	change.VpcEndpointId = &a.endpoint
	must(a.ec2.ModifyVpcEndpoint(a.Context(), &change))(a.T)
}

// useGroup replaces the endpoint's security group.
func (a *accessLab) useGroup(group string) {
	a.modifyEndpoint(ec2.ModifyVpcEndpointInput{AddSecurityGroupIds: []string{group}, RemoveSecurityGroupIds: []string{a.group}})
	a.group = group
}

func statement(effect, resource, condition string) string {
	const form = `{"Effect":%q,"Principal":"*","Action":"execute-api:Invoke","Resource":"execute-api:/%s","Condition":{%s}}`
	return fmt.Sprintf(form, effect, resource, condition)
}

func policyOf(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

// mockMethod returns the member of an OpenAPI definition's paths for one method.
func mockMethod(verb, path, authorization string) string {
	return fmt.Sprintf(`%q:{%q:{"responses":{"200":{"description":"x"}},"x-amazon-apigateway-auth":{"type":%q},
		"x-amazon-apigateway-integration":{"type":"mock","requestTemplates":{"application/json":"{\"statusCode\":200}"},
		"responses":{"default":{"statusCode":"200"}}}}}`, path, verb, authorization)
}

// deployAPI deploys a private API to the stage prod, and returns the API's ID.
func (a *accessLab) deployAPI(policy string, methods ...string) string {
	const form = `{"openapi":"3.0.1","info":{"title":"payroll","version":"1"},"paths":{%s},"x-amazon-apigateway-policy":%s}`
	id := *must(a.apis.ImportRestApi(a.Context(), &apigateway.ImportRestApiInput{
		Body:       fmt.Appendf(nil, form, strings.Join(methods, ","), policy),
		Parameters: map[string]string{"endpointConfigurationTypes": "PRIVATE"},
	}))(a.T).Id
	a.deploy(id, "prod", nil)
	return id
}

func (a *accessLab) deploy(api, stage string, canary *apitypes.DeploymentCanarySettings) {
	deployment := &apigateway.CreateDeploymentInput{RestApiId: &api, StageName: &stage, CanarySettings: canary}
	must(a.apis.CreateDeployment(a.Context(), deployment))(a.T)
}

func (a *accessLab) patch(api, path, value string) {
	must(a.apis.UpdateRestApi(a.Context(), &apigateway.UpdateRestApiInput{
		RestApiId:       &api,
		PatchOperations: []apitypes.PatchOperation{{Op: apitypes.OpReplace, Path: &path, Value: &value}},
	}))(a.T)
}

// expectCell checks the cell of the lab's VPC in the row of an API.
func (a *accessLab) expectCell(situation, api, want string) {
	a.Helper()
	a.settle()
	source, _ := a.page("map/access?check=1&q="+api, http.StatusOK)
	cell := regexp.MustCompile(`from=` + a.vpc + `[^>]*>([^<]+)</a>\s*(?:<span class="hint">([^<]*))?`).FindStringSubmatch(source)
	if cell == nil {
		a.Fatalf("%s: the table has no cell for %s:\n%s", situation, a.vpc, source)
	}
	if cell[1] != want {
		a.Errorf("%s: the cell says %q (%s), want %q", situation, cell[1], cell[2], want)
	}
}

// linkOfCell returns the page of the map to which the cell of the lab's VPC leads.
func (a *accessLab) linkOfCell(api string) string {
	a.Helper()
	source, _ := a.page("map/access?check=1&q="+api, http.StatusOK)
	link := regexp.MustCompile(`/console/(map\?[^"]*from=` + a.vpc + `[^"]*)`).FindStringSubmatch(source)
	if link == nil {
		a.Fatalf("the table has no link for %s:\n%s", a.vpc, source)
	}
	return html.UnescapeString(link[1])
}

var (
	allowAll = statement("Allow", "*", "")
	denyAll  = statement("Deny", "*", "")
	pets     = mockMethod("get", "/pets", "NONE")
)

// A cell says "Blocked" only if no stage, method, path, header, address or signer gets through, and "Allowed" only if
// no policy refuses a part of the API.
func TestAccessCoversRequests(t *testing.T) {
	a := startAccessLab(t)
	admin := mockMethod("get", "/admin", "NONE")
	signed := mockMethod("post", "/signed", "AWS_IAM")
	greedy := mockMethod("x-amazon-apigateway-any-method", "/{proxy+}", "NONE")
	allowIf := func(condition string) string { return policyOf(statement("Allow", "*", condition)) }
	elsewhere := allowIf(`"StringEquals":{"aws:SourceVpc":"vpc-0123456789abcdef0"}`)
	for _, c := range []struct {
		situation, policy string
		methods           []string
		want              string
	}{
		{"everything allowed", policyOf(allowAll), []string{admin, greedy}, "Allowed"},
		{"everything denied", policyOf(allowAll, denyAll), []string{greedy, signed}, "Blocked"},
		{"another VPC allowed", elsewhere, []string{greedy}, "Blocked"},
		{"a signer's own policy can allow", elsewhere, []string{pets, signed}, "Needs credentials"},
		{"first method denied", policyOf(allowAll, statement("Deny", "*/*/admin*", "")), []string{admin, pets}, "Partly allowed"},
		{"denied without a trailing slash", policyOf(allowAll, statement("Deny", "*/*/admin", "")), []string{admin}, "Partly allowed"},
		{"one verb of ANY allowed", policyOf(statement("Allow", "*/PATCH/*", "")), []string{greedy}, "Partly allowed"},
		{"one greedy path allowed", policyOf(statement("Allow", "prod/GET/public/docs", "")), []string{greedy}, "Partly allowed"},
		{"one greedy path denied", policyOf(allowAll, statement("Deny", "prod/GET/secret", "")), []string{greedy}, "Partly allowed"},
		{"a missing path allowed", policyOf(statement("Allow", "prod/GET/gone", "")), []string{pets}, "Blocked"},
		{"one user agent allowed", allowIf(`"StringEquals":{"aws:UserAgent":"robot"}`), []string{pets}, "Partly allowed"},
		{"second subnet allowed", allowIf(`"IpAddress":{"aws:VpcSourceIp":"10.1.2.0/24"}`), []string{pets}, "Partly allowed"},
		{"an unused address allowed", allowIf(`"IpAddress":{"aws:VpcSourceIp":"10.1.2.77/32"}`), []string{pets}, "May be allowed"},
		{"other addresses allowed", allowIf(`"IpAddress":{"aws:VpcSourceIp":"10.2.0.0/16"}`), []string{pets}, "Blocked"},
		{"an absent key required", allowIf(`"IpAddress":{"aws:SourceIp":"10.1.0.0/16"}`), []string{pets}, "Blocked"},
	} {
		a.expectCell(c.situation, a.deployAPI(c.policy, c.methods...), c.want)
	}

	api := a.deployAPI(policyOf(denyAll), pets)
	a.patch(api, "/policy", policyOf(allowAll))
	a.expectCell("an open policy is only saved", api, "Blocked")
	a.deploy(api, "test", nil)
	a.expectCell("the second stage is open", api, "Partly allowed")

	api = a.deployAPI(policyOf(denyAll), pets)
	a.patch(api, "/policy", policyOf(allowAll))
	a.deploy(api, "prod", &apitypes.DeploymentCanarySettings{PercentTraffic: 1})
	a.expectCell("only the canary is open", api, "Partly allowed")

	api = a.deployAPI(policyOf(allowAll), pets)
	a.patch(api, "/disableExecuteApiEndpoint", "true")
	a.deploy(api, "prod", nil)
	a.expectCell("the default endpoint is disabled", api, "Blocked")
}

// A cell covers every client in the VPC, and every way to an endpoint.
func TestAccessCoversNetwork(t *testing.T) {
	a := startAccessLab(t)
	api := a.deployAPI(policyOf(allowAll), pets)

	a.modifyEndpoint(ec2.ModifyVpcEndpointInput{PrivateDnsEnabled: new(false)})
	a.expectCell("only the endpoint's own name resolves", api, "Allowed")
	a.shows(a.linkOfCell(api), "The request is allowed", "-H 'x-apigw-api-id: "+api+"'")

	onlyFor := func(principal string) *string {
		return new(policyOf(`{"Effect":"Allow","Principal":` + principal + `,"Action":"*","Resource":"*"}`))
	}
	a.modifyEndpoint(ec2.ModifyVpcEndpointInput{PolicyDocument: onlyFor(`{"AWS":"123456789012"}`)})
	a.expectCell("the endpoint requires a signer", api, "Needs credentials")
	a.modifyEndpoint(ec2.ModifyVpcEndpointInput{PolicyDocument: new(strings.Replace(*onlyFor(`"*"`), "Allow", "Deny", 1))})
	a.expectCell("the endpoint denies everything", api, "Blocked")
	a.modifyEndpoint(ec2.ModifyVpcEndpointInput{ResetPolicy: new(true)})

	a.useGroup(a.newGroup("closed"))
	a.expectCell("the endpoint admits nobody", api, "Blocked")
	a.useGroup(a.newGroup("subnet", ec2types.IpPermission{IpRanges: []ec2types.IpRange{{CidrIp: new("10.1.2.0/24")}}}))
	a.expectCell("the endpoint admits the second subnet", api, "Partly allowed")
	clients := a.newGroup("clients")
	a.useGroup(a.newGroup("members", ec2types.IpPermission{UserIdGroupPairs: []ec2types.UserIdGroupPair{{GroupId: &clients}}}))
	a.expectCell("the endpoint admits one security group", api, "Partly allowed")
}

// CDK closes the default security group. The map must then follow the same client as the table.
func TestAccessWithClosedDefaultGroup(t *testing.T) {
	a := startAccessLab(t)
	conn := must(grpc.NewClient(a.Addresses().API, grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	defer conn.Close()
	strict := &adminv1.UpdateSettingsRequest{Settings: &adminv1.Settings{Strict: new(true)}}
	must(adminv1.NewAdminClient(conn).UpdateSettings(t.Context(), strict))(t)
	api := a.deployAPI(policyOf(allowAll), pets)
	inVPC := &ec2.DescribeSecurityGroupsInput{Filters: []ec2types.Filter{{Name: new("vpc-id"), Values: []string{a.vpc}}}}
	for _, g := range must(a.ec2.DescribeSecurityGroups(t.Context(), inVPC))(t).SecurityGroups {
		rules := &ec2.RevokeSecurityGroupEgressInput{GroupId: g.GroupId, IpPermissions: g.IpPermissionsEgress}
		must(a.ec2.RevokeSecurityGroupEgress(t.Context(), rules))(t)
	}
	a.expectCell("no group allows egress", api, "Partly allowed")
	a.shows(a.linkOfCell(api), "The request is allowed", "with a security group of its own", "--new-group")
}

// The internet is not blocked from a private API if a load balancer forwards to an endpoint.
func TestAccessCoversLoadBalancers(t *testing.T) {
	a := startAccessLab(t)
	api := a.deployAPI(policyOf(allowAll), pets)
	internetCell := func() string {
		a.settle()
		source, _ := a.page("map/access?check=1&q="+api, http.StatusOK)
		return regexp.MustCompile(`from=internet[^>]*>([^<]+)`).FindStringSubmatch(source)[1]
	}
	if got := internetCell(); got != "Blocked" {
		t.Errorf("without a load balancer, the internet's cell says %q, want Blocked", got)
	}
	ctx := t.Context()
	gateway := must(a.ec2.CreateInternetGateway(ctx, &ec2.CreateInternetGatewayInput{}))(t).InternetGateway.InternetGatewayId
	must(a.ec2.AttachInternetGateway(ctx, &ec2.AttachInternetGatewayInput{InternetGatewayId: gateway, VpcId: &a.vpc}))(t)
	inVPC := []ec2types.Filter{{Name: new("vpc-id"), Values: []string{a.vpc}}}
	table := must(a.ec2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{Filters: inVPC}))(t).RouteTables[0].RouteTableId
	must(a.ec2.CreateRoute(ctx, &ec2.CreateRouteInput{RouteTableId: table, DestinationCidrBlock: new("0.0.0.0/0"), GatewayId: gateway}))(t)
	target := must(a.ec2.DescribeNetworkInterfaces(ctx, &ec2.DescribeNetworkInterfacesInput{Filters: inVPC}))(t).NetworkInterfaces[0]

	conn := must(grpc.NewClient("passthrough:///"+a.Addresses().API, grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	defer conn.Close()
	balancers := elbv2v1.NewLoadBalancingClient(conn)
	balancer := must(balancers.CreateLoadBalancer(ctx, &elbv2v1.CreateLoadBalancerRequest{
		Name:    new("front"),
		Type:    new("network"),
		Subnets: a.subnets[:1],
	}))(t).GetLoadBalancers()[0].LoadBalancerArn
	group := must(balancers.CreateTargetGroup(ctx, &elbv2v1.CreateTargetGroupRequest{
		Name:       new("endpoint"),
		Protocol:   new("TCP"),
		Port:       aws.Int32(443),
		VpcId:      &a.vpc,
		TargetType: new("ip"),
	}))(t).GetTargetGroups()[0].TargetGroupArn
	targets := []*elbv2v1.TargetDescription{{Id: target.PrivateIpAddress}}
	must(balancers.RegisterTargets(ctx, &elbv2v1.RegisterTargetsRequest{TargetGroupArn: group, Targets: targets}))(t)
	must(balancers.CreateListener(ctx, &elbv2v1.CreateListenerRequest{
		LoadBalancerArn: balancer,
		Protocol:        new("TCP"),
		Port:            aws.Int32(443),
		DefaultActions:  []*elbv2v1.Action{{Type: new("forward"), TargetGroupArn: group}},
	}))(t)
	// The endpoint's certificate does not cover the load balancer's name, but a client need not check it.
	if got := internetCell(); got != "Allowed" {
		t.Errorf("with a public load balancer, the internet's cell says %q, want Allowed", got)
	}
}
