package conformance

import (
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
)

// losing is a proxy that drops the first response to every call. It closes the client's connection after the control
// plane has responded, which is after the commit.
type losing struct {
	api string

	mu   sync.Mutex
	seen map[string]int // attempts by invocation id
	lost []string       // request lines whose responses were dropped
}

// startLosing returns the proxy and its host and port.
func startLosing(t *testing.T, api string) (*losing, string) {
	t.Helper()
	l := &losing{api: api, seen: map[string]int{}}
	s := httptest.NewServer(l)
	t.Cleanup(s.Close)
	return l, strings.TrimPrefix(s.URL, "http://")
}

func (l *losing) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	out := r.Clone(r.Context())
	out.URL.Scheme, out.URL.Host, out.RequestURI = "http", l.api, ""
	resp, err := http.DefaultTransport.RoundTrip(out)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil || l.loses(r) {
		panic(http.ErrAbortHandler)
	}
	for name, values := range resp.Header {
		w.Header()[name] = values
	}
	w.WriteHeader(resp.StatusCode)
	_, _ = w.Write(body)
}

func (l *losing) loses(r *http.Request) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	id := r.Header.Get("Amz-Sdk-Invocation-Id")
	if id == "" {
		return false
	}
	l.seen[id]++
	if l.seen[id] > 1 {
		return false
	}
	l.lost = append(l.lost, r.Method+" "+r.URL.Path)
	return true
}

func (l *losing) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.lost)
}

// A client that loses the first response to each call sees the same results as without the loss: each write takes
// effect once, and the retry gets the response to the first attempt. On AWS, a retried delete fails.
func TestLostAnswersOfGoSDK(t *testing.T) {
	t.Parallel()
	proxy, address := startLosing(t, cluster(t).API)
	ctx := t.Context()
	who := credentials.NewStaticCredentialsProvider(account(), "secret", "")
	base := aws.String("http://" + address)
	calls := 0
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		if calls++; proxy.count() != calls {
			t.Fatalf("%d of %d calls lost an answer", proxy.count(), calls)
		}
	}

	api := apigateway.New(apigateway.Options{BaseEndpoint: base, Region: "us-west-2", Credentials: who})
	made, err := api.CreateRestApi(ctx, &apigateway.CreateRestApiInput{Name: aws.String("once")})
	must(err)
	all, err := api.GetRestApis(ctx, &apigateway.GetRestApisInput{})
	must(err)
	if len(all.Items) != 1 || *all.Items[0].Id != *made.Id {
		t.Errorf("one call made %d APIs", len(all.Items))
	}
	child, err := api.CreateResource(ctx, &apigateway.CreateResourceInput{RestApiId: made.Id, ParentId: made.RootResourceId, PathPart: aws.String("pets")})
	must(err)
	method, err := api.PutMethod(ctx, &apigateway.PutMethodInput{RestApiId: made.Id, ResourceId: child.Id, HttpMethod: aws.String("GET"), AuthorizationType: aws.String("NONE")})
	must(err)
	if aws.ToString(method.HttpMethod) != "GET" {
		t.Errorf("method %+v", method)
	}
	_, err = api.DeleteResource(ctx, &apigateway.DeleteResourceInput{RestApiId: made.Id, ResourceId: child.Id})
	must(err)
	_, err = api.DeleteRestApi(ctx, &apigateway.DeleteRestApiInput{RestApiId: made.Id})
	must(err)

	network := ec2.New(ec2.Options{BaseEndpoint: base, Region: "us-west-2", Credentials: who})
	vpc, err := network.CreateVpc(ctx, &ec2.CreateVpcInput{CidrBlock: aws.String("10.0.0.0/16")})
	must(err)
	vpcs, err := network.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{})
	must(err)
	if len(vpcs.Vpcs) != 2 { // including the default VPC
		t.Errorf("one call made %d VPCs", len(vpcs.Vpcs)-1)
	}
	group, err := network.CreateSecurityGroup(ctx, &ec2.CreateSecurityGroupInput{GroupName: aws.String("web"), Description: aws.String("web"), VpcId: vpc.Vpc.VpcId})
	must(err)
	rules, err := network.AuthorizeSecurityGroupIngress(ctx, &ec2.AuthorizeSecurityGroupIngressInput{GroupId: group.GroupId, IpPermissions: []ec2types.IpPermission{
		{IpProtocol: aws.String("tcp"), FromPort: aws.Int32(443), ToPort: aws.Int32(443), IpRanges: []ec2types.IpRange{{CidrIp: aws.String("10.0.0.0/16")}}},
	}})
	must(err)
	if len(rules.SecurityGroupRules) != 1 {
		t.Errorf("rules %+v", rules.SecurityGroupRules)
	}

	people := iam.New(iam.Options{BaseEndpoint: base, Region: "us-west-2", Credentials: who})
	_, err = people.CreateUser(ctx, &iam.CreateUserInput{UserName: aws.String("ada")})
	must(err)
	key, err := people.CreateAccessKey(ctx, &iam.CreateAccessKeyInput{UserName: aws.String("ada")})
	must(err)
	keys, err := people.ListAccessKeys(ctx, &iam.ListAccessKeysInput{UserName: aws.String("ada")})
	must(err)
	if len(keys.AccessKeyMetadata) != 1 || aws.ToString(keys.AccessKeyMetadata[0].AccessKeyId) != *key.AccessKey.AccessKeyId || aws.ToString(key.AccessKey.SecretAccessKey) == "" {
		t.Errorf("one call made %d access keys", len(keys.AccessKeyMetadata))
	}

	names := route53.New(route53.Options{BaseEndpoint: base, Region: "us-west-2", Credentials: who})
	zone, err := names.CreateHostedZone(ctx, &route53.CreateHostedZoneInput{
		Name: aws.String("once.test"), CallerReference: aws.String("1"),
		VPC: &route53types.VPC{VPCId: vpc.Vpc.VpcId, VPCRegion: "us-west-2"},
	})
	must(err)
	_, err = names.ChangeResourceRecordSets(ctx, &route53.ChangeResourceRecordSetsInput{HostedZoneId: zone.HostedZone.Id, ChangeBatch: &route53types.ChangeBatch{
		Changes: []route53types.Change{{Action: route53types.ChangeActionCreate, ResourceRecordSet: &route53types.ResourceRecordSet{
			Name: aws.String("a.once.test"), Type: route53types.RRTypeA, TTL: aws.Int64(60), ResourceRecords: []route53types.ResourceRecord{{Value: aws.String("10.0.0.1")}},
		}}},
	}})
	must(err)
}

