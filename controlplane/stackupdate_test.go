package controlplane

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/posternhq/postern/test/poll"

	cloudformationv1 "github.com/posternhq/postern/proto/postern/cloudformation/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// stacks deploys templates on a node.
type stacks struct {
	*testing.T
	node *Server
	cloudformationv1.CloudFormationClient
}

func stacksOn(t *testing.T, node *Server) stacks {
	return stacks{t, node, cloudformationv1.NewCloudFormationClient(node.Conn())}
}

func parameters(pairs ...string) (all []*cloudformationv1.Parameter) {
	for pair := range slices.Chunk(pairs, 2) {
		all = append(all, &cloudformationv1.Parameter{ParameterKey: &pair[0], ParameterValue: &pair[1]})
	}
	return all
}

// deploy creates or updates a stack, which must end with a status.
func (s stacks) deploy(name, template, want string, pairs ...string) {
	s.Helper()
	ctx, capabilities := within(s.T, time.Minute), []string{"CAPABILITY_NAMED_IAM"}
	var err error
	if strings.HasPrefix(want, "UPDATE") {
		_, err = s.UpdateStack(ctx, &cloudformationv1.UpdateStackRequest{StackName: &name, TemplateBody: &template, Capabilities: capabilities, Parameters: parameters(pairs...)})
	} else {
		_, err = s.CreateStack(ctx, &cloudformationv1.CreateStackRequest{StackName: &name, TemplateBody: &template, Capabilities: capabilities, Parameters: parameters(pairs...)})
	}
	if err != nil {
		s.Fatalf("%v\n%s", err, template)
	}
	s.ends(name, want)
}

// ends waits until the operation of a stack has ended, with a status.
func (s stacks) ends(name, want string) {
	s.Helper()
	if got := stackStatus(s.T, s.node.Conn(), name); got != want {
		s.Fatalf("%s is %s, want %s: %s", name, got, want, s.reasons(name))
	}
}

// reasons returns those of a stack's events, the newest first.
func (s stacks) reasons(name string) (all string) {
	answer, _ := s.DescribeStackEvents(within(s.T, time.Minute), &cloudformationv1.DescribeStackEventsRequest{StackName: &name})
	for _, e := range answer.GetStackEvents() {
		if status := e.GetResourceStatus(); strings.Contains(status, "FAILED") || strings.HasSuffix(status, "ROLLBACK_IN_PROGRESS") {
			all += fmt.Sprintf("\n%s %s %s", e.GetLogicalResourceId(), status, e.GetResourceStatusReason())
		}
	}
	return all
}

func (s stacks) describe(name string) *cloudformationv1.Stack {
	s.Helper()
	answer, err := s.DescribeStacks(within(s.T, time.Minute), &cloudformationv1.DescribeStacksRequest{StackName: &name})
	if err != nil {
		s.Fatal(err)
	}
	return answer.GetStacks()[0]
}

// delete deletes a stack, which must then have a status.
func (s stacks) delete(name, want string) {
	s.Helper()
	id := s.describe(name).GetStackId()
	if _, err := s.DeleteStack(within(s.T, time.Minute), &cloudformationv1.DeleteStackRequest{StackName: &id}); err != nil {
		s.Fatal(err)
	}
	s.ends(id, want)
}

var (
	// bookkeeping are the records that tell what has happened, and not what there is.
	bookkeeping = regexp.MustCompile(`^TYPE_(STACK.*|CHANGE_SET|TOKEN|AUDIT_EVENT|DNS_CHANGE|PARAMETER_VERSION|SIGNING_DAY|SETTINGS|IAM_ACCOUNT|ACCOUNT|API_KEY_VALUE|DEPLOYMENT)$`)
	// incidental are the fields that tell when something was made, how often it has changed, or what was drawn for it.
	incidental = regexp.MustCompile(`(?i)\.(\w*(index|date|time|timestamp|modified|revisionId|versionId)|\w*[a-z](?-i:At)|serial|version|sealed\w*|nameServers|delegationSet|callerReference|roleId|macAddress|defaultVersion|box|functionUrl|dnsSuffix|lastVersion|versions\.number|privateIpAddress\w*|privateDnsName|dnsEntr\w+|model\.id)\b`)
	drawn      = regexp.MustCompile(`\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|-[0-9a-f]{17}\b|\b(AROA|ANPA|AIPA)\w+`)
)

