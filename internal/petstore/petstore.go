// Package petstore holds the example API of the manual, which `postern api example` prints and the console
// offers to create.
package petstore

import _ "embed"

// Name is the name of the API.
const Name = "petstore"

// Definition is the API's OpenAPI definition. It is a copy of docs/petstore.yaml, because go:embed cannot
// read outside the package.
//
//go:generate cp ../../docs/petstore.yaml petstore.yaml
//go:embed petstore.yaml
var Definition string
