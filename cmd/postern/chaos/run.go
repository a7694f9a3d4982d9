package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/series"
	"github.com/posternhq/postern/chaos/userprogram"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/cli/clusterflags"
	"github.com/posternhq/postern/cmd/postern/cli/vpchost"
	"github.com/posternhq/postern/cmd/postern/cli/with"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/project"
	"github.com/posternhq/postern/internal/evidence"
)

// onCluster contains the flags of commands that run experiments.
type onCluster struct {
	cli.Gate
	cli.Doubts
	clusterflags.Layout
	with.Flag
	Dir string `env:"POSTERN_CLUSTER_DIR" help:"Directory of a running cluster (see postern cluster up). By default the experiment runs on a new, temporary cluster." placeholder:"DIR" type:"path"`
	resultFiles
	Verbose bool     `short:"v" help:"Show every step and table on a terminal, as in a pipe."`
	Rate    *float64 `help:"Requests per second that the load sends to each service. 0 disables the load and the verdicts. The default is 20, or 2 with --sim." placeholder:"N"`
	Seed    uint64   `default:"1" help:"Seed of the random choices. The jitter and shares of outages and DNS faults have no seed." placeholder:"N"`
	// again contains the flags that repeat this run, except --seed and --rate.
	again flags
	// mask hides the secrets in what is saved to repeat this run.
	mask experiment.Mask
	// drawn is true if the faults were chosen at random. The target of such a fault may already have been
	// killed or paused by another fault.
	drawn bool
	// isControl is true for the runs of a series whose faults have no strength.
	isControl bool
	// isCompared is true for the runs of a series with --max-worse.
	isCompared bool
	// thresholds holds the parsed values of --threshold.
	thresholds []series.Threshold
	// actual describes the cluster of real processes, once the method cluster has returned.
	actual experiment.Cluster
	// api is set if the command line names the cluster with --api.
	api *cli.Client
	// fileValues holds the values of the placeholders in the files of --with, as NAME=VALUE.
	fileValues []string
	// system is set once the files of --with are up.
	system *project.System
	// told, if set, gets each result that is printed.
	told func(*chaos.Result)
}

// Validate is called by kong.
func (c *onCluster) Validate() error {
	if rate := c.rate(0); math.IsNaN(rate) || rate < 0 || rate > experiment.MaxRate {
		return fmt.Errorf("--rate %g: must be 0 to %d", rate, experiment.MaxRate)
	}
	if err := cmp.Or(c.CheckLayout(), c.checkWith()); err != nil {
		return err
	}
	return c.checkPaths()
}

// verdictConfig returns the flags that decide how any kind of run is judged.
func (c *onCluster) verdictConfig() verdict.Config {
	return verdict.Config{
		Drawn:           c.drawn,
		IsControl:       c.isControl,
		IsCompared:      c.isCompared,
		Accept:          c.Accept,
		JudgeThresholds: series.JudgeOf(c.thresholds),
	}
}

// clusterFlags returns the flags with which a command repeats the run on the same cluster, or on an equal temporary cluster.
func (c *onCluster) clusterFlags() flags {
	if c.Dir != "" {
		return append(c.layoutFlags(), "--dir", c.Dir)
	}
	if c.api != nil {
		return append(c.layoutFlags(), "--api", strings.Join(c.api.API, ","))
	}
	return c.layoutFlags()
}

// usualRate is the default of --rate for a cluster of real processes.
const usualRate = 20

// rate returns the value of --rate, or usual if the flag was not given.
func (c *onCluster) rate(usual float64) float64 {
	if c.Rate == nil {
		return usual
	}
	return *c.Rate
}

// thresholdFlag holds the limits that judge a run.
type thresholdFlag struct {
	Threshold []string `sep:"none" help:"Exit with 1 unless a figure stays within a limit, as in 'own errors during < 1%', 'own p95 during < 300ms' or 'writes recovery <= 3s', and with 2 if it was not measured. A figure names the requests, a statistic and a period (docs/reference/chaos.md)." placeholder:"'FIGURE < LIMIT'"`
}

type runCmd struct {
	onCluster
	simulated
	reading
	strategies
	repeated
	cli.Client
	ownProgram
	thresholdFlag
	File      string            `arg:"" optional:"" help:"Experiment file in Chaos Toolkit's format (YAML or JSON), or the name of a built-in experiment (see postern chaos list). Several files run one after another."`
	Command   []string          `arg:"" optional:"" help:"Your own client and its arguments, after --. {{url}} stands for a private API, and $${NAME} for a variable."`
	Fault     []string          `sep:"none" help:"Inject this fault instead of running a file. Further faults begin 3 s apart, and all end together." placeholder:"FAULT"`
	For       time.Duration     `default:"5s" help:"How long the last --fault lasts. The default grows if a threshold's percentile needs more requests." placeholder:"DURATION"`
	Variables map[string]string `name:"var" help:"Value of a setting of the experiment, or of a placeholder in the files of --with. NAME:TYPE=VALUE sets its type: int, float, bool or json." placeholder:"NAME=VALUE"`
	// moreFiles holds the files after the first.
	moreFiles []string
	// generated takes the place of File and Fault for `chaos random`.
	generated *generated
}

