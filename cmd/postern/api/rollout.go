package api

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/chaos/rollout"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/aws/restapis"
)

type rolloutCmd struct {
	cli.Gate
	cli.Doubts
	cli.Client
	cli.Regional
	Stage string `arg:"" name:"api/stage" help:"The API's id or name, and the stage, such as shop/prod, or the stage's URL."`

	Steps       []float64     `type:"percent" default:"5,25,100" help:"Percentages of requests that the new deployment gets, step by step."`
	Hold        time.Duration `default:"30s" help:"Minimum time for which each step is watched."`
	MinRequests uint64        `default:"100" help:"Successful requests that the new deployment must serve in each step, and for each changed method."`
	Timeout     time.Duration `limit:"" default:"5m" help:"Revert if a step is still undecided this long after --hold has passed."`
	Tolerance   float64       `type:"percent" default:"0" help:"Accepted fall of each method's share of successes, in percentage points."`
	Deployment  string        `xor:"what" placeholder:"ID" help:"Roll out an existing deployment instead of the API's current definition."`
	Revert      bool          `xor:"what" help:"Only revert the stage's unfinished rollout."`

	AllowUntested []string `placeholder:"METHOD" help:"Changed methods that may have too little traffic, such as 'GET /pets/{id}', or all."`
	Ignore        []string `placeholder:"METHOD" help:"Methods whose requests are not compared, because they are meant to fail from now on."`
}

// Help is shown by `postern api rollout --help`.
func (rolloutCmd) Help() string {
	return `Deploys the API's current definition as the stage's canary, and gives the canary more requests step by step.
If a method gets more errors or redirects, the command reverts and names the cause. The command sends no requests
itself, so every changed method needs traffic.

Examples:
  postern api rollout shop/prod
  postern api rollout shop/prod --steps 1,10,50,100 --hold 2m --min-requests 1000
  postern api rollout shop/prod --allow-untested 'DELETE /orders/{id}'
  postern api rollout shop/prod --revert

Exit codes:
  0  Every step passed, and every edge serves the new deployment.
  1  The new deployment is worse.
  2  Evidence is missing, --accept does not name a doubt, or an error occurred.

Ctrl-C reverts. If the command is killed, the stage stays at the current step, and the same command resumes there. A
deployment that may admit more callers, for example because it removes an authorizer, gets no request unless --accept
names that doubt.

The command does not compare bodies, headers, latencies or different 2xx statuses, and does not test callers that send
no request. With --min-requests 100, a fall of the successes by less than 10 percentage points can go unnoticed.`
}

func (c *rolloutCmd) check() error {
	if err := rollout.CheckSteps(c.Steps); err != nil {
		return cli.Usagef("--steps: %w, as in 5,25,100", err)
	}
	switch {
	case c.Hold < 0:
		return cli.Usagef("--hold %v: must not be negative", c.Hold)
	case c.Timeout <= 0:
		return cli.Usagef("--timeout %v: must be more than 0", c.Timeout)
	case c.MinRequests == 0:
		return cli.Usagef("--min-requests 0: must be at least 1, because a step without requests proves nothing")
	case !(c.Tolerance >= 0 && c.Tolerance < 100):
		return cli.Usagef("--tolerance %v: must be at least 0 and less than 100", c.Tolerance)
	}
	for _, method := range c.AllowUntested {
		if method != rollout.AllMethods && !isMethodName(method) {
			return cli.Usagef("--allow-untested %q: must be a verb and a resource, such as 'GET /pets/{id}', or all", method)
		}
	}
	for _, method := range c.Ignore {
		if !isMethodName(method) {
			return cli.Usagef("--ignore %q: must be a verb and a resource, such as 'GET /pets/{id}'", method)
		}
	}
	return nil
}

// isMethodName reports whether a name has the form "GET /pets".
func isMethodName(name string) bool {
	verb, _, found := strings.Cut(name, " /")
	return found && slices.Contains([]string{"ANY", "DELETE", "GET", "HEAD", "OPTIONS", "PATCH", "POST", "PUT"}, verb)
}

func (c *rolloutCmd) Run(ctx context.Context, g *cli.Globals) error {
	name, err := c.FindStage(ctx, &c.Region, c.Stage)
	if err != nil {
		return err
	}
	if len(name.Path) > 1 {
		cli.Fprintf(g.Stderr, "The rollout covers the whole stage %s, not only %s.\n", name.Stage, name.Path)
	}
	if err := c.check(); err != nil {
		return err
	}
	config, err := c.AWSIn(ctx, c.Region)
	if err != nil {
		return err
	}
	gateway := apigateway.NewFromConfig(config)
	id, err := restapis.Find(ctx, gateway, name.API)
	if err != nil {
		return err
	}
	admin, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()

	progress := newProgress(g)
	perform := rollout.Run
	if c.Revert {
		perform = rollout.Revert
	}
	report, err := perform(ctx, rollout.Config{
		Gateway:    gateway,
		Admin:      admin,
		Nodes:      c.API,
		API:        id,
		Stage:      name.Stage,
		Deployment: c.Deployment,
		Steps:      c.Steps,
		Hold:       c.Hold,
		Timeout:    c.Timeout,
		Limits: rollout.Limits{
			MinRequests:   c.MinRequests,
			Tolerance:     c.Tolerance / 100,
			AllowUntested: c.AllowUntested,
			Ignore:        c.Ignore,
		},
		Accept:   c.Accept,
		Notice:   progress.note,
		Progress: progress.step,
	})
	progress.end()
	if err != nil {
		return fmt.Errorf("%s: %w", c.Stage, restapis.Explained(err))
	}
	cli.WarnOfUnusedAccepts(g, c.Accept, report.Evidence)
	if g.Output == "json" {
		cli.JSON(g.Stdout, report)
	} else {
		printRollout(g.Stdout, report)
	}
	return cli.ExitCodeOf(report.Evidence)
}
