package cause

import (
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	owner = "111111111111"
	other = "222222222222"

	apiID      = "abcdef1234"
	endpointID = "vpce-0123456789abcdef0"
	suffix     = ".execute-api.us-east-1.amazonaws.com"
)

func record(kind statev1.Type, id string, value proto.Message) *statev1.Record {
	return state.NewRecord(state.Key{Type: kind, Account: owner, Region: "us-east-1", ID: id}, value)
}

// fixture returns a private API whose stage prod serves GET /pets. POST /pets and a new policy are saved, but not
// deployed. The endpoint in vpc-1 has no private DNS, and a private zone of vpc-1 has no records.
func fixture(t *testing.T) *state.View {
	t.Helper()
	private := &apigatewayv1.EndpointConfiguration{Types: &awsv1.StringList{Values: []string{"PRIVATE"}}}
	pets := func(verbs ...string) *apigatewayv1.Resource {
		r := &apigatewayv1.Resource{Path: new("/pets"), ResourceMethods: map[string]*apigatewayv1.Method{}}
		for _, verb := range verbs {
			r.ResourceMethods[verb] = &apigatewayv1.Method{AuthorizationType: new("NONE")}
		}
		return r
	}
	return viewOf(t,
		state.NewRecord(state.SettingsKey(), &statev1.Settings{SourceIpOnPrivate: "absent"}),
		record(statev1.Type_TYPE_REST_API, apiID, &apigatewayv1.RestApi{EndpointConfiguration: private, Policy: new("new")}),
		record(statev1.Type_TYPE_RESOURCE, apiID+"/r", pets("GET", "POST")),
		record(statev1.Type_TYPE_STAGE, apiID+"/prod", &apigatewayv1.Stage{StageName: new("prod")}),
		record(statev1.Type_TYPE_DEPLOYMENT, apiID+"/d1", &statev1.Deployment{Resources: []*apigatewayv1.Resource{pets("GET")}}),
		record(statev1.Type_TYPE_VPC, "vpc-1", &statev1.Vpc{EnableDnsSupport: true, EnableDnsHostnames: true}),
		record(statev1.Type_TYPE_VPC, "vpc-2", &statev1.Vpc{EnableDnsSupport: true}),
		record(statev1.Type_TYPE_VPC_ENDPOINT, endpointID, &statev1.VpcEndpoint{Endpoint: &ec2v1.VpcEndpoint{
			VpcEndpointId: new(endpointID), VpcId: new("vpc-1"), ServiceName: new("com.amazonaws.us-east-1.execute-api"),
		}}),
		record(statev1.Type_TYPE_HOSTED_ZONE, "Z1",
			&statev1.HostedZone{Name: "example.com.", Private: true, Vpcs: []*statev1.ZoneVpc{{VpcId: "vpc-1"}}}),
	)
}

// checkCauses checks that there is one cause for each wanted phrase, in the same order.
func checkCauses(t *testing.T, name string, got, want []string) {
	t.Helper()
	if !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("%s: causes = %q, want one for each of %q", name, got, want)
	}
}

func TestName(t *testing.T) {
	v := fixture(t)
	for _, c := range []struct {
		name, host, vpc, account string
		want                     []string
	}{
		{"an unknown API", "zzzzzz1234" + suffix, "", "", []string{"no API with the id"}},
		{"the wrong region", apiID + ".execute-api.eu-west-1.amazonaws.com", "", "", []string{"is in us-east-1, not in eu-west-1"}},
		{"a client outside VPCs", apiID + suffix, "", owner, []string{"is private"}},
		{"another account's API", apiID + suffix, "", other, nil},
		{"no private DNS", apiID + suffix, "vpc-1", "", []string{"does not have private DNS"}},
		{"no endpoint", apiID + suffix, "vpc-2", "", []string{"enableDnsHostnames", "no execute-api endpoint"}},
		{"no association", apiID + "-" + endpointID + suffix, "vpc-1", "", []string{"not associated with API"}},
		{"a hiding zone", "www.example.com", "vpc-1", "", []string{"has no record for it"}},
		{"another account's zone", "www.example.com", "vpc-1", other, nil},
		{"another VPC's zone", "www.example.com", "vpc-2", "", nil},
		{"a name that only ends like the zone", "notexample.com", "vpc-1", "", nil},
	} {
		checkCauses(t, c.name, Finder{View: v, Account: c.account}.Name(c.host, c.vpc), c.want)
	}
}

