// Package run contains the command `postern run`, which runs a program against a team's whole system.
package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/cli/clusterflags"
	"github.com/posternhq/postern/cmd/postern/cli/holding"
	"github.com/posternhq/postern/cmd/postern/cli/vpchost"
	"github.com/posternhq/postern/cmd/postern/cli/with"
	"github.com/posternhq/postern/deploy/project"
	"github.com/posternhq/postern/internal/fault"
)

// Command is the command `postern run`.
type Command struct {
	Files []string `arg:"" optional:"" name:"file" help:"OpenAPI definitions, CloudFormation or SAM templates, and projects. The default is postern.yaml. The program and its arguments follow after --."`

	Fault         []string `env:"-" sep:"none" help:"Inject this fault while the program runs, as postern fault add does. Repeatable." placeholder:"FAULT"`
	MinHits       *int64   `env:"-" help:"Fail if a fault has fewer hits. The default is 1." placeholder:"N"`
	From          string   `env:"-" once:"" help:"Where the program runs: a VPC, an EC2 instance or a server (its id or name), onprem or internet. The default is the project's key from, the only VPC with an execute-api endpoint, or the default VPC." placeholder:"CALLER"`
	Subnet        string   `env:"-" once:"" help:"Subnet of the program; the VPC's first one by default." placeholder:"ID"`
	SecurityGroup []string `env:"-" help:"Security groups of the program; the VPC's default group by default." placeholder:"ID"`
	Route         []string `env:"-" help:"VPCs that an onprem program has a route to." placeholder:"VPC"`
	with.VarFlag
	Keep   bool     `env:"-" help:"Keep the temporary cluster running after the program, until Ctrl-C."`
	Dir    string   `env:"-" locates:"nothing" xor:"cluster" help:"Use the cluster of postern cluster up in this directory, and deploy nothing." placeholder:"DIR" type:"path"`
	API    []string `env:"-" name:"api" xor:"cluster" help:"Use the running cluster at this URL, and deploy nothing." placeholder:"URL"`
	CAFile string   `name:"api-ca" env:"POSTERN_API_CA,AWS_CA_BUNDLE" help:"CA certificate for an https URL of --api." placeholder:"FILE"`
	clusterflags.Layout

	program []string
	faults  []fault.Fault
	// files is nil if there are none.
	files *project.Files
}

// Help is shown by `postern run --help`.
func (Command) Help() string {
	return `Starts a temporary cluster of real processes, brings your files up, runs the program inside the VPC, and removes
everything. Unless flags say otherwise, the DNS profile is instant, and the cluster has one node and one edge. If a --fault
acts on Postern's own processes, it has three nodes and two edges.

Examples:
  postern run shop.yaml -- curl -sS '{{url}}/pets'
  postern run shop.yaml --fault 'api shop POST /orders reset first 1' -- pytest
  postern run -- pytest                     # with postern.yaml
  postern run --dir lab -- pytest           # on the cluster of postern cluster up --dir lab --with postern.yaml

An OpenAPI definition becomes a private API with the stage test, behind an endpoint in the default VPC. A template becomes a
stack. A project deploys with your own tool, and starts your servers (docs/reference/project.md):

  deploy: terraform init && terraform apply -auto-approve
  servers:
    cache: {run: redis-server --port $PORT, port: 6379}
    orders: {run: node orders.js, port: 8080, subnets: [private-a, private-b], target-group: orders}

The program and the servers get each API's URL in a variable: SHOP_URL for the API shop, or SHOP_PROD_URL if it has
several stages. In the program's arguments, {{url}} is the URL of the only stage. The program's AWS clients and postern
commands call the cluster. If the program fails, the last lines list the requests that were refused or have failed, the APIs that
it cannot reach, and the servers' last output.

Exit codes:
  the program's  Normally.
  1              The program has passed, but a fault did not affect it, or a server has exited by itself.
  2              The system could not start.`
}

func (c *Command) Run(ctx context.Context, g *cli.Globals) error {
	if err := c.prepare(g); err != nil {
		return err
	}
	s := &session{Command: c, g: g}
	err := s.run(ctx)
	if _, isExit := errors.AsType[cli.ExitCode](err); err != nil && !isExit && !s.hasRun {
		g.Complain(err)
		return cli.ExitUnknown
	}
	return err
}

// TakeProgram removes the program from the command line of `postern run`, because the parser cannot have two lists of
// arguments. It leaves other command lines unchanged.
func (c *Command) TakeProgram(args []string) []string {
	command := 0
	for command < len(args) && strings.HasPrefix(args[command], "-") {
		// The global flags have values, as in -o json, -ojson or --output=json.
		if flag := args[command]; len(flag) == 2 || strings.HasPrefix(flag, "--") && !strings.Contains(flag, "=") {
			command++
		}
		command++
	}
	separator := slices.Index(args, "--")
	if separator <= command || args[command] != "run" {
		return args
	}
	c.program = args[separator+1:]
	return args[:separator]
}

func (c *Command) isTemporary() bool { return c.Dir == "" && len(c.API) == 0 }

// prepare finds the mistakes that need no cluster.
func (c *Command) prepare(g *cli.Globals) (err error) {
	if len(c.program) == 0 {
		return cli.Usagef("name a program after --, as in: postern run shop.yaml -- pytest")
	}
	names := c.Files
	if err := cmp.Or(c.CheckLayout(), c.checkRunning(names), c.parseFaults()); err != nil {
		return cli.Usagef("%w", err)
	}
	if _, err := os.Stat(project.DefaultFile); err == nil && len(names) == 0 {
		names = []string{project.DefaultFile}
	}
	if c.files, err = c.Read(g, names); err != nil {
		return err
	}
	if _, err := exec.LookPath(c.program[0]); err != nil {
		return vpchost.StartFailure(g, c.program[0], err)
	}
	return nil
}

// checkRunning rejects what would have no effect on a running cluster.
func (c *Command) checkRunning(names []string) error {
	if c.isTemporary() {
		return nil
	}
	if len(names) > 0 {
		return fmt.Errorf("nothing is deployed to a running cluster; use `postern cluster up --with %s`", cli.Word(names[0]))
	}
	if c.Keep || !reflect.ValueOf(c.Overrides()).IsZero() || c.NeedsNewCluster() {
		return errors.New("--keep and the cluster's settings apply only to a temporary cluster; leave out --dir and --api")
	}
	return nil
}

func (c *Command) parseFaults() error {
	if c.MinHits != nil && len(c.Fault) == 0 {
		return errors.New("--min-hits needs --fault")
	}
	for _, text := range c.Fault {
		f, err := fault.Parse(text)
		if err != nil {
			return fmt.Errorf("--fault: %w", err)
		}
		if i := slices.IndexFunc(c.faults, f.Replaces); i >= 0 {
			return fmt.Errorf("--fault %q would replace %q, because they have the same target", f, c.faults[i])
		}
		c.faults = append(c.faults, f)
	}
	return holding.CheckMinHits(c.MinHits)
}
