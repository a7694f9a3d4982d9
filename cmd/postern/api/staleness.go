package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/staleness"
	"github.com/posternhq/postern/chaos/staleness/apichange"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/preview"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/watchdog"
)

// Staleness is the command `postern staleness`.
type Staleness struct {
	cli.Gate
	cli.Doubts
	callerFlags
	Command    []string       `arg:"" passthrough:"" help:"The program that makes the change, and its arguments, after --."`
	Expect     *string        `once:"" help:"The intended new answer: an HTTP status such as 403, or the word blocked if new connections must fail." placeholder:"STATUS"`
	ExpectBody *string        `once:"" help:"A string that the body of the new answer contains, and that of the old answer lacks." placeholder:"TEXT"`
	Max        *time.Duration `help:"Exit with code 1 if an old answer outlives the commit by more than this. For DNS names, the time is on the DNS clock." placeholder:"DURATION"`
	Domain     string         `once:"" help:"Send the request to this custom domain name, with the base path that precedes --path. The command may switch the name to another API." placeholder:"NAME[/PATH]"`
	Name       []string       `help:"Another DNS name to resolve, such as a custom domain name. Repeatable." placeholder:"NAME"`
	Interval   time.Duration  `default:"50ms" help:"Time between two requests to one edge, and between two queries for one name at one DNS server." placeholder:"DURATION"`
	For        time.Duration  `aliases:"duration" help:"Keep measuring for at least this long after the command, in case a cache delays the change at every edge. Also spelled --duration." placeholder:"DURATION"`
	Timeout    time.Duration  `limit:"" help:"Give up this long after the command. The default is 30m, or about a minute more than --max." placeholder:"DURATION"`
	SVG        string         `name:"svg" help:"Also draw the result as a chart in this file." placeholder:"FILE" type:"path"`
	History    string         `help:"Write every request to this new file, in the format of an experiment's history.jsonl." placeholder:"FILE" type:"path"`
}

// Help is shown by `postern staleness --help`.
func (Staleness) Help() string {
	return `Runs a command that changes an API, such as terraform apply. Meanwhile, it calls the API through every edge,
and resolves its names at every name server and resolver. It reports how long the old answer outlived the commit at
each place.

Examples:
  postern staleness petstore/test --expect 403 --max 2s -- aws apigateway create-deployment --rest-api-id API --stage-name test
  postern staleness shop/prod --domain api.shop.example/v1 --expect-body green -- ./switch-routing-rule.sh
  postern staleness shop/prod --from vpc-0123456789abcdef0 --path /orders --svg window.svg -- terraform apply -auto-approve

Exit codes:
  0  Every place gave a stable new answer, within --max if that is given.
  1  An old answer outlived --max or keeps returning, or --expect was not met.
  2  Evidence is missing, your command failed, or --accept does not name a doubt.

Your command's output goes to standard error. Its AWS clients call the cluster, and never get your keys for AWS.

The command measures one request of one caller, and no response stream that is already open. A rare old answer, or one
that returns after the measurement, can go unnoticed; --for prolongs the measurement.`
}

// Validate is called by kong.
func (c *Staleness) Validate() error {
	switch {
	case c.Interval < time.Millisecond || c.Interval > time.Minute:
		return fmt.Errorf("--interval %v: must be 1ms to 1m", c.Interval)
	case c.Max != nil && *c.Max < c.Interval:
		return fmt.Errorf("--max %v: samples that are %v apart cannot prove this bound; lower --interval", *c.Max, c.Interval)
	case c.For < 0 || c.Timeout < 0:
		return errors.New("--for and --timeout must not be negative")
	}
	if _, err := c.expectation(); err != nil {
		return err
	}
	if err := c.checkDomain(); err != nil {
		return err
	}
	if c.SVG != "" {
		if _, err := os.Stat(filepath.Dir(c.SVG)); err != nil {
			return fmt.Errorf("--svg %s: %w", c.SVG, err)
		}
	}
	return nil
}

// checkDomain validates --domain.
func (c *Staleness) checkDomain() error {
	u, err := url.Parse("https://" + c.Domain)
	if c.Domain != "" && (err != nil || u.Host == "" || strings.ContainsAny(c.Domain, ":?#@")) {
		return fmt.Errorf("--domain %q: must be a host name with an optional base path, such as api.example.com/v1", c.Domain)
	}
	return nil
}

// expectation parses --expect and --expect-body.
func (c *Staleness) expectation() (staleness.Expectation, error) {
	text := aws.ToString(c.Expect)
	expected := staleness.Expectation{Body: aws.ToString(c.ExpectBody), Blocked: strings.EqualFold(text, "blocked")}
	switch {
	case expected.Blocked && expected.Body != "":
		return expected, errors.New("--expect-body cannot be combined with --expect blocked, because a blocked connection has no response")
	case c.ExpectBody != nil && expected.Body == "":
		return expected, errors.New("--expect-body is empty, which every response would match")
	case expected.Blocked || c.Expect == nil:
		return expected, nil
	}
	status, err := strconv.Atoi(text)
	if err != nil || status < 200 || status > 599 {
		return expected, fmt.Errorf("--expect %q: must be an HTTP status, such as 403, or the word blocked", text)
	}
	expected.Status = status
	return expected, nil
}