func TestRefusal(t *testing.T) {
	v := fixture(t)
	for _, c := range []struct {
		name, account, endpoint, stage, method, path string
		want                                         []string
	}{
		{"no endpoint", "", "", "", "GET", "/prod/pets", []string{"did not come through a VPC endpoint"}},
		{"no stage in the path", owner, endpointID, "", "GET", "/pets", []string{"are: prod."}},
		{"another account's stages", other, endpointID, "", "GET", "/pets", nil},
		{"an undeployed method", "", endpointID, "prod", "POST", "/prod/pets", []string{"not deployed to stage prod"}},
		{"a missing method", "", endpointID, "prod", "PUT", "/prod/pets", []string{"does have the method GET"}},
		{"a method in lower case", "", endpointID, "prod", "get", "/prod/pets", []string{"case-sensitive"}},
		{"a missing resource", "", endpointID, "prod", "GET", "/prod/cars", nil},
	} {
		d := &edgev1.Decision{
			Host: apiID + suffix, ApiId: apiID, DeploymentId: "d1", Endpoint: c.endpoint, Stage: c.stage, Method: c.method, Path: c.path,
		}
		checkCauses(t, c.name, Finder{View: v, Account: c.account}.Refusal(d), c.want)
	}
}

func TestRefusalByPolicy(t *testing.T) {
	const undeployed = "resource policy was changed"
	v := fixture(t)
	for _, c := range []struct {
		name, kind, effect, document string
		want                         []string
	}{
		{"an undeployed policy", "resource", "deny", `{}`, []string{undeployed}},
		{"a policy that allows", "resource", "allow", `{"aws:SourceIp":"10.0.0.0/8"}`, nil},
		{"aws:SourceIp", "endpoint", "deny", `{"aws:SourceIp":"10.0.0.0/8"}`, []string{"Test aws:VpcSourceIp"}},
		{"aws:VpcSourceIp", "endpoint", "deny", `{"aws:VpcSourceIp":"10.0.0.0/8"}`, nil},
		{"an endpoint as the VPC", "endpoint", "deny", `{"aws:SourceVpc":["vpce-1"]}`, []string{"confuses two keys"}},
		{"an endpoint as the endpoint", "endpoint", "deny", `{"aws:SourceVpce":"vpce-1"}`, nil},
		{"principals without AWS_IAM", "resource", "deny", `{"AWS":"111111111111"}`, []string{undeployed, "does not use AWS_IAM"}},
		{"principals without a signature", "endpoint", "deny", `{"AWS":"111111111111"}`, []string{"not signed"}},
		{"every principal", "endpoint", "deny", `{"AWS":"*"}`, nil},
	} {
		d := &edgev1.Decision{
			ApiId: apiID, DeploymentId: "d1", Endpoint: endpointID, Stage: "prod", Method: "GET", ResourcePath: "/pets",
			Policies: []*edgev1.PolicyEvidence{{Kind: c.kind, Decided: true, Effect: c.effect, Document: c.document}},
		}
		checkCauses(t, c.name, Finder{View: v}.Refusal(d), c.want)
	}
}

func TestAdmission(t *testing.T) {
	d := &edgev1.Decision{
		ApiId: apiID, DeploymentId: "d1", Endpoint: endpointID, Stage: "prod", Method: "GET", ResourcePath: "/pets",
		Policies: []*edgev1.PolicyEvidence{
			{Kind: "resource", Effect: "allow", Statement: 2, Sid: "Ours"},
			{Kind: "identity", Name: "other", Effect: "silent", Statement: -1},
			{Kind: "identity", Name: "invoke", Effect: "allow"},
		},
	}
	want := []string{`Statement 2 ("Ours") of the resource policy`, "Statement 0 of the identity policy invoke", "not deployed"}
	checkCauses(t, "the operator", Finder{View: fixture(t)}.Admission(d), want)
	checkCauses(t, "another account", Finder{View: fixture(t), Account: "999999999999"}.Admission(d), nil)
}

// viewOf returns a View that contains the records.
func viewOf(t *testing.T, records ...*statev1.Record) *state.View {
	t.Helper()
	store := state.New()
	if len(records) == 0 {
		return store.View()
	}
	results := store.Apply(1, []*statev1.Txn{{Puts: records}})
	if refused := results[0].Refused; refused != nil {
		t.Fatalf("store the records: %v", refused)
	}
	return store.View()
}
