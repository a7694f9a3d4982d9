// Package openapi translates in both directions between OpenAPI definitions (2.0 and 3.0, JSON and YAML)
// and the content of an API. The same tables map definition fields to message fields for reading and for
// writing.
//
// The package does not check whether API Gateway allows the content: the service validates it by the rules
// of the individual operations. The package loads no external references and stores nothing. In content
// that it has read, the ID of a resource is its path, and the ID of an authorizer or a request validator is
// its name.
//
// The work spent on a definition is bounded, however often its aliases and references repeat a part.
package openapi