// made returns all that the services keep, a line for each value, with logical ids for physical ones.
func (s stacks) made() (lines []string) {
	s.Helper()
	v, err := s.node.node.ReadView(within(s.T, time.Minute))
	if err != nil {
		s.Fatal(err)
	}
	var names [][2]string
	for r := range v.All(statev1.Type_TYPE_STACK_RESOURCE) {
		var attributes struct{ RootResourceID string }
		one := r.GetStackResource()
		_ = json.Unmarshal([]byte(one.GetState().GetAttributes()), &attributes)
		names = append(names, [2]string{one.GetState().GetPhysicalId(), "<" + one.GetLogicalId() + ">"}, [2]string{attributes.RootResourceID, "<Root>"})
	}
	slices.SortFunc(names, func(a, b [2]string) int { return cmp.Compare(len(b[0]), len(a[0])) })
	var flatten func(path string, v any)
	flatten = func(path string, v any) {
		switch v := v.(type) {
		case map[string]any:
			for key, member := range v {
				flatten(path+"."+key, member)
			}
		case []any:
			for _, item := range v {
				flatten(path, item)
			}
		default:
			if v == "" || v == false || incidental.MatchString(path) {
				return
			}
			line := fmt.Sprint(path, " = ", v)
			for _, name := range names {
				if name[0] != "" {
					line = strings.ReplaceAll(line, name[0], name[1])
				}
			}
			lines = append(lines, drawn.ReplaceAllString(line, "…"))
		}
	}
	for r := range v.Records() {
		if !bookkeeping.MatchString(r.GetKey().GetType().String()) {
			var record any
			if err := json.Unmarshal([]byte(protojson.Format(r)), &record); err != nil {
				s.Fatal(err)
			}
			flatten("", record)
		}
	}
	slices.Sort(lines)
	return lines
}

// has checks that the services keep the same as at another time.
func (s stacks) has(when string, want []string) {
	s.Helper()
	more := map[string]int{}
	for _, line := range s.made() {
		more[line]++
	}
	for _, line := range want {
		more[line]--
	}
	if maps.DeleteFunc(more, func(_ string, n int) bool { return n == 0 }); len(more) > 0 {
		s.Errorf("%s, there are too many (1) and too few (-1) of: %v", when, more)
	}
}

const (
	anAPI = `
  Api: {Type: AWS::ApiGateway::RestApi, Properties: {Name: shop}}
  Root: {Type: AWS::ApiGateway::Method, Properties: {RestApiId: !Ref Api, ResourceId: !GetAtt Api.RootResourceId, HttpMethod: PUT, Integration: {Type: MOCK}}}`
	aDeployment = anAPI + `
  Deployment: {Type: AWS::ApiGateway::Deployment, DependsOn: Root, Properties: {RestApiId: !Ref Api}}`
	twoStages = aDeployment + `
  Test: {Type: AWS::ApiGateway::Stage, Properties: {RestApiId: !Ref Api, DeploymentId: !Ref Deployment, StageName: test}}
  Live: {Type: AWS::ApiGateway::Stage, Properties: {RestApiId: !Ref Api, DeploymentId: !Ref Deployment, StageName: live}}`
	trust = `AssumeRolePolicyDocument: {Statement: {Effect: Allow, Principal: {Service: lambda.amazonaws.com}, Action: sts:AssumeRole}}`
	aRole = `
  Role: {Type: AWS::IAM::Role, Properties: {RoleName: worker, ` + trust + `}}`
	code      = `Runtime: nodejs20.x, Handler: index.handler, Role: !GetAtt Role.Arn, Code: {ZipFile: "exports.handler = async () => 1"}`
	aFunction = aRole + `
  Function: {Type: AWS::Lambda::Function, Properties: {FunctionName: orders, ` + code + `}}`
	aVPC = `
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.9.0.0/16}}`
	anEndpoint = aVPC + `
  Endpoint: {Type: AWS::EC2::VPCEndpoint, Properties: {VpcId: !Ref Vpc, VpcEndpointType: Interface, ServiceName: com.amazonaws.us-west-2.execute-api}}`
	reading = `{Statement: {Effect: Allow, Action: "s3:Get*", Resource: "*"}}`
	writing = `{Statement: {Effect: Allow, Action: "s3:Put*", Resource: "*"}}`
	managed = `arn:aws:iam::aws:policy/`
)

