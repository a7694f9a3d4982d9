package api

import (
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/petstore"
)

type exampleCmd struct{}

// Help is shown by `postern api example --help`.
func (exampleCmd) Help() string {
	return `Prints the OpenAPI definition of petstore, the private API that the manual uses in its examples. No cluster is needed.

Examples:
  postern api example > petstore.yaml
  postern api import petstore.yaml --private --stage test`
}

func (exampleCmd) Run(g *cli.Globals) error {
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]string{"definition": petstore.Definition})
		return nil
	}
	cli.Raw(g.Stdout, petstore.Definition)
	return nil
}
