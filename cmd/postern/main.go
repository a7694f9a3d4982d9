// Command postern is the whole product: it runs a control-plane node, an edge
// or a DNS server, or all of them on one machine, and it contains the commands
// that operate them.
//
// Each group of commands has its own package below this one. Commands parse
// flags, compose the Run methods of the packages that do the work, and print
// results. They contain no other logic.
package main

import (
	"context"
	"io"
	"os"

	// Containers often lack CA certificates, which calls of HTTPS backends need.
	_ "golang.org/x/crypto/x509roots/fallback"

	"github.com/posternhq/postern/cmd/postern/admin"
	"github.com/posternhq/postern/cmd/postern/api"
	"github.com/posternhq/postern/cmd/postern/chaos"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/cluster"
	"github.com/posternhq/postern/cmd/postern/demo"
	"github.com/posternhq/postern/cmd/postern/dns"
	"github.com/posternhq/postern/cmd/postern/doctor"
	"github.com/posternhq/postern/cmd/postern/fault"
	"github.com/posternhq/postern/cmd/postern/function"
	"github.com/posternhq/postern/cmd/postern/issuer"
	"github.com/posternhq/postern/cmd/postern/policy"
	"github.com/posternhq/postern/cmd/postern/role"
	"github.com/posternhq/postern/cmd/postern/stack"
	"github.com/posternhq/postern/cmd/postern/template"
	"github.com/posternhq/postern/cmd/postern/vpc"
	"github.com/posternhq/postern/internal/start"
	"github.com/posternhq/postern/internal/vpc/intercept"
)

// commands are in the order of the help.
type commands struct {
	Dev      role.Dev          `longrunning:"" help:"Run a whole cluster on loopback, in one process."`
	Demo     demo.Command      `longrunning:"" help:"Show the life of a private API, step by step, on a temporary cluster."`
	Server   role.Server       `longrunning:"" help:"Run a control-plane node."`
	Edge     role.Edge         `longrunning:"" help:"Run an edge, which serves API calls."`
	DNS      dnsCommands       `name:"dns" help:"Run, inspect and control the DNS server."`
	Console  admin.Console     `help:"Print a link to the cluster's web pages, which signs you in."`
	Status   admin.Status      `help:"Show the version of every node and place, and its lag."`
	Top      admin.Top         `help:"Show the cluster, renewed each second."`
	Logs     admin.Logs        `help:"Show what a stage has logged about its requests."`
	Doctor   doctor.Command    `help:"Find the usual troubles of this machine and of a cluster, and say how to solve each."`
	Wait     admin.Wait        `help:"Wait until every edge and resolver shows a version."`
	API      api.Commands      `name:"api" help:"Make APIs from OpenAPI files."`
	Policy   policy.Commands   `help:"Check, evaluate and compare policies. No cluster is needed."`
	Template template.Commands `help:"Try mapping templates. No cluster is needed."`
	Stack    stack.Commands    `help:"Compare CloudFormation templates with what is deployed."`
	Cluster  cluster.Commands  `help:"Run a cluster of real processes on this machine, and break it."`
	Fault    fault.Commands    `help:"Break name servers of any cluster, and links, disks and more of one of real processes."`
	Chaos    chaos.Commands    `help:"Run experiments, and judge the cluster by its guarantees."`
	Function function.Commands `help:"Run Lambda functions for your APIs, or say where they run."`
	Issuer   issuer.Commands   `help:"Say whose tokens the authorizers of your APIs accept."`
	VPC      vpc.Commands      `name:"vpc" help:"Run programs as clients inside a VPC."`
	Admin    admin.Commands    `help:"Manage nodes, places and accounts, and read the audit log."`

	Version    versionCmd    `help:"Print the version."`
	Explain    helpCmd       `name:"help" help:"Show the help of a command."`
	Completion completionCmd `help:"Print a script that completes commands in a shell."`
}

// dnsCommands are a role and its tools.
type dnsCommands struct {
	Serve role.DNS `cmd:"" longrunning:"" default:"withargs" help:"Run the DNS server."`
	dns.Commands
}

// Help is shown by `postern --help`.
func (commands) Help() string {
	return `Start with one of these:
  postern demo    # see a private API work, step by step
  postern dev     # run a cluster for your own AWS clients

Flags that can also be set by an environment variable name it in their help. Commands that call a cluster sign their calls with
the access key that the AWS CLI would use, from the environment or a profile.

Exit codes: 0 for success, 1 for a failure, 2 for invalid arguments.`
}

func main() {
	os.Exit(int(run(cli.UntilSignal(context.Background()), os.Args[1:], os.Stdout, os.Stderr)))
}

// run runs a command, and returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) cli.ExitCode {
	word := ""
	if len(args) > 0 {
		word = args[0]
	}
	var err error
	switch word {
	case vpc.PassWord:
		start.Over()
		err = intercept.Pass(os.NewFile(3, "calls"))
	case completeWord:
		err = printCandidates(stdout, args[1:])
	default:
		return cli.Run(ctx, &commands{}, fault.Arguments(helpArguments(args)), stdout, stderr)
	}
	if err != nil {
		cli.Fprintf(stderr, "postern: %v\n", err)
		return cli.ExitCouldNot
	}
	return cli.ExitDid
}