// fails is a resource that can't be made, after the one with the name It.
const fails = "\n  Wrong: {Type: AWS::ApiGateway::Resource, DependsOn: It, Properties: {RestApiId: none, ParentId: none, PathPart: x}}\n"

// updates has for resource types the properties that they must have, sets of others, and a set that is
// refused when a part of it has been done.
var updates = []struct {
	kind, beside, needs string
	may                 []string
	refused             string
}{
	{"ApiGateway::RestApi", "", "Name: it", []string{"",
		`Description: one, ApiKeySourceType: AUTHORIZER, BinaryMediaTypes: [image/png], MinimumCompressionSize: 5, DisableExecuteApiEndpoint: true, Tags: [{Key: a, Value: b}],
		 EndpointConfiguration: {Types: [REGIONAL]}, Policy: {Statement: {Effect: Allow, Principal: "*", Action: "execute-api:Invoke", Resource: "*"}}`,
		`Description: two, BinaryMediaTypes: [image/gif, "*/*"], MinimumCompressionSize: 0, EndpointConfiguration: {Types: [REGIONAL], IpAddressType: dualstack}, Tags: [{Key: c, Value: d}]`,
	}, ""},
	{"ApiGateway::Method", anAPI, "RestApiId: !Ref Api, ResourceId: !GetAtt Api.RootResourceId, HttpMethod: GET", []string{"",
		`ApiKeyRequired: true, OperationName: list, Integration: {Type: MOCK, IntegrationResponses: [{StatusCode: "200"}]}, MethodResponses: [{StatusCode: "200"}]`,
	}, `OperationName: lost, Integration: {Type: AWS_PROXY, IntegrationHttpMethod: POST, Uri: nonsense}`},
	{"ApiGateway::Model", anAPI, "RestApiId: !Ref Api, Name: Order, ContentType: application/json", []string{"", `Description: one, Schema: {type: object}`}, ""},
	{"ApiGateway::RequestValidator", anAPI, "RestApiId: !Ref Api, Name: strict", []string{"", `ValidateRequestBody: true, ValidateRequestParameters: true`}, ""},
	{"ApiGateway::GatewayResponse", anAPI, "RestApiId: !Ref Api, ResponseType: DEFAULT_4XX", []string{"",
		`StatusCode: "418", ResponseParameters: {gatewayresponse.header.X: "'a'"}, ResponseTemplates: {application/json: "{}"}`,
	}, ""},
	{"ApiGateway::Authorizer", anAPI, `RestApiId: !Ref Api, Name: guard, Type: TOKEN, IdentitySource: method.request.header.Authorization,
		AuthorizerUri: "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:guard/invocations"`, []string{"",
		`AuthorizerResultTtlInSeconds: 5, IdentityValidationExpression: "^x", AuthType: other, AuthorizerCredentials: "arn:aws:iam::123456789012:role/caller"`,
	}, ""},
	{"ApiGateway::Stage", aDeployment, "RestApiId: !Ref Api, DeploymentId: !Ref Deployment, StageName: it", []string{"",
		`Description: one, Variables: {Color: red, size: big}, TracingEnabled: true, Tags: [{Key: a, Value: b}], CanarySetting: {PercentTraffic: 10, StageVariableOverrides: {Color: green}},
		 MethodSettings: [{ResourcePath: "/*", HttpMethod: "*", MetricsEnabled: true, ThrottlingBurstLimit: 5}, {ResourcePath: /~1pets, HttpMethod: GET, CachingEnabled: true}]`,
		`Variables: {Color: blue}, CacheClusterEnabled: true, CacheClusterSize: "0.5", CanarySetting: {PercentTraffic: 20},
		 MethodSettings: [{ResourcePath: "/*", HttpMethod: "*", ThrottlingBurstLimit: 6}, {ResourcePath: /pets, HttpMethod: GET, MetricsEnabled: true}, {ResourcePath: /, HttpMethod: PUT, MetricsEnabled: true}]`,
	}, ""},
	{"ApiGateway::Deployment", anAPI + `
  Ready: {Type: AWS::SSM::Parameter, DependsOn: Root, Properties: {Name: ready, Type: String, Value: ok}}`, "RestApiId: !Ref Api, Description: !GetAtt Ready.Value", []string{
		"", `StageName: dev, StageDescription: {Variables: {a: "1"}, MetricsEnabled: true, ThrottlingRateLimit: 5}`,
		`StageName: dev, StageDescription: {Variables: {a: "2"}, Description: one}`, `StageName: prod, StageDescription: {Variables: {a: "2"}}`,
	}, `StageName: test, StageDescription: {LoggingLevel: LOUD}`},
	{"EC2::SubnetRouteTableAssociation", aVPC + `
  Subnet: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.9.0.0/24, AvailabilityZone: us-west-2a}}
  One: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}
  Two: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}`, "SubnetId: !Ref Subnet", []string{`RouteTableId: !Ref One`, `RouteTableId: !Ref Two`}, `RouteTableId: rtb-0123456789abcdef0`},
	{"Logs::LogGroup", "", "RetentionInDays: 7", []string{"", "LogGroupName: own"}, ""},
	{"ApiGateway::ApiKey", "", "Name: it, Value: abcdefghijklmnopqrstuvwxyz", []string{"", `Description: one, Enabled: true, CustomerId: seven, Tags: [{Key: a, Value: b}]`}, ""},
	{"ApiGateway::UsagePlan", twoStages, "UsagePlanName: it", []string{"",
		`Description: one, Quota: {Limit: 5, Period: DAY}, Throttle: {BurstLimit: 2, RateLimit: 1}, ApiStages: [{ApiId: !Ref Api, Stage: !Ref Test, Throttle: {//PUT: {BurstLimit: 1, RateLimit: 1}}}]`,
		`Quota: {Limit: 6, Period: WEEK, Offset: 1}, Throttle: {BurstLimit: 4, RateLimit: 4}, ApiStages: [{ApiId: !Ref Api, Stage: !Ref Test, Throttle: {//PUT: {BurstLimit: 3, RateLimit: 2}}}, {ApiId: !Ref Api, Stage: !Ref Live}]`,
	}, ""},
	{"IAM::Role", "", "RoleName: it, " + trust, []string{"",
		`Description: one, MaxSessionDuration: 7200, ManagedPolicyArns: [` + managed + `ReadOnlyAccess], Policies: [{PolicyName: a, PolicyDocument: ` + reading + `}], Tags: [{Key: a, Value: b}]`,
		`PermissionsBoundary: ` + managed + `ReadOnlyAccess, Policies: [{PolicyName: a, PolicyDocument: ` + writing + `}, {PolicyName: b, PolicyDocument: ` + reading + `}]`,
	}, `Description: lost, ManagedPolicyArns: [` + managed + `AdministratorAccess, ` + managed + `NoSuchPolicy]`},
	{"IAM::Policy", aRole, "Roles: [!Ref Role], PolicyName: it", []string{`PolicyDocument: ` + reading, `PolicyDocument: ` + writing}, ""},
	{"IAM::ManagedPolicy", aRole, "ManagedPolicyName: it", []string{`PolicyDocument: ` + reading, `Roles: [!Ref Role], PolicyDocument: ` + writing}, `Roles: [nobody], PolicyDocument: {Statement: {Effect: Deny, Action: "*", Resource: "*"}}`},
	{"Lambda::Function", aRole, "FunctionName: it, " + code, []string{"",
		`Description: one, Timeout: 9, MemorySize: 256, Environment: {Variables: {A: b}}, TracingConfig: {Mode: Active}, EphemeralStorage: {Size: 1024}, ReservedConcurrentExecutions: 3,
		 Architectures: [arm64], LoggingConfig: {LogGroup: own}, Tags: [{Key: a, Value: b}]`,
	}, `Architectures: [arm64], Timeout: 5000`},
	{"Lambda::Alias", aFunction, "FunctionName: !Ref Function, Name: it, FunctionVersion: $LATEST", []string{"", `Description: one`}, ""},
	{"Lambda::Url", aFunction, "TargetFunctionArn: !GetAtt Function.Arn, AuthType: NONE", []string{"", `Cors: {AllowOrigins: ["*"]}`}, ""},
	{"Logs::LogGroup", "", "LogGroupName: it", []string{"", `RetentionInDays: 7, Tags: [{Key: a, Value: b}]`}, ""},
	{"SSM::Parameter", "", "Name: it, Type: String, Value: abc", []string{"", `Description: one, AllowedPattern: "[a-z]+", Tags: {a: b}`}, ""},
	{"EC2::VPC", "", "CidrBlock: 10.8.0.0/16", []string{"", `EnableDnsHostnames: true, Tags: [{Key: a, Value: b}]`, `EnableDnsSupport: false`}, ""},
	{"EC2::Subnet", aVPC, "VpcId: !Ref Vpc, CidrBlock: 10.9.0.0/24, AvailabilityZone: us-west-2a", []string{"", `MapPublicIpOnLaunch: true, Tags: [{Key: a, Value: b}]`}, ""},
	{"EC2::SecurityGroup", aVPC, "VpcId: !Ref Vpc, GroupName: it, GroupDescription: ours", []string{"",
		`SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.9.0.0/16}, {IpProtocol: udp, FromPort: 53, ToPort: 53, CidrIp: 10.9.0.0/16}]`,
		`SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.9.0.0/16, Description: web}]`,
	}, `SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 22, ToPort: 22, CidrIp: 0.0.0.0/0}, {IpProtocol: tcp, FromPort: 1, ToPort: 1, CidrIp: nonsense}]`},
	{"EC2::SecurityGroupIngress", aVPC, "GroupId: !GetAtt Vpc.DefaultSecurityGroup, IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 10.9.0.0/16", []string{"", `Description: one`}, ""},
	{"ApiGateway::RestApi", anEndpoint, "Name: it", []string{
		`Description: one, Body: {openapi: 3.0.1, info: {title: t, version: "1"}, paths: {}}, BinaryMediaTypes: [image/png], EndpointConfiguration: {Types: [PRIVATE], VpcEndpointIds: [!Ref Endpoint]}`,
		`Body: {openapi: 3.0.1, info: {title: t, version: "2"}, paths: {}}, EndpointConfiguration: {Types: [REGIONAL], IpAddressType: ipv4}, MinimumCompressionSize: 9`,
	}, `Body: {openapi: 3.0.1, info: {title: t, version: "3"}, paths: {}}, MinimumCompressionSize: -7`},
	{"IAM::InstanceProfile", aRole, "InstanceProfileName: it", []string{`Roles: []`, `Roles: [!Ref Role]`}, `Roles: [nobody]`},
	{"EC2::VPCEndpoint", aVPC + `
  Subnet: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.9.0.0/24, AvailabilityZone: us-west-2a}}`,
		"VpcId: !Ref Vpc, VpcEndpointType: Interface, ServiceName: com.amazonaws.us-west-2.execute-api, SubnetIds: [!Ref Subnet]", []string{"",
			`PolicyDocument: {Statement: {Effect: Allow, Principal: "*", Action: "execute-api:Invoke", Resource: "*"}}, Tags: [{Key: a, Value: b}]`,
		}, ""},
	{"EC2::Subnet", aVPC, "VpcId: !Ref Vpc, AvailabilityZone: us-west-2a", []string{`CidrBlock: 10.9.1.0/24`, `CidrBlock: 10.9.2.0/24`}, ""},
	{"Route53::HostedZone", "", "Name: example.com", []string{"", `HostedZoneConfig: {Comment: one}, HostedZoneTags: [{Key: a, Value: b}]`}, ""},
	{"Route53::RecordSet", `
  Zone: {Type: AWS::Route53::HostedZone, Properties: {Name: example.com}}`, "HostedZoneId: !Ref Zone, Name: www.example.com", []string{
		`Type: A, TTL: 60, ResourceRecords: [10.0.0.1]`, `Type: TXT, TTL: 30, ResourceRecords: ['"text"']`,
	}, `Type: AAAA, TTL: 60, ResourceRecords: [nonsense]`},
}

