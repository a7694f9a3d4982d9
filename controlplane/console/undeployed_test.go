package console_test

import (
	"strings"
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

const petstore = `
openapi: 3.0.1
info: {title: pets, version: "1"}
x-amazon-apigateway-api-key-source: HEADER
x-amazon-apigateway-request-validators: {all: {validateRequestBody: true}}
paths:
  /pets:
    get:
      security: [{token: []}]
      x-amazon-apigateway-request-validator: all
      x-amazon-apigateway-integration: {type: mock, requestTemplates: {application/json: '{"statusCode": 200}'}}
components:
  schemas: {Pet: {type: object}}
  securitySchemes:
    key: {type: apiKey, name: x-api-key, in: header}
    sigv4: {type: apiKey, name: Authorization, in: header, x-amazon-apigateway-authtype: awsSigv4}
    token:
      type: apiKey
      name: Authorization
      in: header
      x-amazon-apigateway-authtype: custom
      x-amazon-apigateway-authorizer:
        type: token
        authorizerUri: arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/arn:aws:lambda:us-west-2:123456789012:function:one/invocations
`

// TestUndeployedChanges checks that the page of an API names each change that needs a deployment.
func TestUndeployedChanges(t *testing.T) {
	const notice = "These changes are not deployed"
	for _, c := range []struct{ name, from, to, want string }{
		{name: "the same definition again"},
		{name: "another title", from: "title: pets", to: "title: animals"},
		{"authorization", "[{token: []}]", "[{sigv4: []}]", "GET /pets: other authorization"},
		{"API key", "[{token: []}]", "[{token: []}, {key: []}]", "GET /pets: other authorization"},
		{"template", "200", "403", "GET /pets: other integration"},
		{"authorizer", "function:one", "function:two", "authorizer token has changed"},
		{"validator", "validateRequestBody", "validateRequestParameters", "request validator all has changed"},
		{"model", "type: object", "type: array", "model Pet has changed"},
		{"setting", "HEADER", "AUTHORIZER", "other source of API keys"},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := open(t)
			api, err := b.gateway.ImportRestApi(t.Context(), &apigatewayv1.ImportRestApiRequest{Body: []byte(petstore)})
			if err != nil {
				t.Fatal(err)
			}
			deploy := func() {
				_, err := b.gateway.CreateDeployment(t.Context(), &apigatewayv1.CreateDeploymentRequest{RestApiId: api.GetId(), StageName: new("prod")})
				if err != nil {
					t.Fatal(err)
				}
			}
			deploy()
			changed := []byte(strings.Replace(petstore, c.from, c.to, 1))
			_, err = b.gateway.PutRestApi(t.Context(), &apigatewayv1.PutRestApiRequest{RestApiId: api.GetId(), Mode: new("overwrite"), Body: changed})
			if err != nil {
				t.Fatal(err)
			}
			page := b.get("/console/apis/" + api.GetId())
			if _, rest, shown := strings.Cut(page, notice); shown != (c.want != "") || !strings.Contains(rest, c.want) {
				t.Errorf("want the change %q, got %.300q", c.want, rest)
			}
			deploy()
			if strings.Contains(b.get("/console/apis/"+api.GetId()), notice) {
				t.Error("the notice remains after the deployment")
			}
		})
	}
}
