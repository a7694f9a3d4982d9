package chaos

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/cli/holding"
	"github.com/posternhq/postern/cmd/postern/cli/with"
	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/project"
	"github.com/posternhq/postern/internal/file/ownfolder"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

const dnsProfileFileFlag = "--dns-profile-file"

// cluster returns the directory of the cluster to test, and a function that stops the cluster if it is
// temporary.
func (c *onCluster) cluster(ctx context.Context, g *cli.Globals, e *experiment.Experiment) (dir string, end func() error, err error) {
	// Catch SIGPIPE, so that the faults are still cleaned up if the reader of the output exits.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	switch {
	case c.Dir != "":
		c.actual, err = c.runningCluster(ctx, e)
		return c.Dir, func() error { return nil }, err
	case c.api != nil:
		return c.adoptCluster(ctx, e)
	}
	if c.actual, err = c.NewCluster(e); err != nil {
		return "", nil, err
	}
	return c.startCluster(ctx, g, "")
}

var errWithRunning = errors.New("--with needs a temporary cluster; bring the files up on a running one with `postern cluster up --with`")

// checkWith returns an error if the command line names both files and a running cluster. POSTERN_CLUSTER_DIR is meant for
// other commands, and is ignored.
func (c *onCluster) checkWith() error {
	if len(c.With) == 0 {
		return nil
	}
	if slices.Contains(c.Typed, "dir") || slices.Contains(c.Typed, "api") {
		return errWithRunning
	}
	c.Dir = ""
	return nil
}

// startCluster starts the temporary cluster c.actual, and brings the files of --with up. from is as in project.Config.
func (c *onCluster) startCluster(ctx context.Context, g *cli.Globals, from string) (dir string, end func() error, err error) {
	files, err := with.Read(c.With, c.fileValues)
	if err != nil {
		return "", nil, err
	}
	// Use a temporary directory that is cleaned up even if this process is killed, because it contains the
	// key of the cluster's CA.
	own, err := ownfolder.New("postern-chaos-")
	if err != nil {
		return "", nil, err
	}
	dir = filepath.Join(own.Path, "cluster")
	if g.Output != "json" {
		dns := "a DNS server"
		if len(c.actual.Zones) > 1 {
			dns += " in each zone"
		}
		cli.Fprintf(g.Stderr, "starting a cluster of %s, %s and %s\n",
			cli.Counted(c.actual.Nodes, "node"), cli.Counted(c.actual.Edges, "edge"), dns)
	}
	stop, err := c.Start(ctx, g, c.actual, dir)
	if err != nil {
		return "", nil, errors.Join(err, own.Remove())
	}
	end = func() error { return errors.Join(stop(), own.Remove()) }
	if c.system, err = with.UpSupervised(ctx, g, files, dir, from); err != nil {
		return "", nil, errors.Join(err, end())
	}
	return dir, end, nil
}

// adoptCluster uses the cluster of --api. If that cluster has no supervisor, a stand-in takes its place.
func (c *onCluster) adoptCluster(ctx context.Context, e *experiment.Experiment) (dir string, end func() error, err error) {
	running := *c
	if found, isRunning := processes.DirAt(c.api.API); isRunning {
		running.Dir = found
		c.actual, err = running.runningCluster(ctx, e)
		return found, func() error { return nil }, err
	}
	if err := c.checkWithoutSupervisor(e); err != nil {
		return "", nil, err
	}
	c.Rate = new(0.0)
	if running.Dir, end, err = startStandIn(ctx, c.api); err != nil {
		return "", nil, err
	}
	if c.actual, err = running.runningCluster(ctx, e); err != nil {
		return "", nil, errors.Join(err, end())
	}
	return running.Dir, end, nil
}

func (c *onCluster) checkWithoutSupervisor(e *experiment.Experiment) error {
	const cause = "needs the supervisor of `postern cluster up`, which the cluster at --api lacks"
	for _, a := range e.Activities() {
		if step := a.Provider.Postern; a.IsFault() && step.Program == "" && !step.Fault.Recorded() {
			return fmt.Errorf("the step %q %s", a.Name, cause)
		}
	}
	if c.rate(0) != 0 {
		return errors.New("--rate: the built-in load " + cause)
	}
	if e.Client != nil && e.Client.NeedsURL() {
		return errors.New("{{url}} " + cause + "; give your program the URL of your own API")
	}
	return nil
}