// An update makes of a resource what a creation would, from whatever it was. One that fails leaves
// everything as it was, and a deletion leaves nothing.
func TestStackUpdates(t *testing.T) {
	node := startTrio(t, nil).nodes[0]
	first := stacksOn(t, node) // which makes what an account has from its first use
	first.deploy("first", "Resources:"+aVPC+aFunction+anAPI, "CREATE_COMPLETE")
	first.delete("first", "DELETE_COMPLETE")
	for i, u := range updates {
		t.Run(u.kind, func(t *testing.T) {
			s, name := stacksOn(t, node), fmt.Sprint("stack", i)
			template := func(more string) string {
				properties := strings.Join(strings.Fields(strings.TrimSuffix(u.needs+", "+more, ", ")), " ")
				return fmt.Sprintf("Resources:%s\n  It: {Type: AWS::%s, Properties: {%s}}\n", u.beside, u.kind, properties)
			}
			sets := u.may
			nothing, created := s.made(), map[string][]string{}
			t.Cleanup(func() { // so that one failure is not that of all later types
				_, _ = s.DeleteStack(within(first.T, time.Minute), &cloudformationv1.DeleteStackRequest{StackName: &name})
				poll.Until(first.T, "the stack is gone", func() bool {
					_, err := s.DescribeStacks(within(first.T, time.Minute), &cloudformationv1.DescribeStacksRequest{StackName: &name})
					return err != nil
				})
			})
			for n, set := range sets {
				if n > 0 {
					s.delete(name, "DELETE_COMPLETE")
				}
				s.deploy(name, template(set), "CREATE_COMPLETE")
				created[set] = s.made()
			}
			was := sets[len(sets)-1]
			back := slices.Clone(sets[:len(sets)-1])
			slices.Reverse(back)
			for _, set := range slices.Concat(sets, back) {
				if u.refused != "" {
					s.deploy(name, template(u.refused), "UPDATE_ROLLBACK_COMPLETE")
					s.has("refused after {"+was+"}", created[was])
				}
				s.deploy(name, template(set)+fails, "UPDATE_ROLLBACK_COMPLETE")
				s.has("rolled back from {"+set+"} to {"+was+"}", created[was])
				s.deploy(name, template(set), "UPDATE_COMPLETE")
				s.has("updated from {"+was+"} to {"+set+"}", created[set])
				was = set
			}
			s.delete(name, "DELETE_COMPLETE")
			s.has("deleted", nothing)
		})
	}
}

