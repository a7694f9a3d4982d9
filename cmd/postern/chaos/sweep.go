package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/sweep"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/cli/clusterflags"
	"github.com/posternhq/postern/cmd/postern/cli/with"
	"github.com/posternhq/postern/deploy/project"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/junit"
)

type sweepCmd struct {
	cli.Gate
	cli.Client
	resultFiles
	with.Flags
	URL     string   `arg:"" help:"The URL to call, or API/STAGE with an optional path. It may be omitted before a program."`
	Command []string `arg:"" optional:"" help:"Your own client and its arguments, after --."`

	From          string   `once:"" help:"Where the client runs: a VPC or an EC2 instance (its id, Name tag or logical ID), onprem or internet. It is required, except with --with." placeholder:"CALLER"`
	Subnet        string   `once:"" help:"Subnet of the client; the VPC's first one by default." placeholder:"ID"`
	SecurityGroup []string `help:"Security groups of the client; the VPC's default group by default." placeholder:"ID"`
	Route         []string `help:"VPCs that an onprem client has a route to." placeholder:"VPC"`

	Method      string   `once:"" short:"X" help:"HTTP method of the request; GET by default."`
	Header      []string `short:"H" sep:"none" help:"Header of the request. Repeatable." placeholder:"'NAME: VALUE'"`
	Body        string   `help:"Body of the request." placeholder:"TEXT"`
	Sign        bool     `help:"Sign the request with the AWS CLI's access key and region."`
	As          string   `help:"Name or ARN of the role or user with which your program signs the request." placeholder:"IDENTITY"`
	ClientCache string   `help:"DNS cache of the client, as for postern vpc exec, such as jvm." placeholder:"CACHE"`
	Persistent  bool     `help:"Start the program once. It must print a line for each request, which begins with ok or a 2xx status on success."`

	Only         []fault.Kind         `help:"Kinds of failure to try: zone, region, endpoint, target, function, peering or attachment. The default is all." placeholder:"KIND"`
	Accept       []string             `help:"Failures and doubts to accept, by the names that the sweep prints, such as function:orders." placeholder:"NAME"`
	MaxRecovery  time.Duration        `once:"" default:"5m" help:"Longest acceptable recovery time, on the DNS clock."`
	Interval     time.Duration        `help:"Time between two requests. The default is 100ms. For a program, it is twice the time of the first run, from 250ms to 2s." placeholder:"DURATION"`
	Timeout      time.Duration        `help:"Time after which a request has failed. The default is 2s, or 10s for a program." placeholder:"DURATION"`
	Dir          string               `env:"POSTERN_CLUSTER_DIR" help:"Directory of a cluster of postern cluster up, in place of --api." placeholder:"DIR" type:"path"`
	Surroundings clusterflags.Account `embed:""`

	// system is set once the files of --with are up.
	system *project.System
}

// AfterApply is called by kong.
func (c *sweepCmd) AfterApply(parsed *kong.Context) error {
	namesCluster := func(step *kong.Path) bool {
		return step.Flag != nil && !step.Resolved && (step.Flag.Name == "api" || step.Flag.Name == "dir")
	}
	describesAccount := func(step *kong.Path) bool {
		return step.Flag != nil && !step.Resolved && (step.Flag.Name == "existing" || step.Flag.Name == "other-services")
	}
	switch {
	case len(c.With) == 0 && c.From == "":
		return errors.New("missing flags: --from=CALLER")
	case len(c.With) == 0 && slices.ContainsFunc(parsed.Path, describesAccount):
		return errors.New("--existing and --other-services need --with; for a running cluster, pass them to the command that starts it")
	case len(c.With) > 0 && slices.ContainsFunc(parsed.Path, namesCluster):
		return errWithRunning
	}
	return nil
}

// startCluster starts a temporary cluster with the files of --with. Its DNS has AWS's delays, on a faster clock.
func (c *sweepCmd) startCluster(ctx context.Context, g *cli.Globals) (end func() error, err error) {
	const dnsSpeed = 30
	temporary := onCluster{Flag: c.Flag, fileValues: c.Var}
	temporary.Account = c.Surroundings
	temporary.actual = experiment.Cluster{Nodes: 1, Edges: experiment.DefaultEdges, DNSProfile: "aws", DNSSpeed: dnsSpeed}
	if c.Dir, end, err = temporary.startCluster(ctx, g, c.From); err != nil {
		return nil, err
	}
	c.system = temporary.system
	if c.From, err = c.system.From(); err == nil && strings.Contains(c.URL, "{{url}}") {
		var url string
		url, err = c.system.URL()
		c.URL = strings.ReplaceAll(c.URL, "{{url}}", url)
	}
	if err != nil {
		return nil, errors.Join(err, end())
	}
	return end, nil
}

