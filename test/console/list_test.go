package console_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/deploy/local"
)

// A long list is searched, sorted and paged, and its main action stays in view.
func TestLongList(t *testing.T) {
	chromium(t)
	l, _ := run(t, local.Config{DefaultProfile: "instant", Nodes: 1, Edges: 1})
	site := "http://" + l.Addresses().API
	apis := apigateway.NewFromConfig(clientAt(site, "123456789012", "x"))
	for i := range 300 {
		must(apis.CreateRestApi(t.Context(), &apigateway.CreateRestApiInput{Name: aws.String(fmt.Sprintf("shop-%03d", i))}))(t)
	}
	b := openTab(t, site)
	b.as(1400, "light")
	b.goTo("/console/apis")
	b.until("1–25 of 300")
	if top := look[float64](b, `document.querySelector('.actions a').getBoundingClientRect().top`); top > 200 {
		t.Errorf("Create API is %.0f pixels from the top", top)
	}
	link := func(words string) { b.click("main a", "e.innerText.trim().startsWith(words)", words) }
	link("Next")
	b.until("26–50 of 300")
	b.until("shop-025")
	link("Name")
	b.until("shop-000")
	link("Name")
	b.until("shop-299")
	b.fill("Search", "SHOP-14")
	b.press("Search")
	b.until("1–10 of 10")
	if first := look[string](b, `document.querySelector('tbody a').innerText`); first != "shop-149" {
		t.Errorf("the search has lost the order: the first API is %s", first)
	}
	b.accessible("a long list")
	l.shows("apis?page=9999", "276–300 of 300")
	l.page("apis?page=-1&sort=nothing", http.StatusOK)
}
