package openapi

import (
	"slices"
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestLocated(t *testing.T) {
	for _, c := range []struct {
		name  string
		given *location
		want  string
	}{
		{"an API", &location{Type: new("API")}, "type 'API'"},
		{"a resource", &location{Type: new("RESOURCE")}, "type 'RESOURCE', path '/'"},
		{"a response", &location{Type: new("RESPONSE"), Method: new("get")}, "type 'RESPONSE', path '/', method 'GET', statusCode '*'"},
		{"a method of an API", &location{Type: new("API"), Method: new("GET")}, "Invalid location specified for a documentation part: type API has no method"},
		{"a nameless header", &location{Type: new("REQUEST_HEADER")}, "Invalid location specified for a documentation part: type REQUEST_HEADER needs a name"},
		{"no verb", &location{Type: new("METHOD"), Method: new("FETCH")}, "Invalid location specified for a documentation part: the method \"FETCH\" must be a verb or *"},
		{"no status", &location{Type: new("RESPONSE"), StatusCode: new("2xx")}, "Invalid location specified for a documentation part: the statusCode \"2xx\" must be from 100 to 599 or *"},
		{"no path", &location{Type: new("METHOD"), Path: new("a")}, "Invalid location specified for a documentation part: the path \"a\" must begin with /"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l, err := Located(c.given)
			got := Place(l)
			if err != nil {
				got = err.Error()
			}
			if got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// The most specific part is the one that counts.
func TestDocumentationIsInherited(t *testing.T) {
	part := func(path, method, status string) *apigatewayv1.DocumentationPart {
		return &apigatewayv1.DocumentationPart{Location: &location{Type: new("RESPONSE"), Path: &path, Method: &method, StatusCode: &status}}
	}
	all, created, pets, pet := part("/", "*", "*"), part("/", "*", "201"), part("/pets", "*", "*"), part("/pets/{id}", "GET", "*")
	d := newDocumentation([]*apigatewayv1.DocumentationPart{all, created, pets, pet})
	for _, c := range []struct {
		path, method, status string
		want                 *apigatewayv1.DocumentationPart
	}{
		{"/", "GET", "200", all},
		{"/orders", "POST", "201", created},
		{"/pets", "POST", "201", pets},
		{"/petshops", "GET", "200", all},
		{"/pets/{id}", "GET", "200", pet},
		{"/pets/{id}", "PUT", "200", pets},
	} {
		if got := d.about(part(c.path, c.method, c.status).GetLocation()); got != c.want {
			t.Errorf("%s %s %s: %v, want %v", c.method, c.path, c.status, got, c.want)
		}
	}
}

const described = `openapi: 3.0.1
info: {title: Shop, version: "1"}
paths:
  /pets/{id}:
    get:
      summary: One pet
      tags: [pets]
      parameters: [{name: id, in: path, required: true, description: Its number}, {name: q, in: query}]
      responses:
        200: {description: The pet, headers: {X-Age: {description: In years}}}
        404: {description: 404 response}
`

// Without documentation parts, a definition's own descriptions are its documentation.
func TestDescriptionsAreDocumentation(t *testing.T) {
	got := read(t, []byte(described))
	var lines []string
	for _, m := range got.Documentation {
		lines = append(lines, Place(m.GetLocation())+" "+m.GetProperties())
	}
	if want := []string{
		`type 'METHOD', path '/pets/{id}', method 'GET' {"tags":["pets"],"summary":"One pet"}`,
		`type 'PATH_PARAMETER', path '/pets/{id}', method 'GET', name 'id' {"description":"Its number"}`,
		`type 'RESPONSE', path '/pets/{id}', method 'GET', statusCode '200' {"description":"The pet"}`,
		`type 'RESPONSE_HEADER', path '/pets/{id}', method 'GET', statusCode '200', name 'X-Age' {"description":"In years"}`,
	}; !slices.Equal(lines, want) {
		t.Errorf("got  %q\nwant %q", lines, want)
	}
	// The descriptions reappear in an export, even in an export without the extension.
	v, err := Write(got.Content, Export{Stage: "prod", Documentation: &statev1.DocumentationVersion{Parts: got.Documentation}})
	if err != nil {
		t.Fatal(err)
	}
	again := read(t, JSON(v, ""))
	if len(again.Documentation) != len(lines) || v.Get(extDocumentation) != nil {
		t.Errorf("exported: %s", JSON(v, "  "))
	}
	d, err := Parse([]byte(described), account, region)
	if err != nil {
		t.Fatal(err)
	}
	if ignored := d.API(Options{NoDocumentation: true}); len(ignored.Documentation) > 0 {
		t.Errorf("not ignored: %v", ignored.Documentation)
	}
}
