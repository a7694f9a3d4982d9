// Package api has the commands that work on whole APIs.
package api

// Commands are the commands `postern api …`.
type Commands struct {
	Example  exampleCmd       `cmd:"" help:"Print an example OpenAPI file."`
	Import   importCmd        `cmd:"" longrunning:"" help:"Make or change an API as an OpenAPI file says, and deploy it."`
	Diff     diffCmd          `cmd:"" help:"Say what an OpenAPI file would change at a stage, and who would gain or lose access."`
	List     listCmd          `cmd:"" help:"List the APIs and their stages."`
	Balancer balancerCommands `cmd:"" help:"Say where the load balancers of VPC links are."`
}

// Help is shown by `postern api --help`.
func (Commands) Help() string {
	return `Examples:
  postern api import shop.yaml
  postern api import shop.yaml --watch    # again whenever the file is saved
  postern api diff shop.yaml prod         # what that would change at the stage prod`
}
