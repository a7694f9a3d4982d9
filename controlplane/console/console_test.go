package console_test

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"
	"golang.org/x/net/html/atom"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/posternhq/postern/controlplane/console"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway"
	"github.com/posternhq/postern/controlplane/service/ec2"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// browser simulates a browser without JavaScript, connected to a console with real services.
type browser struct {
	testing.TB
	http.Client
	url     string
	at      string // the page that is shown
	gateway apigatewayv1.ApiGatewayClient
}

func open(t testing.TB) *browser {
	t.Helper()
	cfg := service.Config{Cluster: servicetest.NewCluster(), Keyring: servicetest.Keyring(t)}.WithDefaults()
	server := grpc.NewServer(grpc.MaxRecvMsgSize(8 << 20))
	apigatewayv1.RegisterApiGatewayServer(server, apigateway.New(cfg))
	ec2v1.RegisterEC2Server(server, ec2.New(cfg))
	listener := bufconn.Listen(1 << 20)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	conn, err := grpc.NewClient("passthrough:///services", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	site := httptest.NewServer(console.New(console.Config{
		Conn:   conn,
		Done:   t.Context(),
		Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		PendingEdits: func(_ context.Context, account, region string) (edits []console.PendingEdit, uncompared int, err error) {
			found, uncompared, err := apigateway.PendingEdits(cfg.Cluster.StaleView(), service.Caller{Account: account, Region: region})
			for _, d := range found {
				edits = append(edits, console.PendingEdit(d))
			}
			return edits, uncompared, err
		},
		Undeployed: func(_ context.Context, account, region, api, stage string) ([]string, error) {
			return apigateway.Undeployed(cfg.Cluster.StaleView(), service.Caller{Account: account, Region: region}, api, stage)
		},
	}))
	t.Cleanup(site.Close)
	return &browser{TB: t, url: site.URL, gateway: apigatewayv1.NewApiGatewayClient(conn)}
}

// get returns a page.
func (b *browser) get(path string) string {
	b.Helper()
	answer, err := b.Get(b.url + path)
	if err != nil {
		b.Fatal(err)
	}
	return b.read(answer, http.StatusOK)
}

func (b *browser) read(answer *http.Response, status int) string {
	b.Helper()
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != status {
		b.Fatalf("request for %s: got %s, error %v; want status %d\n%s",
			answer.Request.URL, answer.Status, err, status, text)
	}
	return string(text)
}

// submit submits the form that contains the given button, as a browser without JavaScript would. Fields
// keep their values unless changed overrides them. It returns the resulting page.
func (b *browser) submit(page, button string, changed url.Values) string {
	b.Helper()
	root, err := html.Parse(strings.NewReader(page))
	if err != nil {
		b.Fatal(err)
	}
	for form := range root.Descendants() {
		if form.DataAtom != atom.Form || !slices.ContainsFunc(slices.Collect(form.Descendants()), func(n *html.Node) bool { return n.DataAtom == atom.Button && textOf(n) == button }) {
			continue
		}
		values := valuesOf(form)
		maps.Copy(values, changed)
		var answer *http.Response
		if attribute(form, "method") == "get" {
			answer, err = b.Get(b.at + "?" + values.Encode())
		} else {
			answer, err = b.PostForm(b.url+attribute(form, "action"), values)
		}
		if err != nil {
			b.Fatal(err)
		}
		b.at = b.url + answer.Request.URL.Path
		return b.read(answer, http.StatusOK)
	}
	b.Fatalf("no form has the button %q:\n%s", button, page)
	return ""
}

// valuesOf returns the values that a browser sends for an unmodified form.
func valuesOf(form *html.Node) url.Values {
	values := url.Values{}
	for n := range form.Descendants() {
		name := attribute(n, "name")
		switch {
		case name == "":
		case n.DataAtom == atom.Input && attribute(n, "type") == "checkbox" && !has(n, "checked"):
		case n.DataAtom == atom.Input:
			values.Add(name, attribute(n, "value"))
		case n.DataAtom == atom.Textarea:
			values.Add(name, textOf(n))
		case n.DataAtom == atom.Select:
			var chosen *html.Node
			for o := range n.Descendants() {
				if o.DataAtom == atom.Option && (chosen == nil || has(o, "selected")) {
					chosen = o
				}
			}
			values.Add(name, attribute(chosen, "value"))
		}
	}
	return values
}

func has(n *html.Node, name string) bool {
	return slices.ContainsFunc(n.Attr, func(a html.Attribute) bool { return a.Key == name })
}

func attribute(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

func textOf(n *html.Node) string {
	var b strings.Builder
	for d := range n.Descendants() {
		if d.Type == html.TextNode {
			b.WriteString(d.Data)
		}
	}
	return strings.TrimSpace(b.String())
}

// TestPrivateAPI creates a private API without JavaScript, using the forms' default values.
func TestPrivateAPI(t *testing.T) {
	b := open(t)
	page := b.get("/console/apis")
	if !strings.Contains(page, "There is no API in this account") {
		t.Errorf("the page does not say that the account has no API: %v", page)
	}
	for _, step := range []struct {
		button string
		values url.Values
		want   string
	}{
		{"Create API", url.Values{"name": {"Simple PetStore (Console, Private)"}}, "<h1><bdi>Simple PetStore (Console, Private)</bdi></h1>"},
		{"Create endpoint", nil, "available"},
		{"Create resource", url.Values{"path_part": {"pets"}}, ">/pets<"},
		{"Create method", nil, ">Mock<"},
		{"Use template", nil, "Gains access"},
		{"Save", nil, "aws:SourceVpce"},
		{"Deploy", nil, ".amazonaws.com/test"},
		{"Deploy", url.Values{"stage_name": {"prod"}}, ".amazonaws.com/prod"},
		{"Delete API", nil, "There is no API in this account"},
	} {
		if page = b.submit(page, step.button, step.values); !strings.Contains(page, step.want) {
			t.Fatalf("%s: the page lacks %q:\n%s", step.button, step.want, page)
		}
	}
}

// TestTwoRegions submits a form from an open page after another page has selected a different region.
func TestTwoRegions(t *testing.T) {
	b := open(t)
	b.Jar = must(cookiejar.New(nil))(t)
	page := b.submit(b.get("/console/apis"), "Switch", url.Values{"region": {"eu-west-1"}})
	if !strings.Contains(page, "123456789012</bdi> · eu-west-1") {
		t.Errorf("the page does not name the account and eu-west-1: %v", page)
	}
	form := url.Values{"_operation": {"apigateway create-rest-api"}, "name": {"orders"}}
	request := must(http.NewRequestWithContext(t.Context(), http.MethodPost, b.url+"/console/do", strings.NewReader(form.Encode())))(t)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	request.Header.Set("X-Postern-Scope", "123456789012/us-west-2") // as console.js does
	b.read(must(b.Do(request))(t), http.StatusOK)
	if strings.Contains(b.get("/console/apis"), "orders") {
		t.Error("the API is in the region of the other page")
	}
	b.submit(b.get("/console/apis"), "Switch", url.Values{"region": {"us-west-2"}})
	if !strings.Contains(b.get("/console/apis"), "orders") {
		t.Error("the API is not in the region of its page")
	}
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

// TestRefusal checks that a rejected form shows the service's own error message.
func TestRefusal(t *testing.T) {
	b := open(t)
	for _, test := range []struct {
		form   url.Values
		status int
		want   string
	}{
		{url.Values{"_operation": {"apigateway create-rest-api"}, "minimum_compression_size": {"many"}}, http.StatusBadRequest, "minimum_compression_size: &#34;many&#34; must be a number"},
		{url.Values{"_operation": {"apigateway delete-rest-api"}, "rest_api_id": {"abcde12345"}}, http.StatusNotFound, "Invalid API identifier specified"},
		{url.Values{"_operation": {"s3 rb"}}, http.StatusBadRequest, "There is no operation"},
	} {
		answer, err := b.PostForm(b.url+"/console/do", test.form)
		if err != nil {
			t.Fatal(err)
		}
		if page := b.read(answer, test.status); !strings.Contains(page, test.want) {
			t.Errorf("%v: the page lacks %q:\n%s", test.form, test.want, page)
		}
	}
}

// BenchmarkPages requests pages while 1,000 APIs exist.
func BenchmarkPages(b *testing.B) {
	site := open(b)
	for i := range 1000 {
		answer, err := site.PostForm(site.url+"/console/do", url.Values{"_operation": {"apigateway create-rest-api"}, "_next": {"/console/usage-plans"}, "name": {fmt.Sprintf("service-%04d", i)}})
		if err != nil {
			b.Fatal(err)
		}
		site.read(answer, http.StatusOK)
	}
	api := regexp.MustCompile(`/console/apis/[a-z0-9]{10}`).FindString(site.get("/console/apis"))
	for name, path := range map[string]string{"list": "/console/apis", "api": api, "network": "/console/network"} {
		b.Run(name, func(b *testing.B) {
			size := 0
			for b.Loop() {
				request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, site.url+path, nil)
				if err != nil {
					b.Fatal(err)
				}
				request.Header.Set("Accept-Encoding", "gzip")
				answer, err := site.Do(request)
				if err != nil {
					b.Fatal(err)
				}
				size = len(site.read(answer, http.StatusOK))
			}
			b.ReportMetric(float64(size)/1000, "KB")
		})
	}
}
