// Package api contains the commands that work on whole APIs.
package api

// Commands are the commands `postern api …`.
type Commands struct {
	Example  exampleCmd       `cmd:"" help:"Print an example OpenAPI file."`
	Import   importCmd        `cmd:"" longrunning:"" help:"Create or update an API from an OpenAPI file, and deploy it."`
	Diff     diffCmd          `cmd:"" help:"Show what an OpenAPI file would change at a stage, and who would gain or lose access."`
	Rollout  rolloutCmd       `cmd:"" help:"Deploy to a stage in steps, and revert if denials or 5xx responses rise."`
	List     listCmd          `cmd:"" help:"List the APIs and their stages."`
	Bench    benchCmd         `cmd:"" help:"Put an API under load, and report throughput, latency and decisions."`
	Balancer balancerCommands `cmd:"" help:"Register the addresses of the load balancers behind VPC links."`
}

// Help is shown by `postern api --help`.
func (Commands) Help() string {
	return `Examples:
  postern api import shop.yaml
  postern api import shop.yaml --watch    # again whenever the file is saved
  postern api diff shop.yaml prod         # what that would change at the stage prod`
}