// An export stays while another stack imports it, under whatever name, and no longer.
func TestStackExports(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	const template = `
Parameters: {From: {Type: String, Default: ""}, Value: {Type: String, Default: one}}
Conditions: {First: !Equals [!Ref From, ""]}
Resources:
  It: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: !If [First, none, {Fn::ImportValue: !Sub "${From}-out"}]}}
Outputs:
  Out: {Value: !Ref Value, Export: {Name: !Sub "${AWS::StackName}-out"}}
  Own: {Value: !Ref Value, Export: {Name: !If [First, first, second]}}
`
	s.deploy("base", template, "CREATE_COMPLETE")
	s.deploy("user", template, "CREATE_COMPLETE", "From", "base")
	_, err := s.UpdateStack(t.Context(), &cloudformationv1.UpdateStackRequest{StackName: new("user"), TemplateBody: new(template), Parameters: parameters("From", "base")})
	if err == nil || !strings.Contains(err.Error(), "No updates are to be performed.") {
		t.Errorf("the same template with the same import: %v", err)
	}
	s.deploy("base", template, "UPDATE_ROLLBACK_COMPLETE", "Value", "two")
	if base := s.describe("base"); base.GetParameters()[1].GetParameterValue() != "one" || !strings.Contains(s.reasons("base"), "Export base-out cannot be updated as it is in use by user") {
		t.Errorf("%v%s", base.GetParameters(), s.reasons("base"))
	}
	s.delete("base", "UPDATE_ROLLBACK_COMPLETE")
	s.delete("user", "DELETE_COMPLETE")
	s.deploy("base", template, "UPDATE_COMPLETE", "Value", "two")
	s.delete("base", "DELETE_COMPLETE")
}