// Help is shown by `postern chaos sweep --help`.
func (sweepCmd) Help() string {
	return `Finds the zones, regions and resources that a request depends on, and takes each down in turn while a client
sends the request. Each failure is saved as an experiment.

Examples:
  postern chaos sweep --from clients https://api.shop.example/orders
  postern chaos sweep --from clients --accept endpoint:Endpoint,function:orders https://api.shop.example/orders
  postern chaos sweep --from clients --only zone,region --max-recovery 4m --junit sweep.xml https://api.shop.example/orders
  postern chaos sweep --with postern.yaml shop/prod/orders
  postern chaos sweep --from clients -- curl -fsS -m 2 --retry 2 https://api.shop.example/orders
  postern chaos sweep --from clients --persistent https://api.shop.example/orders -- java -jar client.jar

Exit codes:
  0  The application survived every outage that was tried.
  1  The application did not recover from an outage within --max-recovery.
  2  Evidence is missing, --accept does not name a doubt, or the machine was overloaded.

With a program, each run is one request, and exit code 0 is a success. Runs can overlap. If the request needs headers or
a signature, also describe them with -H and --as, so that the sweep can follow its path.

Health checks and DNS caches take minutes. For AWS's times with a short wait, start the cluster with
--dns-profile aws --dns-speed 30. With --with, the sweep starts such a cluster itself, and brings your files up on it.

A sweep says nothing about other requests and callers, the bodies of responses, calls that the application does not
make meanwhile, several failures at once, partial failures, or the return after a failure. The built-in client has no
retries and no open connections.`
}

// Validate is called by kong.
func (c *sweepCmd) Validate() error {
	for _, kind := range c.Only {
		if !slices.Contains(sweep.Kinds, kind) {
			return fmt.Errorf("--only %q: must be zone, region, endpoint, target, function, peering or attachment", kind)
		}
	}
	if c.MaxRecovery < 0 || c.MaxRecovery > 24*time.Hour {
		return errors.New("--max-recovery must be 0 to 24h")
	}
	return c.checkPaths()
}

func (c *sweepCmd) client() experiment.Client {
	client := experiment.Client{
		From:           c.From,
		Subnet:         c.Subnet,
		SecurityGroups: c.SecurityGroup,
		Routes:         c.Route,
		Method:         strings.ToUpper(c.Method),
		Headers:        c.Header,
		As:             c.As,
		Body:           c.Body,
		Sign:           c.Sign,
		Cache:          c.ClientCache,
		URL:            c.URL,
		Command:        c.Command,
		Persistent:     c.Persistent,
		Interval:       c.Interval,
		Timeout:        c.Timeout,
	}
	if !strings.Contains(c.URL, "://") {
		client.URL = ""
		client.Command = append([]string{c.URL}, c.Command...)
	}
	return client
}

// resolveURL completes a target that lacks a scheme, unless the argument is a program.
func (c *sweepCmd) resolveURL(ctx context.Context) error {
	if _, err := os.Stat(c.URL); err == nil || strings.HasPrefix(c.URL, ".") {
		return nil
	}
	api, err := clientOf(c.Client, c.Dir)
	if err != nil {
		return err
	}
	to := api.Destination(ctx, "", c.URL)
	if to.URL == "" && to.Stage == "" {
		return nil
	}
	c.URL, err = api.URLOf(ctx, to, cmp.Or(strings.ToUpper(c.Method), "GET"))
	return err
}

