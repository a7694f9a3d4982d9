// Package console_test drives the web pages over HTTP, on a cluster in this process.
package console_test

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"html"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/deploy/local"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/inprocess"
)

// definition is a private API that refuses GET /pets, and whose GET /order calls a function.
const definition = `{"openapi": "3.0.1", "info": {"title": "orders"},
"x-amazon-apigateway-policy": {"Version": "2012-10-17", "Statement": [
  {"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "*"},
  {"Sid": "NoPets", "Effect": "Deny", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/*/GET/pets",
   "Condition": {"StringNotEquals": {"aws:UserAgent": "the<b>friend"}}}]},
"paths": {
  "/pets": {"get": {"responses": {"200": {}}, "x-amazon-apigateway-integration": {"type": "mock"}}},
  "/order": {"get": {"responses": {"200": {}}, "x-amazon-apigateway-integration": {"type": "aws_proxy", "httpMethod": "POST",
    "uri": "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:order/invocations"}}}}}`

type lab struct {
	*testing.T
	*local.Cluster
	region string
	roots  *x509.CertPool
}

func start(t *testing.T) *lab {
	function := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"statusCode": 200, "body": {"id": 7}}`)
	}))
	t.Cleanup(function.Close)
	l, _ := run(t, local.Config{DefaultProfile: "instant", Settings: &adminv1.Settings{Functions: map[string]string{"order": function.URL}}})
	return l
}

// run runs a cluster until the end of the test, or until it is stopped.
func run(t *testing.T, cfg local.Config) (l *lab, stop func()) {
	t.Helper()
	// Only a lenient cluster stores the settings about which the pages warn.
	cfg.Settings = cmp.Or(cfg.Settings, &adminv1.Settings{})
	cfg.Settings.Strict = new(false)
	c, stop := inprocess.Run(t, cfg)
	l = &lab{T: t, Cluster: c, region: "us-west-2", roots: x509.NewCertPool()}
	pem, err := os.ReadFile(c.Addresses().CA)
	if err != nil || !l.roots.AppendCertsFromPEM(pem) {
		t.Fatal("the cluster's CA can't be read", err)
	}
	return l, stop
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// settle waits until edges and name servers show all writes.
func (l *lab) settle() {
	l.Helper()
	conn := must(grpc.NewClient("passthrough:///"+l.Addresses().API, grpc.WithTransportCredentials(insecure.NewCredentials())))(l.T)
	defer conn.Close()
	stream := must(adminv1.NewAdminClient(conn).Wait(l.Context(), &adminv1.WaitRequest{TimeoutMs: 30_000}))(l.T)
	for {
		if m := must(stream.Recv())(l.T); m.GetDone() {
			if !m.GetReached() {
				l.Fatalf("version %d was not reached by %v", m.GetIndex(), m.GetBlocking())
			}
			return
		}
	}
}

// call calls an API as a client in a VPC.
func (l *lab) call(vpc, target string) *http.Response {
	l.Helper()
	return l.send(vpc, must(http.NewRequestWithContext(l.Context(), http.MethodGet, target, nil))(l.T))
}

// send is like call for any request.
func (l *lab) send(vpc string, request *http.Request) *http.Response {
	l.Helper()
	client := http.Client{Transport: &http.Transport{
		Proxy:           http.ProxyURL(&url.URL{Scheme: "http", Host: l.Addresses().Proxy, User: url.UserPassword(vpc, "x")}),
		TLSClientConfig: &tls.Config{RootCAs: l.roots, MinVersion: tls.VersionTLS12}, DisableKeepAlives: true,
	}}
	res := must(client.Do(request))(l.T)
	_ = res.Body.Close()
	return res
}

var tags = regexp.MustCompile(`<[^>]*>`)

// page returns a page's source, and its text without markup and with runs of spaces collapsed.
func (l *lab) page(path string, status int) (source, text string) {
	l.Helper()
	res := must(http.Get("http://" + l.Addresses().API + "/console/" + path))(l.T)
	defer res.Body.Close()
	body := string(must(io.ReadAll(res.Body))(l.T))
	if res.StatusCode != status {
		l.Fatalf("%s: status %d, want %d: %s", path, res.StatusCode, status, body)
	}
	return body, strings.Join(strings.Fields(html.UnescapeString(tags.ReplaceAllString(body, " "))), " ")
}

func (l *lab) shows(path string, want ...string) string {
	l.Helper()
	source, text := l.page(path, http.StatusOK)
	for _, w := range want {
		if !strings.Contains(text, w) {
			l.Errorf("%s lacks %q:\n%s", path, w, text)
		}
	}
	return source
}

func TestWhy(t *testing.T) {
	l := start(t)
	base := aws.String("http://" + l.Addresses().API)
	keys := credentials.NewStaticCredentialsProvider("123456789012", "x", "")
	network := ec2.New(ec2.Options{BaseEndpoint: base, Region: l.region, Credentials: keys})
	apis := apigateway.New(apigateway.Options{BaseEndpoint: base, Region: l.region, Credentials: keys})

	l.shows("why", "No call has been refused recently.", "outside all VPCs")

	vpcs := must(network.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{}))(t)
	vpc := *vpcs.Vpcs[0].VpcId
	subnets := must(network.DescribeSubnets(t.Context(), &ec2.DescribeSubnetsInput{}))(t)
	made := must(network.CreateVpcEndpoint(t.Context(), &ec2.CreateVpcEndpointInput{
		VpcId: &vpc, VpcEndpointType: types.VpcEndpointTypeInterface, ServiceName: aws.String("com.amazonaws." + l.region + ".execute-api"),
		SubnetIds: []string{*subnets.Subnets[0].SubnetId},
	}))(t)
	endpoint := *made.VpcEndpoint.VpcEndpointId
	api := must(apis.ImportRestApi(t.Context(), &apigateway.ImportRestApiInput{
		Body: []byte(definition), Parameters: map[string]string{"endpointConfigurationTypes": "PRIVATE"},
	}))(t)
	id := *api.Id
	must(apis.CreateDeployment(t.Context(), &apigateway.CreateDeploymentInput{RestApiId: &id, StageName: aws.String("prod")}))(t)
	l.settle()
	host := id + ".execute-api." + l.region + ".amazonaws.com"

	// Refused by a policy.
	refused := l.call(vpc, "https://"+host+"/prod/pets").Header.Get("X-Postern-Decision")
	if refused == "" {
		t.Fatal("the call was not refused")
	}
	source := l.shows("why", *api.Name+" "+id+" GET /prod/pets", endpoint, "the resource policy denies")
	if !strings.Contains(source, `href="/console/why/`+refused+`"`) {
		t.Errorf("the list has no link to %s", refused)
	}
	source = l.shows("why/"+refused,
		"the resource policy denies", "Resource policy of the API denies by statement 1 (NoPets)",
		"The policy would allow the call if aws:UserAgent were \"the<b>friend\"",
		`StringNotEquals aws:UserAgent: is "Go-http-client/1.1"; the policy requires`, "← this decides",
		"postern policy explain --decision "+refused)
	marked := regexp.MustCompile(`(?s)<span class="decides">.*?</span>`).FindAllString(source, -1)
	if text := html.UnescapeString(tags.ReplaceAllString(strings.Join(marked, ""), "")); !strings.Contains(text, `"Sid": "NoPets"`) || strings.Contains(text, `"Allow"`) || strings.Contains(text, "Version") {
		t.Errorf("marked as deciding:\n%s", text)
	}
	if strings.Contains(source, "the<b>friend") {
		t.Error("a policy's text is markup")
	}

	// Refused without a policy.
	lost := l.call(vpc, "https://"+host+"/test/pets").Header.Get("X-Postern-Decision")
	l.shows("why/"+lost, "the API has no such stage", "The path must name a stage before the resource")
	l.shows("why?of="+id+"/prod", "/prod/pets")
	l.shows("why?of=nosuch", `no API with the id or the name "nosuch"`)
	if _, text := l.page("why?of="+id+"/test", http.StatusOK); strings.Contains(text, "/prod/pets") {
		t.Error("the filter lets all pass")
	}
	_, text := l.page("why/0000000000", http.StatusNotFound)
	if !strings.Contains(text, "no edge holds decision 0000000000") {
		t.Errorf("an unknown decision: %s", text)
	}

	// No answer.
	l.shows("why?from="+vpc+"&name="+host, host, "IN A 172.31.", "private zone", "reached", "passes", "postern dns explain "+host+" --at "+vpc, "postern vpc why "+vpc+" "+host)
	l.shows("why?from=internet&name=nosuch."+host, "NXDOMAIN")
	l.shows("why?from="+vpc+"&name="+endpoint+"&group=", "reached")

	// A function whose answer is malformed.
	if res := l.call(vpc, "https://"+host+"/prod/order"); res.StatusCode != http.StatusBadGateway {
		t.Errorf("status %d of a malformed answer", res.StatusCode)
	}
	l.shows("why?stage="+id+"/prod", "GET /prod/order 502", "Malformed Lambda proxy response: body must be a string, not of the type object")
	l.shows("why?stage="+id+"/test", `has no stage "test"`)
}