// What a failed update has made in a new VPC is gone before that is deleted. The deletion policies are
// those of the template that holds.
func TestStackReplacementRollsBack(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	const template = `
Resources:
  Kept: {Type: AWS::SSM::Parameter, DeletionPolicy: %s, Properties: {Name: kept, Type: String, Value: x}}
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.%d.0.0/16}}
`
	const more = `  Subnet: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.2.0.0/24}}
  Wrong: {Type: AWS::EC2::Subnet, DependsOn: Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.3.0.0/24}}
`
	s.deploy("net", fmt.Sprintf(template, "Delete", 1), "CREATE_COMPLETE")
	s.deploy("net", fmt.Sprintf(template, "Retain", 1), "UPDATE_COMPLETE")
	before := s.made()
	s.deploy("net", fmt.Sprintf(template, "Delete", 2)+more, "UPDATE_ROLLBACK_COMPLETE")
	s.has("rolled back", before)
	s.delete("net", "DELETE_COMPLETE")
	if !slices.Contains(s.made(), ".key.id = kept") {
		t.Errorf("the parameter was not retained: %v", s.made())
	}
}

// Nobody has to wait for a signal that never comes.
func TestStackIsDeletedWhileItIsCreated(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	template := "Resources:" + anAPI + `
  Handle: {Type: AWS::CloudFormation::WaitConditionHandle, DependsOn: Root}
  Wait: {Type: AWS::CloudFormation::WaitCondition, Properties: {Handle: !Ref Handle, Timeout: 3600}}`
	if _, err := s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("slow"), TemplateBody: &template}); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "it waits", func() bool {
		_, err := s.DescribeStackResource(t.Context(), &cloudformationv1.DescribeStackResourceRequest{StackName: new("slow"), LogicalResourceId: new("Handle")})
		return err == nil
	})
	all, err := s.ListStacks(t.Context(), &cloudformationv1.ListStacksRequest{})
	if err == nil {
		_, err = s.DeleteStack(t.Context(), &cloudformationv1.DeleteStackRequest{StackName: new("slow")})
	}
	if err != nil {
		t.Fatal(err)
	}
	if s.ends(all.GetStackSummaries()[0].GetStackId(), "DELETE_COMPLETE"); apisOf(t, s.node.Conn()) != 0 {
		t.Error("its API is left")
	}
}

