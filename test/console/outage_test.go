package console_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/lambda"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/internal/outage"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/poll"
)

// outageLab is a cluster with the stack of the map, in which a server stands in for the function charge-card.
type outageLab struct {
	*lab
	site  string
	admin adminv1.AdminClient
	aws   aws.Config
}

func startOutageLab(t *testing.T) outageLab {
	function := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"statusCode": 200}`)
	}))
	t.Cleanup(function.Close)
	settings := &adminv1.Settings{Functions: map[string]string{"charge-card": function.URL}}
	l, _ := run(t, local.Config{DefaultProfile: "instant", Nodes: 1, Edges: 2, Settings: settings})
	site := "http://" + l.Addresses().API
	deployMapStack(t, l, site)
	conn := must(grpc.NewClient("passthrough:///"+l.Addresses().API, grpc.WithTransportCredentials(insecure.NewCredentials())))(t)
	t.Cleanup(func() { conn.Close() })
	return outageLab{lab: l, site: site, admin: adminv1.NewAdminClient(conn), aws: clientAt(site, "123456789012", "x")}
}

// setOutages replaces the outages that are in force.
func (l outageLab) setOutages(faults ...string) {
	l.Helper()
	must(l.admin.ClearDnsFaults(l.Context(), &adminv1.ClearDnsFaultsRequest{All: true}))(l.T)
	for _, f := range faults {
		must(l.admin.SetDnsFault(l.Context(), &adminv1.SetDnsFaultRequest{Outage: f}))(l.T)
	}
	l.settle()
}

func (l outageLab) wantSilence(what string, call func(context.Context) error) {
	l.Helper()
	ctx, cancel := context.WithTimeout(l.Context(), 200*time.Millisecond)
	defer cancel()
	if err := call(ctx); !errors.Is(err, context.DeadlineExceeded) {
		l.Errorf("%s: got the error %v, want no response", what, err)
	}
}

// deployPets deploys a public API with the method GET /pets/{id}, and returns the URL of its stage.
func (l outageLab) deployPets() string {
	const definition = `{"swagger": "2.0", "info": {"title": "pets"}, "paths": {"/pets/{id}": {"get": {"responses": {"200": {}},
		"x-amazon-apigateway-integration": {"type": "mock", "responses": {"default": {"statusCode": "200"}},
		"requestTemplates": {"application/json": "{\"statusCode\": 200}"}}}}}}`
	apis := apigateway.NewFromConfig(l.aws)
	id := must(apis.ImportRestApi(l.Context(), &apigateway.ImportRestApiInput{Body: []byte(definition)}))(l.T).Id
	must(apis.CreateDeployment(l.Context(), &apigateway.CreateDeploymentInput{RestApiId: id, StageName: new("prod")}))(l.T)
	l.settle()
	return "https://" + *id + ".execute-api." + l.region + ".amazonaws.com/prod"
}

func TestOutagesOnMapAndOverview(t *testing.T) {
	chromium(t)
	l := startOutageLab(t)
	b := openTab(t, l.site)
	b.as(1400, "light")
	l.call("internet", l.deployPets()+"/pets/7")
	l.setOutages("zone us-west-2a down", "function charge-card down 50%")
	b.goTo("/console/map")
	const down = "nightly-report orders-service private-apis storefront"
	if got, impaired := b.drawn(".down"), b.drawn(".impaired"); got != down || impaired != "charge-card" {
		t.Errorf("the map shows %q as down and %q as impaired, want %q and charge-card", got, impaired, down)
	}
	b.shoot("body", "outage-map.png")

	l.setOutages("region us-west-2 down")
	poll.Until(t, "the open map shows the APIs as down", func() bool { return strings.Contains(b.drawn(".down"), "payments") })
	b.goTo("/console/")
	b.until("zone us-west-2a down at")
	b.until("region us-west-2 down since")
	b.shoot("body", "outage-overview.png")
	b.as(390, "dark")
	b.accessible("the overview with outages")
	b.goTo("/console/map")
	b.accessible("the map with outages")
}

func TestHealthChecksAreNotUserRequests(t *testing.T) {
	l := startOutageLab(t)
	stage := l.deployPets()
	read := &adminv1.ReadRequestsRequest{}
	read.Cursor = must(l.admin.ReadRequests(t.Context(), read))(t).GetCursor()
	check := must(http.NewRequestWithContext(t.Context(), http.MethodGet, stage+"/ping", nil))(t)
	check.Header.Set("User-Agent", "Amazon-Route53-Health-Check-Service (ref 1)")
	l.send("internet", check)
	l.call("internet", stage+"/pets/7?secret")

	l.shows("", "No edge remembers a refused request")
	l.shows("why", "/prod/ping")
	var got *adminv1.ReadRequestsResponse
	poll.Until(t, "a request is recorded", func() bool {
		got = must(l.admin.ReadRequests(t.Context(), read))(t)
		return len(got.GetRequests()) > 0
	})
	api, _, _ := strings.Cut(must(url.Parse(stage))(t).Host, ".")
	want := &adminv1.ServedRequest{
		Method:         "GET",
		Url:            stage + "/pets/{id}",
		ReachedBackend: true,
		Succeeded:      true,
		Class:          "served",
		SourceAddress:  "127.0.0.1",
		Stage:          api + "/prod",
		SelfContained:  true,
	}
	if len(got.GetRequests()) != 1 || !proto.Equal(got.GetRequests()[0], want) {
		t.Errorf("the recorded requests: got %v, want only %v", got.GetRequests(), want)
	}
}

func TestOutagesStopAWSCallsButNotTheConsole(t *testing.T) {
	l := startOutageLab(t)
	functions := lambda.NewFromConfig(l.aws)
	name := new("charge-card")
	created := must(functions.CreateFunctionUrlConfig(t.Context(), &lambda.CreateFunctionUrlConfigInput{FunctionName: name, AuthType: "NONE"}))(t)
	must(functions.AddPermission(t.Context(), &lambda.AddPermissionInput{
		FunctionName:        name,
		StatementId:         new("url"),
		Action:              new("lambda:InvokeFunctionUrl"),
		Principal:           new("*"),
		FunctionUrlAuthType: "NONE",
	}))(t)
	callURL := func(ctx context.Context) error {
		request := must(http.NewRequestWithContext(ctx, http.MethodGet, l.site, nil))(t)
		request.Host = must(url.Parse(*created.FunctionUrl))(t).Host
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
		return nil
	}
	invoke := func(ctx context.Context) error {
		result, err := functions.Invoke(ctx, &lambda.InvokeInput{FunctionName: name})
		if err == nil && result.FunctionError != nil {
			return errors.New(string(result.Payload))
		}
		return err
	}
	for what, call := range map[string]func(context.Context) error{"the function URL": callURL, "Invoke": invoke} {
		l.setOutages()
		if err := call(t.Context()); err != nil {
			t.Errorf("%s without an outage: got %v, want success", what, err)
		}
		l.setOutages("function charge-card status 429")
		if err := call(t.Context()); err == nil || !strings.Contains(err.Error(), "429") {
			t.Errorf("%s with an injected status: got %v, want 429", what, err)
		}
		for _, fault := range []string{"function charge-card down", "region us-west-2 down"} {
			l.setOutages(fault)
			l.wantSilence(what+" under "+fault, call)
		}
	}

	l.wantSilence("ListFunctions in the lost region", func(ctx context.Context) error {
		_, err := functions.ListFunctions(ctx, nil)
		return err
	})
	must(functions.ListFunctions(t.Context(), nil, func(o *lambda.Options) { o.Region = "eu-west-1" }))(t)
	must(functions.ListFunctions(t.Context(), nil, func(o *lambda.Options) { o.AppID = outage.ExemptApp }))(t)
	must(iam.NewFromConfig(l.aws).ListRoles(t.Context(), nil))(t)
	l.shows("apis", "payments")
}

// The console breaks an API, shows the hits, and blames the fault instead of the integration.
func TestAPIFaultInConsole(t *testing.T) {
	chromium(t)
	l := start(t)
	b := openTab(t, "http://"+l.Addresses().API)
	b.goTo("/console/")
	b.press("Create the example API")
	b.until("/pets")
	l.settle()
	api := look[string](b, "location.pathname")

	const selecting = `api petstore /* header "X-Test=<b>a</b>  b" status 429`
	b.goTo("/console/cluster")
	b.fill("Another fault", selecting+kb.Enter)
	b.until("Ran postern fault add api petstore '/*' header")
	b.until("0 hits")
	if listed := look[string](b, "document.querySelector('#inject td code').textContent"); listed != selecting {
		t.Errorf("the page lists %q, want %q", listed, selecting)
	}
	b.do(chromedp.Click(`button[value^="fault add api all status 503"]`))
	b.until("Ran postern fault add api all status 503")

	b.goTo(api)
	b.press("Call")
	b.until("503 Service Unavailable")
	b.until("A fault has injected this response")
	if strings.Contains(b.text(), "The integration failed") {
		t.Errorf("the page blames the integration:\n%s", b.text())
	}
	b.shoot("#call", "fault-call.png")
	b.goTo("/console/")
	b.until("1 hit, for")
	b.goTo("/console/cluster")
	b.until("1 hit")
	b.shoot("#inject", "fault-list.png")
	b.accessible("the list of faults")
}
