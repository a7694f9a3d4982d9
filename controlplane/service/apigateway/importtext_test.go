package apigateway

import (
	"strings"
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// A misspelled member causes a warning, and therefore an error with failonwarnings. Missing responses cause
// no warning.
func TestUnexpectedMembers(t *testing.T) {
	a := newTestAPI(t)
	for name, c := range map[string]struct{ definition, want string }{
		"no responses":       {`{"swagger": "2.0", "paths": {"/x": {"get": {"responses": {}}, "put": {}}}}`, ""},
		"extensions":         {`{"openapi": "3.0.1", "x-own": 1, "paths": {"/x": {"x-own": 1, "get": {"x-own": 1}}}}`, ""},
		"capitals":           {`{"openapi": "3.0.1", "paths": {"/x": {"GET": {}}}}`, ""},
		"of components":      {`{"openapi": "3.0.1", "components": {"shemas": "x"}}`, "components.shemas"},
		"of the definition":  {`{"openapi": "3.0.1", "pathes": {}}`, "pathes"},
		"of another version": {`{"openapi": "3.0.1", "definitions": {}}`, "definitions"},
		"of a method":        {`{"swagger": "2.0", "paths": {"/x": {"get": {"requestBody": {}}}}}`, "paths.'/x'(get).requestBody"},
		"of a parameter": {`{"openapi": "3.0.1", "paths": {"/area/{zip}": {"get": {"parameters": [{"in": "path", "name": "zip", "required": true, "type": "string"}]}}}}`,
			"paths.'/area/{zip}'(get).parameters.[zip].type"},
		"of a response": {`{"openapi": "3.0.1", "paths": {"/x": {"get": {"responses": {"200": {"desription": "x"}}}}}}`, "paths.'/x'(get).responses.200.desription"},
		"of a scheme":   {`{"openapi": "3.0.1", "components": {"securitySchemes": {"k": {"type": "apiKey", "name": "x-api-key", "inn": "header"}}}}`, "components.securitySchemes.k.inn"},
		"of a model":    {`{"swagger": "2.0", "definitions": {"A": {"propertys": {}}}}`, "definitions.A.propertys"},
	} {
		t.Run(name, func(t *testing.T) {
			if c.want != "" {
				c.want = "Parse issue: attribute " + c.want + " is unexpected"
			}
			if got := strings.Join(a.importAPI(c.definition).GetWarnings(), "\n"); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
			_, err := a.ImportRestApi(a.ctx, &apigatewayv1.ImportRestApiRequest{Body: []byte(c.definition), FailOnWarnings: new(true)})
			if (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("with failonwarnings: %v", err)
			}
		})
	}
}

// Terraform and drift detection compare the text of models and the members of authorizers.
func TestImportedPartsAreWrittenLikeAWSs(t *testing.T) {
	a := newTestAPI(t)
	id := a.importAPI(`{"swagger": "2.0", "definitions": {"user": {"description": "one", "type": "object", "additionalProperties": {}, "properties": {
		"tags": {"type": "array", "items": {"enum": ["a", 1], "type": "string"}}}, "required": ["tags"], "allOf": [{"title": "x"}, {}]}},
		"securityDefinitions": {"gate": {"type": "apiKey", "name": "Authorization", "in": "header", "x-amazon-apigateway-authtype": "custom",
		"x-amazon-apigateway-authorizer": {"type": "token", "authorizerUri": "` + functionURI("f") + `"}}}}`).GetId()
	const want = `{
  "required" : [ "tags" ],
  "type" : "object",
  "properties" : {
    "tags" : {
      "type" : "array",
      "items" : {
        "type" : "string",
        "enum" : [ "a", 1 ]
      }
    }
  },
  "additionalProperties" : { },
  "description" : "one",
  "allOf" : [ {
    "title" : "x"
  }, { } ]
}`
	if got := must(a.GetModel(a.ctx, &apigatewayv1.GetModelRequest{RestApiId: id, ModelName: "user"}))(t).GetSchema(); got != want {
		t.Errorf("model %s", got)
	}
	if all := must(a.GetAuthorizers(a.ctx, &apigatewayv1.GetAuthorizersRequest{RestApiId: id}))(t).GetItem(); len(all) != 1 || all[0].AuthorizerResultTtlInSeconds != nil {
		t.Errorf("authorizers %v", all)
	}
}

// YAML 1.1, which AWS reads, has more words for true and false than YAML 1.2.
func TestImportedWordsForTrue(t *testing.T) {
	a := newTestAPI(t)
	const definition = `openapi: 3.0.1
paths:
  /x:
    get: {parameters: [{name: a, in: query, required: yes}, {name: b, in: query, required: off}, {name: c, in: query, required: "true"}]}
components: {schemas: {A: {type: object, additionalProperties: no}}}
`
	c := a.content(a.importAPI(definition).GetId())
	got := c.GetResources()[1].GetResourceMethods()["GET"].GetRequestParameters().GetEntries()
	if !got["method.request.querystring.a"] || got["method.request.querystring.b"] || !got["method.request.querystring.c"] {
		t.Errorf("required: %v", got)
	}
	if s := c.GetModels()[0].GetSchema(); s != `{"additionalProperties":false,"type":"object"}` {
		t.Errorf("schema %s", s)
	}
	_, err := a.ImportRestApi(a.ctx, &apigatewayv1.ImportRestApiRequest{Body: []byte(strings.Replace(definition, "yes", "maybe", 1))})
	if err == nil || !strings.Contains(err.Error(), `required is "maybe": it must be true or false (line 4, column 55)`) {
		t.Error(err)
	}
}