func TestStackParameters(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	const template = `
Parameters:
  Secret: {Type: String, NoEcho: true, Default: sesame7, AllowedPattern: "(?=.*[0-9]).+"}
  Zones: {Type: CommaDelimitedList, Default: "a, b", AllowedValues: [a, b, c, d]}
Rules:
  Near: {Assertions: [{Assert: {Fn::EachMemberIn: [!Ref Zones, [a, b, c]]}, AssertDescription: too far}, {Assert: {Fn::Contains: [!Ref Zones, a]}, AssertDescription: not at home}]}
Resources:
  It: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: !Sub "open ${Secret}"}}
`
	for want, pair := range map[string][]string{
		"must match pattern": {"Secret", "sesame"}, "must be one of AllowedValues": {"Zones", "a,e"}, "too far": {"Zones", "a,d"}, "not at home": {"Zones", "b,c"},
	} {
		_, err := s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("door"), TemplateBody: new(template), Parameters: parameters(pair...)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %s", pair, err, want)
		}
	}
	s.deploy("door", template, "CREATE_COMPLETE")
	events, err := s.DescribeStackEvents(t.Context(), &cloudformationv1.DescribeStackEventsRequest{StackName: new("door")})
	if text := events.String(); err != nil || strings.Contains(text, "sesame") || !strings.Contains(text, "open ****") {
		t.Errorf("%v: %s", err, text)
	}
}

// The Serverless Framework gives each deployment a new logical id.
func TestStageGoesBackToItsDeployment(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	const deployment = "Resources:" + anAPI + "\n  %s: {Type: AWS::ApiGateway::Deployment, DependsOn: Root, Properties: {RestApiId: !Ref Api, StageName: dev}}"
	s.deploy("shop", fmt.Sprintf(deployment, "First"), "CREATE_COMPLETE")
	before := s.made()
	s.deploy("shop", fmt.Sprintf(deployment, "It")+fails, "UPDATE_ROLLBACK_COMPLETE")
	s.has("rolled back", before)
	s.deploy("shop", fmt.Sprintf(deployment, "It"), "UPDATE_COMPLETE")
	s.delete("shop", "DELETE_COMPLETE")
}

func TestVersionOfAnUnchangedFunction(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	const version = "Resources:" + aFunction + "\n  It: {Type: AWS::Lambda::Version, Properties: {FunctionName: !Ref Function, Description: %s}}"
	s.deploy("shop", fmt.Sprintf(version, "one"), "CREATE_COMPLETE")
	before := s.made()
	s.deploy("shop", fmt.Sprintf(version, "two"), "UPDATE_ROLLBACK_COMPLETE")
	if s.has("rolled back", before); !strings.Contains(s.reasons("shop"), "A version for this Lambda function exists ( 1 ).") {
		t.Error(s.reasons("shop"))
	}
}

