package openapi

import (
	"fmt"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// DefaultModels returns the models that a new API starts with, without IDs.
func DefaultModels() []*apigatewayv1.Model {
	schema := func(name, more string) string {
		return fmt.Sprintf(
			"{\n  \"$schema\" : \"http://json-schema.org/draft-04/schema#\",\n  \"title\" : \"%s Schema\",\n  \"type\" : \"object\"%s\n}",
			name, more)
	}
	return []*apigatewayv1.Model{
		{
			Name:        new("Empty"),
			Description: new("This is a default empty schema model"),
			Schema:      new(schema("Empty", "")),
			ContentType: new("application/json"),
		},
		{
			Name:        new("Error"),
			Description: new("This is a default error schema model"),
			Schema:      new(schema("Error", ",\n  \"properties\" : {\n    \"message\" : { \"type\" : \"string\" }\n  }")),
			ContentType: new("application/json"),
		},
	}
}