func (c *sweepCmd) Run(ctx context.Context, g *cli.Globals) error {
	if err := c.begin(); err != nil {
		return err
	}
	if len(c.With) > 0 {
		end, err := c.startCluster(ctx, g)
		if err != nil {
			return err
		}
		defer func() { complainIf(g, end()) }()
	}
	if err := c.resolveURL(ctx); err != nil {
		return err
	}
	client, err := clientOnSystem(c.client(), c.system)
	if err != nil {
		return err
	}
	if problem := client.Problem(); problem != "" {
		return cli.Usagef("%s", problem)
	}
	out, err := folder(c.Out, "sweep")
	if err != nil {
		return err
	}
	shown := newLive(g)
	defer shown.end()
	step := ""
	app, end, err := openApplication(ctx, g, c.Client, c.Dir, application.Config{
		Client:   client,
		Accept:   c.Accept,
		Progress: func(text string) { shown.status(step + text) },
	})
	if err != nil {
		return err
	}
	defer end()
	if app.DNSSpeed() == 1 {
		shown.say("health checks and DNS caches run in real time; `postern dns clock --speed 10` shortens the next sweep")
	}
	result, err := sweep.Run(ctx, sweep.Config{
		Application: app,
		Only:        c.Only,
		Accept:      c.Accept,
		MaxRecovery: c.MaxRecovery,
		Out:         out,
		Begin:       func(f fault.Fault, n, total int) { step = fmt.Sprintf("%d/%d %s: ", n, total, f) },
		End:         func(row sweep.Row) { shown.say("%s%s", step, row.Verdict) },
	})
	shown.end()
	if err == nil && c.JUnit != "" {
		err = junit.Write(c.JUnit, suiteOfSweep(result, time.Since(shown.began)))
	}
	if err != nil {
		return err
	}
	var failures []string
	for _, row := range result.Rows {
		failures = append(failures, row.Name)
	}
	cli.WarnOfUnusedAccepts(g, c.Accept, result.Evidence, failures...)
	if g.Output == "json" {
		cli.JSON(g.Stdout, result)
	} else {
		printSweep(g, result)
	}
	return cli.ExitCodeOf(result.Evidence)
}

func printSweep(g *cli.Globals, r *sweep.Result) {
	cli.Fprintf(g.Stdout, "%s from %s\n", r.Request, r.From)
	if r.DNSSpeed != 1 {
		cli.Fprintf(g.Stdout, "times are on the DNS clock, which runs at %g times real time\n", r.DNSSpeed)
	}
	var calls []string
	for _, d := range r.Dependencies {
		if d.SeenIn != "" && !slices.Contains(calls, d.SeenIn) {
			calls = append(calls, d.SeenIn)
			cli.Fprintln(g.Stdout, d.SeenIn)
		}
	}
	rows := [][]string{{"FAILURE", "RESULT", "FAILED", "RECOVERY", "ATTEMPTS"}}
	for _, row := range r.Rows {
		rows = append(rows, append([]string{row.NamedFault, string(row.Verdict)}, row.Figures()...))
	}
	cli.Fprintln(g.Stdout)
	cli.Table(g.Stdout, rows)
	for _, row := range r.Rows {
		if row.Verdict == sweep.NotSurvived || row.Verdict == sweep.Inconclusive {
			cli.Fprintf(g.Stdout, "\n%s: %s.\n", row.NamedFault, row.Cause)
		}
	}
	cli.Fprintf(g.Stdout, "\nreport: %s\n\n", r.Report)
	cli.PrintEvidence(g.Stdout, r.Evidence)
}

// suiteOfSweep returns a JUnit suite with one test case for each failure.
func suiteOfSweep(r *sweep.Result, took time.Duration) junit.Suite {
	suite := junit.Suite{Name: r.Request, Time: took.Seconds(), Warnings: "Not covered:\n" + strings.Join(r.Evidence.NotCovered, "\n")}
	for _, row := range r.Rows {
		one := junit.Case{Name: row.NamedFault, Class: string(row.Kind)}
		switch cause := (&junit.Message{Message: row.Cause}); row.Verdict {
		case sweep.NotSurvived:
			one.Failure = cause
		case sweep.Inconclusive:
			one.Error = cause
		case sweep.RemovesCaller, sweep.Accepted:
			one.Skipped = &junit.Message{Message: cmp.Or(row.Cause, string(row.Verdict))}
		}
		suite.Add(one)
	}
	if r.Evidence.Status() == evidence.Missing && suite.Errors == 0 {
		suite.Add(junit.Case{Name: "the sweep has a result", Class: "run", Error: &junit.Message{Message: r.Evidence.Summary()}})
	}
	addDoubts(&suite, r.Evidence)
	return suite
}