// Stacks whose operations have failed without a rollback go on, and leave nothing behind.
func TestStackWithoutRollback(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	const group = "Resources:\n  It: {Type: AWS::Logs::LogGroup, Properties: {LogGroupName: %s}}"
	nothing := s.made()
	if _, err := s.CreateStack(t.Context(), &cloudformationv1.CreateStackRequest{StackName: new("shop"), TemplateBody: new(fmt.Sprintf(group, "a") + fails), DisableRollback: new(true)}); err != nil {
		t.Fatal(err)
	}
	s.ends("shop", "CREATE_FAILED")
	s.deploy("shop", fmt.Sprintf(group, "b")+fails, "UPDATE_FAILED")
	s.deploy("shop", fmt.Sprintf(group, "c"), "UPDATE_COMPLETE")
	s.delete("shop", "DELETE_COMPLETE")
	s.has("deleted", nothing)
}

// What a stack inside another one replaces stays until the outer one has succeeded.
func TestNestedStacks(t *testing.T) {
	s := stacksOn(t, startTrio(t, nil).nodes[0])
	const inner = `
Parameters: {Block: {Type: String}}
Resources:
  Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: !Ref Block}}
Outputs: {Vpc: {Value: !Ref Vpc}}`
	const middle = `
Parameters: {Block: {Type: String}}
Resources:
  Inner: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: "https://s3.amazonaws.com/templates/inner", Parameters: {Block: !Ref Block}}}
Outputs: {Vpc: {Value: !GetAtt Inner.Outputs.Vpc}}`
	const outer = `
Parameters: {Block: {Type: String}}
Resources:
  Middle: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: "https://s3.amazonaws.com/templates/middle", Parameters: {Block: !Ref Block}}}
  It: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !GetAtt Middle.Outputs.Vpc}}`
	for _, put := range [][2]string{{"", ""}, {"/inner", inner}, {"/middle", middle}} {
		s.put("/templates"+put[0], put[1])
	}
	s.deploy("first", "Resources:"+aVPC, "CREATE_COMPLETE")
	s.delete("first", "DELETE_COMPLETE")
	nothing := s.made()
	s.deploy("outer", outer, "CREATE_COMPLETE", "Block", "10.1.0.0/16")
	before := s.made()
	s.deploy("outer", outer+fails, "UPDATE_ROLLBACK_COMPLETE", "Block", "10.2.0.0/16")
	s.has("rolled back", before)
	s.deploy("outer", outer, "UPDATE_ROLLBACK_COMPLETE", "Block", "nonsense")
	if s.has("refused inside", before); !strings.Contains(s.reasons("outer"), "was not successfully updated: The following resource(s) failed to update: [Inner]") {
		t.Error(s.reasons("outer"))
	}
	s.deploy("outer", outer, "UPDATE_COMPLETE", "Block", "10.2.0.0/16")
	all, err := s.DescribeStacks(t.Context(), &cloudformationv1.DescribeStacksRequest{})
	if err != nil || len(all.GetStacks()) != 3 || slices.ContainsFunc(all.GetStacks(), func(one *cloudformationv1.Stack) bool {
		return one.GetStackStatus() != "UPDATE_COMPLETE" || one.GetStackStatusReason() != ""
	}) {
		t.Errorf("%v, %v", all, err)
	}
	s.delete("outer", "DELETE_COMPLETE")
	s.has("deleted", nothing)
}

// put makes a bucket or an object.
func (s stacks) put(path, content string) {
	s.Helper()
	req, err := http.NewRequestWithContext(s.Context(), http.MethodPut, "http://"+s.node.cfg.API.Addr().String()+path, strings.NewReader(content))
	if err != nil {
		s.Fatal(err)
	}
	req.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential=test/20260101/us-west-2/s3/aws4_request, SignedHeaders=host, Signature=0")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		s.Fatal(err)
	}
	if resp.Body.Close(); resp.StatusCode != http.StatusOK {
		s.Fatalf("PUT %s: %s", path, resp.Status)
	}
}