// The same holds for the other SDKs that label their attempts: Python's, in the AWS CLI, and JavaScript's v3.
func TestLostAnswersOfOtherSDKs(t *testing.T) {
	t.Run("AWS CLI", func(t *testing.T) {
		t.Parallel()
		proxy, address := startLosing(t, cluster(t).API)
		cli := newCLI(t, address, account(), "us-west-2")
		cli.env = append(cli.env, "AWS_MAX_ATTEMPTS=3")
		made := cli.run("aws apigateway create-rest-api --name once")
		listed := cli.run("aws apigateway get-rest-apis")
		if items, _ := listed["items"].([]any); len(items) != 1 || items[0].(map[string]any)["id"] != made["id"] || proxy.count() != 2 {
			t.Errorf("made %v after %d lost answers, listed %v", made["id"], proxy.count(), listed)
		}
	})
	t.Run("JavaScript", func(t *testing.T) {
		t.Parallel()
		proxy, address := startLosing(t, cluster(t).API)
		who := account()
		var facts struct{ Made, Read javascriptAPI }
		client := newProgram(t, address, who, "us-west-2")
		client.env = append(client.env, "AWS_MAX_ATTEMPTS=3")
		client.node("v3", &facts, "create")
		all, err := newClients(cluster(t).API, who, "us-west-2").apigateway.GetRestApis(t.Context(), &apigateway.GetRestApisInput{})
		if err != nil || len(all.Items) != 1 || *all.Items[0].Id != facts.Made.ID || !slices.Contains(proxy.lost, "POST /restapis") {
			t.Errorf("made %v after losing %v; %v, %v", facts.Made.ID, proxy.lost, all, err)
		}
	})
}
