package console_test

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/posternhq/postern/controlplane"
	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/test/poll"
)

// TestOverview creates the example API with one click, calls it, edits it, and finds all that on the overview.
func TestOverview(t *testing.T) {
	chromium(t)
	l := start(t)
	b := openTab(t, "http://"+l.Addresses().API)
	b.as(1400, "light")
	b.goTo("/console/")
	b.until("No requests in the last 10 minutes")
	b.accessible("the empty overview")
	b.press("Create the example API")
	b.until("/signed")
	id := strings.TrimPrefix(look[string](b, "location.pathname"), "/console/apis/")
	l.settle()

	keys := credentials.NewStaticCredentialsProvider("123456789012", "x", "")
	network := ec2.New(ec2.Options{BaseEndpoint: &b.site, Region: l.region, Credentials: keys})
	vpc := *must(network.DescribeVpcs(t.Context(), &ec2.DescribeVpcsInput{}))(t).Vpcs[0].VpcId
	stage := "https://" + id + ".execute-api." + l.region + ".amazonaws.com/test"
	for range 3 {
		if res := l.call(vpc, stage+"/pets"); res.StatusCode != http.StatusOK {
			t.Fatalf("the example answers %s", res.Status)
		}
	}
	decision := l.call(vpc, stage+"/signed").Header.Get("X-Postern-Decision")
	apis := apigateway.New(apigateway.Options{BaseEndpoint: &b.site, Region: l.region, Credentials: keys})
	must(apis.UpdateRestApi(t.Context(), &apigateway.UpdateRestApiInput{
		RestApiId:       &id,
		PatchOperations: []types.PatchOperation{{Op: types.OpReplace, Path: new("/apiKeySource"), Value: new("AUTHORIZER")}},
	}))(t)
	strict := must(apis.CreateRestApi(t.Context(), &apigateway.CreateRestApiInput{
		Name:                  new("modern"),
		SecurityPolicy:        "SecurityPolicy_TLS13_1_3_2025_09",
		EndpointAccessMode:    "BASIC",
		EndpointConfiguration: &types.EndpointConfiguration{Types: []types.EndpointType{types.EndpointTypeRegional}},
	}))(t)

	b.goTo("/console/")
	for _, words := range []string{"Healthy", "4 in 10 min", "1 in 10 min (25%)", "GET /test/signed", "other source of API keys"} {
		b.until(words)
	}
	if link := look[string](b, "document.querySelector('#refusals tbody a').pathname"); link != "/console/why/"+decision {
		t.Errorf("the refusal %s links to %s", decision, link)
	}
	b.until("refuses clients that use TLS 1.2")
	if link := look[string](b, "document.querySelector('#warnings a').pathname"); link != "/console/apis/"+*strict.Id {
		t.Errorf("the warning about %s links to %s", *strict.Id, link)
	}
	b.accessible("the overview")
	b.shoot("header", "console-overview.png")
	b.as(390, "dark")
	b.accessible("the overview on a phone")
}

// TestOverviewOfRestrictedUser signs in as a user who may use API Gateway, except for one API, and nothing else.
func TestOverviewOfRestrictedUser(t *testing.T) {
	chromium(t)
	rootKeys := make(chan credentials.StaticCredentialsProvider, 1)
	site := startNode(t, controlplane.AuthSigV4, func(_, id, secret string) {
		rootKeys <- credentials.NewStaticCredentialsProvider(id, secret, "")
	})
	root := <-rootKeys
	users := iam.New(iam.Options{BaseEndpoint: &site, Region: "us-west-2", Credentials: root})
	apis := apigateway.New(apigateway.Options{BaseEndpoint: &site, Region: "us-west-2", Credentials: root})
	user := new("developer")
	must(users.CreateUser(t.Context(), &iam.CreateUserInput{UserName: user}))(t)
	grant := func(name, statement string) {
		document := `{"Version": "2012-10-17", "Statement": ` + statement + `}`
		must(users.PutUserPolicy(t.Context(), &iam.PutUserPolicyInput{UserName: user, PolicyName: &name, PolicyDocument: &document}))(t)
	}
	grant("apis", `{"Effect": "Allow", "Action": ["apigateway:*", "ec2:Describe*"], "Resource": "*"}`)
	key := must(users.CreateAccessKey(t.Context(), &iam.CreateAccessKeyInput{UserName: user}))(t).AccessKey

	b := openTab(t, site)
	b.goTo("/console/")
	b.fill("Access key ID", *key.AccessKeyId)
	b.fill("Secret access key", *key.SecretAccessKey)
	b.press("Sign in")
	b.until("Your policies do not allow you to see: cluster health and faults, requests, refused requests, propagation.")
	b.accessible("the overview of a restricted user")

	// The user may not create the endpoint, which is the example's last step.
	// The browser would log the refusal as an error, so a plain client sends the form.
	client := http.Client{Jar: must(cookiejar.New(nil))(t)}
	signIn := url.Values{"key": {*key.AccessKeyId}, "secret": {*key.SecretAccessKey}}
	_ = must(client.PostForm(site+"/console/sign-in", signIn))(t).Body.Close()
	res := must(client.PostForm(site+"/console/example", nil))(t)
	defer res.Body.Close()
	if page := string(must(io.ReadAll(res.Body))(t)); !strings.Contains(page, "The example was not created") {
		t.Errorf("the form is answered with %s:\n%s", res.Status, page)
	}
	if left := must(apis.GetRestApis(t.Context(), &apigateway.GetRestApisInput{}))(t).Items; len(left) > 0 {
		t.Errorf("the API %s remains", *left[0].Name)
	}

	must(apis.CreateRestApi(t.Context(), &apigateway.CreateRestApiInput{Name: new("orders")}))(t)
	hidden := must(apis.CreateRestApi(t.Context(), &apigateway.CreateRestApiInput{Name: new("payroll")}))(t)
	grant("payroll", `{"Effect": "Deny", "Action": "apigateway:*", "Resource": "arn:aws:apigateway:*::/restapis/`+*hidden.Id+`*"}`)
	b.goTo("/console/")
	b.until("orders")
	if text := b.text(); strings.Contains(text, "payroll") {
		t.Errorf("the overview shows an API that the user may not read:\n%s", text)
	}
}

// While a change is on its way, `postern check` gives no verdict, so the overview must give none either.
func TestOverviewWithholdsVerdictDuringPropagation(t *testing.T) {
	l, _ := run(t, local.Config{Nodes: 1, Edges: 1, DefaultProfile: "aws"})
	r := reader{t, l.Addresses().API}
	const unsettled = "Not judged while changes propagate"
	r.press("dns clock --speed 0")
	r.read("/console/example", url.Values{})
	r.shows("/console/", unsettled)
	r.press("dns advance 1h")
	poll.Until(t, "the overview has a verdict", func() bool {
		_, text := r.read("/console/", nil)
		return strings.Contains(text, "Who can call what") && !strings.Contains(text, unsettled)
	})
}

func TestOverviewWithholdsVerdictWithoutLeader(t *testing.T) {
	l, _ := run(t, local.Config{Nodes: 3, Edges: 1, DefaultProfile: "instant"})
	r := reader{t, l.Addresses().API}
	r.read("/console/example", url.Values{})
	l.settle()
	for range 2 {
		if err := l.StopLeader(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	r.shows("/console/", "Not judged without a leader")
}