// Help is shown by `postern chaos run --help`.
func (runCmd) Help() string {
	return `Checks the hypothesis, runs the method and the rollbacks, and checks the hypothesis again. Meanwhile,
built-in clients put the cluster under load, and their responses are checked against the guarantees
(docs/internals/guarantees.md).

Examples:
  postern chaos run leader-killed
  postern chaos run shop.yaml
  postern chaos run experiments/*.yaml --junit results.xml
  postern chaos run --fault 'process edges kill' -- curl -fsS -m 1 '{{url}}'
  postern chaos run --fault 'api all status 503 30%' --threshold 'own errors during < 1%' -- ./client '{{url}}'
  postern chaos run --fault 'dns all servfail' --persistent -- python3 -u client.py '{{url}}'
  postern chaos run --fault 'process edge1 pause' --vary retries=0,1,3 -- curl -fsS -m 1 --retry '${retries}' '{{url}}'
  postern chaos run --fault 'disk leader slow ${d}' --vary d=10ms,100ms,1s
  postern chaos run --fault 'process leader pause' --vary election-timeout=300ms,1s --repeat 10 --sim
  postern chaos run shop.yaml --repeat 10 --baseline last-week --max-worse 25%
  postern chaos run cut.yaml --sim --seeds 1000
  postern chaos run --with postern.yaml --fault 'process orders-1 kill' -- node client.mjs
  postern chaos run shop.yaml --dir ./lab --var url=http://127.0.0.1:9000 --junit results.xml

Exit codes:
  0  The run observed everything that it lists as required.
  1  The hypothesis, a threshold or a guarantee was violated, or a process exited unexpectedly.
  2  Evidence is missing, --accept does not name a doubt, or an error occurred.

Each run of your program is one request, and exit code 0 is a success; docs/guides/chaos.md has the whole contract. Runs can
overlap. The program gets the AWS variables of the cluster. With --dir and --from, it can call your own API. Its failed requests
change the exit code only through a probe, --threshold or --max-worse.

With --with, the temporary cluster first gets your APIs and servers, as under postern run, and {{url}} is your API. With --api,
the experiment runs on that cluster. Unless postern cluster up has started it, there is no built-in load, and faults of
processes, links, disks and clocks are refused. An experiment that postern chaos sweep has saved also uses AWS_ENDPOINT_URL.

An experiment that cuts the leader off for 20 seconds:

  title: The shop survives a lost leader
  extensions: [{name: postern, cluster: {nodes: 5}}]
  steady-state-hypothesis:
    title: Orders are answered
    probes:
    - type: probe
      name: orders
      tolerance: 200
      provider: {type: http, url: "http://127.0.0.1:8080/orders"}
  method:
  - type: action
    name: cut the leader off
    pauses: {after: 20}
    provider: {type: postern, fault: links leader followers cut, for: 20s}`
}

// Validate is called by kong.
func (c *runCmd) Validate() error {
	switch {
	case c.For < verdict.Brief:
		return fmt.Errorf("--for %v: a fault must last for at least a second", c.For)
	case c.MaxWorse != nil && *c.MaxWorse > 0 && *c.MaxWorse < 1:
		return fmt.Errorf("--max-worse %g: must be 0, or a percentage of at least 1, such as 25%%", *c.MaxWorse)
	case c.MaxWorse != nil && c.Baseline == "":
		return errors.New("--max-worse needs --baseline")
	}
	return errors.Join(c.onCluster.Validate(), c.check(&c.onCluster), c.valid())
}

// checkSource returns an error unless the command names either a file or faults.
func (c *runCmd) checkSource() error {
	switch {
	case c.File == "" && len(c.Fault) == 0:
		return errors.New("name an experiment (see postern chaos list), or a fault with --fault")
	case c.File != "" && len(c.Fault) > 0:
		return fmt.Errorf("%q: --fault replaces the experiment's file; put a fault or a list that contains spaces in quotes", c.File)
	}
	return nil
}

func (c *runCmd) Run(ctx context.Context, g *cli.Globals) error {
	if err := cmp.Or(c.separateProgram(c.Arguments), c.checkSource()); err != nil {
		return cli.Usagef("%w", err)
	}
	if err := c.begin(); err != nil {
		return err
	}
	if err := c.checkWith(); err != nil {
		return cli.Usagef("%w", err)
	}
	if slices.Contains(c.Typed, "api") {
		c.api = &c.Client
	}
	if c.File != "" && slices.Contains(c.Typed, "for") {
		return cli.Usagef("--for needs --fault; in a file, each fault has its own duration")
	}
	if len(c.moreFiles) > 0 {
		return c.runFiles(ctx, g)
	}
	if c.isSeries() {
		return c.runSeries(ctx, g)
	}
	return c.runOnce(ctx, g)
}

