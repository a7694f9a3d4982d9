package console_test

import (
	"bytes"
	"mime/multipart"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

const shopDefinition = `{"openapi": "3.0.1", "info": {"title": "shop", "version": "1"},
	"components": {"schemas": {"Order": {"type": "object"}}}, "paths": {"/orders": {"get": {
	"responses": {"200": {"description": "OK"}},
	"x-amazon-apigateway-integration": {"type": "mock", "responses": {"default": {"statusCode": "200"}}}}}}}`

// upload submits the import form with a file, and returns the resulting page.
func (b *browser) upload(path, definition string, status int) string {
	b.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("file", "api.json")
	if err != nil {
		b.Fatal(err)
	}
	if _, err := file.Write([]byte(definition)); err != nil {
		b.Fatal(err)
	}
	if err := form.Close(); err != nil {
		b.Fatal(err)
	}
	answer, err := b.Post(b.url+path, form.FormDataContentType(), &body)
	if err != nil {
		b.Fatal(err)
	}
	return b.read(answer, status)
}

// linkTo returns the first link of a page that matches a regular expression.
func (b *browser) linkTo(page, pattern string) string {
	b.Helper()
	found := regexp.MustCompile(`href="(` + pattern + `)"`).FindStringSubmatch(page)
	if found == nil {
		b.Fatalf("the page has no link to %s:\n%s", pattern, page)
	}
	return found[1]
}

func (b *browser) mustShow(page string, texts ...string) {
	b.Helper()
	for _, text := range texts {
		if !strings.Contains(page, text) {
			b.Fatalf("the page lacks %q:\n%s", text, page)
		}
	}
}

// TestEditMethod uses each kind of form on a method's page, and finds the changes in the export.
func TestEditMethod(t *testing.T) {
	b := open(t)
	api := b.upload("/console/import", shopDefinition, http.StatusOK)
	page := b.get(b.linkTo(api, `[^"]*/methods/\w+/GET`))
	const path, value = "patch_operations.0.path", "patch_operations.0.value"
	for _, step := range []struct {
		button string
		values url.Values
	}{
		{"Save integration", nil},
		{"Delete integration", nil},
		{"Create integration", url.Values{"type": {"AWS"}, "uri": {"orders"}}},
		{"Create integration response", nil},
		{"Save integration", url.Values{value: {"orders:live"}}},
		{"Save method request", url.Values{value: {"AWS_IAM"}}},
		{"Add parameter", url.Values{path: {"/requestParameters/", "method.request.querystring.page"}}},
		{"Add mapping", url.Values{
			path:  {"/requestParameters/", "integration.request.header.X-Page"},
			value: {"method.request.querystring.page"},
		}},
		{"Add template", url.Values{value: {"first"}}},
		{"Save template", url.Values{value: {"second"}}},
		{"Add header", url.Values{path: {"/responseParameters/", "method.response.header.Location"}}},
		{"Add header mapping", url.Values{path: {"/responseParameters/", "method.response.header.Location"}, value: {"'here'"}}},
		{"Add response model", url.Values{value: {"Order"}}},
		{"Save integration response", nil},
		{"Create method response", url.Values{"status_code": {"404"}}},
		{"Create integration response", url.Values{"selection_pattern": {"missing.*"}}},
	} {
		page = b.submit(page, step.button, step.values)
	}
	b.mustShow(page, `href="/console/functions/orders"`, `value="orders:live"`, "Status 404")

	stage := b.linkTo(b.submit(api, "Deploy", nil), `[^"]*/stages/test`)
	b.mustShow(b.get(stage+"/export"), `"sigv4"`, `"application/json": "second"`, `"missing.*"`, `'here'`,
		`"integration.request.header.X-Page": "method.request.querystring.page"`,
		"arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:orders:live/invocations")
	page = b.submit(page, "Delete integration", nil)
	page = b.submit(page, "Create integration", url.Values{"type": {"AWS_PROXY"}, "uri": {"orders:live"}})
	// Saving succeeds only if the function's URI changes along with the transfer mode.
	page = b.submit(page, "Save integration", url.Values{"patch_operations.1.value": {"STREAM"}})
	b.mustShow(page, `value="orders:live"`, `value="STREAM" selected`)
	b.mustShow(b.submit(page, "Delete method", nil), "There is no method yet")
}

// TestStagePage merges a definition into an API, deploys it, and rolls the stage back.
func TestStagePage(t *testing.T) {
	b := open(t)
	api := b.upload("/console/import", shopDefinition, http.StatusOK)
	stage := b.linkTo(b.submit(api, "Deploy", url.Values{"description": {"first release"}}), `[^"]*/stages/test`)
	b.mustShow(b.get(stage), "deployment matches the saved API", "The edges were not examined", "first release")

	form := b.get(b.linkTo(api, `/console/import\?api=\w+`))
	b.submit(form, "Import API", url.Values{"definition": {strings.Replace(shopDefinition, "/orders", "/carts", 1)}})
	page := b.get(stage)
	b.mustShow(page, "These changes are not deployed", "/carts")
	page = b.submit(page, "Deploy", nil)
	b.mustShow(b.get(stage+"/export?format=yaml"), "/carts:", "/orders:")

	first := regexp.MustCompile(`<option id="\w+" value="(\w+)">[^<]*first release`).FindStringSubmatch(page)
	if first == nil {
		t.Fatalf("the page does not offer the first deployment:\n%s", page)
	}
	page = b.submit(page, "Change active deployment", url.Values{"patch_operations.0.value": first[1:]})
	b.mustShow(page, "These changes are not deployed", "/carts")
	page = b.submit(page, "Add variable", url.Values{
		"patch_operations.0.path":  {"/variables/", "color"},
		"patch_operations.0.value": {"green"},
	})
	b.mustShow(page, ">color<", ">green<")
	b.mustShow(b.submit(page, "Delete stage", nil), "isn’t deployed")
}

func TestImportErrors(t *testing.T) {
	b := open(t)
	b.mustShow(b.upload("/console/import", "", http.StatusBadRequest), "Choose a file")
	b.upload("/console/import", "{", http.StatusBadRequest)
	b.mustShow(b.get("/console/apis"), "There is no API")
	// The import accepts larger bodies than other forms.
	b.mustShow(b.upload("/console/import", shopDefinition+strings.Repeat(" ", 5<<20), http.StatusOK), "GET /orders")
}