// Run implements the command.
func (c *Staleness) Run(ctx context.Context, g *cli.Globals) error {
	result, verdict, err := c.measure(ctx, g)
	if err == nil && c.SVG != "" {
		err = os.WriteFile(c.SVG, []byte(result.RenderSVG(c.Max)), 0o644) // A chart is meant to be shared.
	}
	if err != nil {
		return err
	}
	cli.WarnOfUnusedAccepts(g, c.Accept, verdict)
	if g.Output == "json" {
		cli.JSON(g.Stdout, struct {
			ExitCode cli.ExitCode       `json:"exit_code"`
			Summary  string             `json:"summary"`
			Evidence evidence.Result    `json:"evidence"`
			Longest  staleness.Duration `json:"stale_ms"`
			staleness.Result
		}{cli.ExitCodeOf(verdict), verdict.Summary(), verdict, result.LongestWindow().Old, result})
	} else {
		printWindows(g, result)
		cli.PrintEvidence(g.Stdout, verdict)
	}
	return cli.ExitCodeOf(verdict)
}

// measure runs the measurement that the flags describe.
func (c *Staleness) measure(ctx context.Context, g *cli.Globals) (result staleness.Result, verdict evidence.Result, err error) {
	env, err := c.ProgramEnvironment(ctx)
	if err != nil {
		return result, verdict, err
	}
	defer env.Close()
	command, err := c.program(g, env.Variables.List())
	if err != nil {
		return result, verdict, err
	}
	expected, err := c.expectation()
	if err != nil {
		return result, verdict, err
	}
	// A revocation needs a request that works now. Any other command may be about to deploy the request's method.
	useSavedMethods := expected.Status < http.StatusBadRequest && !expected.Blocked
	api, err := c.findAPI(ctx, useSavedMethods)
	if err != nil {
		return result, verdict, err
	}
	api.Request.IsSample = true
	if expected.Blocked && !api.Private {
		return result, verdict, cli.Usagef("--expect blocked is for private APIs, but %s is public", api.ID)
	}
	conn, closeConn, err := c.Conn()
	if err != nil {
		return result, verdict, err
	}
	defer closeConn()
	progress := newProgress(g)
	defer progress.end()
	return apichange.Measure(c.InRegion(ctx), apichange.Config{
		Caller:         c.caller(conn),
		API:            api,
		Domain:         c.Domain,
		Names:          c.Name,
		Command:        c.outsideLimit(ctx, command),
		Expected:       expected,
		Bound:          c.Max,
		Accept:         c.Accept,
		Interval:       c.Interval,
		AtLeast:        c.For,
		Timeout:        c.timeout(),
		ReadDeployment: preview.ServedDeployment,
		OpenHistory:    func(also func(history.Line)) (*history.Recorder, error) { return newHistory(c.History, also) },
		Progress:       progress.showStaleness,
	})
}

// outsideLimit wraps the user's command, which may take any time. The time limit starts again when the command ends.
func (c *Staleness) outsideLimit(ctx context.Context, command func() error) func() error {
	return func() error {
		watchdog.SetLimit(ctx, 0)
		err := command()
		watchdog.SetLimit(ctx, max(c.timeout(), c.For))
		return err
	}
}

func (c *Staleness) timeout() time.Duration {
	switch {
	case c.Timeout > 0:
		return c.Timeout
	case c.Max != nil:
		return *c.Max + time.Minute + staleness.ConfirmationTime(c.Interval)
	}
	return 30 * time.Minute
}

// program checks the user's command, and returns a function that runs it.
func (c *Staleness) program(g *cli.Globals, environment []string) (func() error, error) {
	command := c.Command
	if len(command) > 0 && command[0] == "--" {
		command = command[1:]
	}
	if len(command) == 0 {
		return nil, cli.Usagef("the command that makes the change must be given after --")
	}
	if _, err := exec.LookPath(command[0]); err != nil {
		return nil, fmt.Errorf("run %s: %w", command[0], err)
	}
	return func() error {
		run := exec.Command(command[0], command[1:]...)
		run.Env = environment
		run.Stdin = g.Stdin
		run.Stdout = g.Stderr
		run.Stderr = g.Stderr
		if err := cli.RunCommand(run); err != nil {
			// Do not wrap the error, or the program's exit code would become the measurement's.
			return fmt.Errorf("nothing was measured, because %s failed: %v", command[0], err)
		}
		return nil
	}, nil
}
