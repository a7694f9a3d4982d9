// Package stack contains the commands about CloudFormation stacks.
package stack

// Commands are the commands `postern stack …`.
type Commands struct {
	List listCmd `cmd:"" help:"List the stacks and their statuses."`
	Diff diffCmd `cmd:"" help:"Show what a template or the output of cdk synth would change, and who would gain or lose access."`
}

// Help is shown by `postern stack --help`.
func (Commands) Help() string {
	return `To deploy a stack, use aws cloudformation, CDK, SAM or the Serverless Framework with Postern as the endpoint.

Examples:
  postern stack diff cdk.out
  postern stack diff shop.yaml --stack shop --parameter Stage=prod`
}