// onSystem returns the experiment with a client that calls the system of --with.
func (c *onCluster) onSystem(e *experiment.Experiment) (_ *experiment.Experiment, err error) {
	if c.system == nil || e.Client == nil {
		return e, nil
	}
	// The runs of a series share the experiment.
	copied := *e
	copied.Client = new(*e.Client)
	*copied.Client, err = clientOnSystem(*e.Client, c.system)
	return &copied, err
}

// clientOnSystem fills in the place and the URL that a client leaves open.
func clientOnSystem(client experiment.Client, system *project.System) (_ experiment.Client, err error) {
	if client.From == "" {
		if client.From, err = system.From(); err != nil {
			return client, err
		}
	}
	if client.NeedsURL() && system.HasAPI() {
		client.URL, err = system.URL()
	}
	return client, err
}

// runningCluster describes the cluster of --dir. It returns an error if the experiment or a flag asks for another one.
func (c *onCluster) runningCluster(ctx context.Context, e *experiment.Experiment) (experiment.Cluster, error) {
	actual, err := chaos.DescribeCluster(ctx, c.Dir)
	if err != nil {
		return actual, err
	}
	if c.NeedsNewCluster() {
		return actual, errors.New("--strict, --existing and --other-services apply to a temporary cluster; " +
			"pass them to `postern cluster up`")
	}
	wanted := c.Overrides()
	// Generated faults suit any cluster.
	if !c.drawn {
		wanted = wanted.Or(e.Cluster)
	}
	if actual.FunctionConcurrency == 0 && wanted.FunctionConcurrency == function.DefaultConcurrency {
		wanted.FunctionConcurrency = 0
	}
	if unmet := wanted.Unmet(actual); unmet != "" {
		return actual, fmt.Errorf("the run asks for %s, but the cluster in %s has %v; "+
			"without --dir and POSTERN_CLUSTER_DIR, the run starts the cluster that it needs", unmet, c.Dir, actual)
	}
	return actual, nil
}

// layoutFlags returns the flags that override an experiment's cluster.
func (c *onCluster) layoutFlags() (f flags) {
	given := c.Overrides()
	if given.Nodes != 0 {
		f = append(f, "--nodes", strconv.Itoa(c.Nodes))
	}
	if given.Edges != 0 {
		f = append(f, "--edges", strconv.Itoa(c.Edges))
	}
	if c.DNSProfile != "" {
		f = append(f, "--dns-profile", c.DNSProfile)
	}
	if c.DNSProfileFile != "" {
		f = append(f, dnsProfileFileFlag, c.DNSProfileFile)
	}
	if c.DNSSpeed != nil {
		f = append(f, "--dns-speed", fmt.Sprint(*c.DNSSpeed))
	}
	if given.MaxStaleness != nil {
		f = append(f, "--max-staleness", strings.Join(c.MaxStaleness, ","))
	}
	if c.ElectionTimeout != nil {
		f = append(f, "--election-timeout", c.ElectionTimeout.String())
	}
	if c.Strict != nil && slices.Contains(c.Typed, "strict") {
		f = append(f, map[bool]string{true: "--strict", false: "--no-strict"}[*c.Strict])
	}
	if c.FunctionConcurrency != 0 {
		f = append(f, "--function-concurrency", fmt.Sprint(c.FunctionConcurrency))
	}
	for _, file := range c.With {
		f = append(f, "--with", file)
	}
	return append(f, c.AccountFlags()...)
}

// prepareRunning lets a cluster that others have used recover from their faults, and explains what {{url}} means there.
func prepareRunning(ctx context.Context, g *cli.Globals, api cli.Client, dir string, e *experiment.Experiment) error {
	supervisor, err := processes.Find(dir)
	if err != nil {
		return err
	}
	admin, closeConn, err := api.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	if err := (holding.Cluster{Admin: admin, Supervisor: supervisor}).AwaitRecovery(ctx); err != nil {
		return err
	}
	if e.Client != nil && e.Client.NeedsURL() && g.Output != "json" {
		cli.Fprintln(g.Stderr, "note: on a running cluster, {{url}} is a built-in API. Your own APIs are in variables such as SHOP_URL.")
	}
	return nil
}

// withURLs adds the variables of the cluster's APIs to a program's environment.
func withURLs(ctx context.Context, api cli.Client, environment []string) []string {
	const patience = 5 * time.Second
	admin, closeConn, err := api.Admin()
	if err != nil {
		return environment
	}
	defer closeConn()
	// An experiment may begin on a cluster without a leader, or without any node. It then has no variables.
	ctx, cancel := context.WithTimeout(vpcclient.Stale(ctx), patience)
	defer cancel()
	system, _ := project.Describe(ctx, admin, "")
	return system.WithURLs(environment)
}
