package console_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/apigateway/types"
	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/internal/freeport"
	"github.com/posternhq/postern/test/poll"
)

// TestManyTabs opens more tabs than a browser has connections to one host. All tabs must work and show the changes made
// by others.
func TestManyTabs(t *testing.T) {
	chromium(t)
	l := start(t)
	tabs := []*tab{openTab(t, "http://"+l.Addresses().API)}
	for range 7 {
		tabs = append(tabs, tabs[0].beside())
	}
	for _, b := range tabs {
		b.goTo("/console/apis")
	}
	name := "orders <script>alert(1)</script>"
	apis := apigateway.New(apigateway.Options{
		BaseEndpoint: aws.String("http://" + l.Addresses().API), Region: l.region, Credentials: credentials.NewStaticCredentialsProvider("123456789012", "x", ""),
	})
	must(apis.CreateRestApi(t.Context(), &apigateway.CreateRestApiInput{Name: &name}))(t)
	for _, b := range tabs {
		if _, err := chromedp.Call(b.ctx, page.BringToFront, cdp.Empty{}); err != nil {
			t.Fatal(err)
		}
		b.until(name)
	}
}

// TestLostNode stops the cluster while a page is open, and starts another cluster in its place.
func TestLostNode(t *testing.T) {
	chromium(t)
	port, err := freeport.Find()
	if err != nil {
		t.Fatal(err)
	}
	small := local.Config{DefaultProfile: "instant", Nodes: 1, Edges: 1, API: "127.0.0.1:" + strconv.Itoa(port)}
	_, stop := run(t, small)
	b := openTab(t, "http://"+small.API)
	b.goTo("/console/apis")
	b.fill("API name", "half typed")
	b.expectDisconnections()
	stop()
	b.until("This page has lost contact with its node")
	run(t, small)
	b.until("There is no API in this account")
	for look[bool](b, "!document.getElementById('contact').hidden") {
		b.until("There is no API")
	}
	if typed := look[string](b, "document.querySelector('[name=name]').value"); typed != "half typed" {
		t.Errorf("the field has %q", typed)
	}
}

// The previews of a form describe what the user has typed, also after a change by somebody else has renewed the page.
func TestPreviewsOfTypedTextSurviveRenewal(t *testing.T) {
	chromium(t)
	l := start(t)
	b := openTab(t, "http://"+l.Addresses().API)
	b.goTo("/console/apis")
	b.fill("API name", "orders"+kb.Enter)
	b.until("Without a resource policy a private API refuses every call")
	id := strings.TrimPrefix(look[string](b, "location.pathname"), "/console/apis/")

	const effect = "Gains access"
	hasCommand := func() bool {
		return strings.Contains(look[string](b, "document.querySelector('#policy .command pre').textContent"), "GET/typed")
	}
	b.unfold("Edit")
	b.fill("Resource policy",
		`{"Statement": {"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/*/GET/typed"}}`)
	b.until(effect)
	poll.Until(t, "the command has the typed policy", hasCommand)

	keys := credentials.NewStaticCredentialsProvider("123456789012", "x", "")
	apis := apigateway.New(apigateway.Options{BaseEndpoint: &b.site, Region: l.region, Credentials: keys})
	rename := types.PatchOperation{Op: types.OpReplace, Path: aws.String("/name"), Value: aws.String("invoices")}
	must(apis.UpdateRestApi(t.Context(), &apigateway.UpdateRestApiInput{RestApiId: &id, PatchOperations: []types.PatchOperation{rename}}))(t)
	b.until("invoices")
	if text := b.text(); !strings.Contains(text, effect) {
		t.Errorf("the page has lost the effect of the typed policy:\n%s", text)
	}
	poll.Until(t, "the command still has the typed policy", hasCommand)
}
