package api

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/cmd/postern/api/rollout"
	"github.com/posternhq/postern/cmd/postern/cli"
)

type rolloutCmd struct {
	cli.Client
	cli.Regional
	Stage string `arg:"" name:"api/stage" help:"The API's id or name, and the stage, such as shop/prod."`

	Steps       []float64     `default:"5,25,100" help:"Percentages of requests that the new deployment gets, step by step."`
	Hold        time.Duration `default:"30s" help:"Minimum time for which each step is watched."`
	MinRequests uint64        `default:"100" help:"Successful requests that the new deployment must serve in each step."`
	Timeout     time.Duration `default:"5m" help:"Revert if a step is still undecided this long after --hold has passed."`
	Tolerance   float64       `default:"0" help:"Accepted rise of denials and of 5xx responses, in percentage points."`
	Deployment  string        `xor:"what" placeholder:"ID" help:"Roll out an existing deployment instead of the API's current definition."`
	Revert      bool          `xor:"what" help:"Only revert the stage's unfinished rollout."`
}

// Help is shown by `postern api rollout --help`.
func (rolloutCmd) Help() string {
	return `Deploys the API's current definition as the stage's canary, and gives the canary more requests step by step. Each step
compares the denials and 5xx responses of the new and the old deployment at all edges. If they rise, the command reverts
and names the cause. The command sends no requests itself, so the stage needs traffic.

Ctrl-C reverts. If the command is killed, the stage stays at the current step, and the same command resumes there.
Exit code 0: the stage serves the new deployment; 1: denials or 5xx responses rose, or an error occurred; 2: there was no
verdict, for example because of too little traffic or an edge that did not report.

Examples:
  postern api rollout shop/prod
  postern api rollout shop/prod --steps 1,10,50,100 --hold 2m --min-requests 1000
  postern api rollout shop/prod --revert`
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
	return nil
}

func (c *rolloutCmd) Run(ctx context.Context, g *cli.Globals) error {
	name, err := parseStageName(c.Stage)
	if err != nil {
		return err
	}
	if err := c.check(); err != nil {
		return err
	}
	config, err := c.AWSIn(ctx, c.Region)
	if err != nil {
		return err
	}
	gateway := apigateway.NewFromConfig(config)
	id, err := findGiven(ctx, gateway, name.API)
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
		Limits:     rollout.Limits{MinRequests: c.MinRequests, Tolerance: c.Tolerance / 100},
		Notice:     progress.note,
		Progress:   progress.step,
	})
	progress.end()
	if err != nil {
		return fmt.Errorf("%s: %w", c.Stage, explained(err))
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, report)
	} else {
		printRollout(g.Stdout, report)
	}
	switch {
	case report.Error != "", report.Outcome == rollout.Regressed:
		return cli.ExitCouldNot
	case report.Outcome == rollout.Inconclusive, report.Outcome == rollout.Abandoned:
		return inconclusive
	case report.Outcome == rollout.Withdrawn && len(report.Unconfirmed) > 0:
		// Some edges may still send requests to the deployment that the user wants to be rid of.
		return inconclusive
	}
	return nil
}