// runOnce runs one experiment, and returns its exit code as an error.
func (c *runCmd) runOnce(ctx context.Context, g *cli.Globals) error {
	p, err := c.prepare(g)
	if err != nil {
		return err
	}
	e := p.experiment
	if c.Sim {
		return p.simulate(ctx, g, c.simulated, p.simulation())
	}
	if e.TestsApplication() {
		cfg := chaos.Config{Experiment: e, Variables: p.variables, Judged: p.verdictConfig(), Command: p.command}
		return p.runOnApplication(ctx, g, c.name(), p.text, cfg)
	}
	dir, end, err := p.cluster(ctx, g, e)
	if err != nil {
		return err
	}
	status, err := p.one(ctx, g, dir, c.name(), e, p.text, p.variables, p.commandOnProcesses(c.Seed))
	if err := errors.Join(err, end()); err != nil {
		return errors.Join(err, c.begin())
	}
	return cli.ExitCode(status.ExitCode())
}

// variables parses the values of --var. A name may include a type, as in NAME:TYPE.
func variables(given map[string]string) (map[string]any, error) {
	out := map[string]any{}
	for name, text := range given {
		name, kind, _ := strings.Cut(name, ":")
		value, err := experiment.ParseAsType(text, kind)
		if err != nil {
			return nil, cli.Usagef("--var %s: %w", name, err)
		}
		if _, isRepeated := out[name]; isRepeated {
			return nil, cli.Usagef("--var %s: is given twice, with different types", name)
		}
		out[name] = value
	}
	return out, nil
}

// one runs an experiment, prints its results and returns its status.
func (c *onCluster) one(
	ctx context.Context, g *cli.Globals, dir, name string,
	e *experiment.Experiment, text []byte, variables map[string]any, again string,
) (evidence.Status, error) {
	out, err := folder(c.Out, name)
	if err != nil {
		return evidence.Missing, err
	}
	result, err := c.runOnProcesses(ctx, g, text, chaos.Config{Experiment: e, Variables: variables, Cluster: dir, Out: out, Command: again})
	if err != nil {
		return evidence.Missing, err
	}
	return result.Outcome.Evidence.Status(), c.tell(g, e, result, out)
}

// runOnProcesses completes cfg with the flags, and runs its experiment, whose file has the given text.
func (c *onCluster) runOnProcesses(ctx context.Context, g *cli.Globals, text []byte, cfg chaos.Config) (*chaos.Result, error) {
	text, err := cfg.Experiment.TextOn(c.actual, text)
	if err != nil {
		return nil, err
	}
	if cfg.Experiment, err = c.onSystem(cfg.Experiment); err != nil {
		return nil, err
	}
	shown := newLive(g)
	shown.isBrief = shown.renew && !c.Verbose
	defer shown.end()
	if _, state, err := processes.Load(cfg.Cluster); err == nil && state.Addresses.Console != "" {
		shown.say("watch it, or stop it: http://%s/console/experiment", state.Addresses.API)
	}
	api, err := clientOf(cli.Client{}, cfg.Cluster)
	if err != nil {
		return nil, err
	}
	env, err := api.ProgramEnvironment(ctx)
	if err != nil {
		return nil, err
	}
	defer env.Close()
	if c.Dir != "" || c.api != nil {
		if err := prepareRunning(ctx, g, api, cfg.Cluster, cfg.Experiment); err != nil {
			return nil, err
		}
	}
	cfg.Environment = withURLs(ctx, api, env.Variables.List())
	cfg.Enter = func(ctx context.Context, place userprogram.Place) (userprogram.Host, error) {
		shown.say("checking that your program works without a fault")
		return vpchost.Entrance(g, api)(ctx, place)
	}
	cfg.Rate = c.rate(usualRate)
	if c.Rate == nil && series.NeedNoLoad(c.thresholds, cfg.Experiment) {
		shown.say("the built-in load stays off, so that all hits are your program's; --rate turns it on")
		cfg.Rate = 0
	}
	cfg.Seed = c.Seed
	cfg.Judged = c.verdictConfig()
	cfg.Judged.Cluster = &c.actual
	cfg.Replay = c.Dir == "" && c.api == nil
	cfg.Watch = shown.step
	cfg.Now = shown.show
	cfg.Judging = func() { shown.routine("checking the clients' responses against the guarantees") }
	cfg.CleaningUp = func() func(error) {
		shown.say("deleting the built-in load's resources")
		return func(err error) {
			if err != nil {
				g.Complain(err)
			}
		}
	}
	// Save the flags at the start, so that even a killed run can be repeated.
	cfg.Begun = func() error {
		loadFlags := flags{"--seed", fmt.Sprint(c.Seed), "--rate", fmt.Sprint(cfg.Rate)}
		return slices.Concat(c.again, c.layoutFlags(), loadFlags).keep(cfg.Out, text, c.mask)
	}
	return chaos.Run(ctx, cfg)
}
