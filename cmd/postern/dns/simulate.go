package dns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dnsprop/profilefile"
	"github.com/posternhq/postern/dnsprop/resolver"
	"github.com/posternhq/postern/dnsprop/simulate"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/textfile"
)

type simulateCmd struct {
	Profile     string `aliases:"dns-profile" default:"aws" help:"DNS profile, which sets delays and TTLs: instant, fast, aws or hostile. Also spelled --dns-profile."`
	ProfileFile string `name:"profile-file" aliases:"dns-profile-file" help:"YAML file with a custom profile, instead of --profile. Also spelled --dns-profile-file." placeholder:"FILE"`
	Seed        uint64 `aliases:"dns-seed" default:"1" help:"Seed of all random values. The same seed gives the same output. Also spelled --dns-seed."`

	Changes   int             `default:"1" help:"Number of changes. Each has its own name, and all clients query all names."`
	Operation string          `enum:"associate,disassociate,reassociate" default:"associate" help:"Effect of a change: associate adds a name, disassociate removes it, reassociate removes it and adds it again after --gap."`
	Gap       time.Duration   `help:"Time between removal and addition, for --operation reassociate." placeholder:"DURATION"`
	Deploy    []time.Duration `help:"Deploy the API this long after the change. A deployment sends the change again to name servers that do not have it. Repeatable." placeholder:"DURATION"`
	Fault     []string        `sep:"none" help:"Inject a fault into one name server or all, in the syntax of postern fault add. The options are from= (time after the change, 0 by default) and for= (until the end by default), as in 'dns ns3 down:from=1m,for=10m'. Repeatable." placeholder:"FAULT[:OPTIONS]"`

	Resolvers     int    `default:"10000" help:"Number of resolvers."`
	ResolverCache string `name:"resolver-cache" help:"Cache options of the resolvers, as for --resolver of postern dev, such as ttl-min=300,negative-ttl-max=60,serve-stale=1d,prefetch." placeholder:"OPTIONS"`
	Clients       int    `help:"Number of clients, spread evenly over the resolvers. By default each resolver has one." placeholder:"N"`
	ClientCache   string `name:"client-cache" default:"none" help:"DNS cache of the clients: a name such as jvm, browser or systemd-resolved (postern vpc exec --help lists all), or how long to cache positive and negative answers, such as 30s/10s. Several take weights: jvm=3,browser=1."`

	Queries  string        `default:"1/m" help:"How often each client queries each name: a rate such as 2/m or 1/30s."`
	Periodic bool          `help:"Clients query at regular intervals. By default the intervals are random (a Poisson process)."`
	Before   time.Duration `xor:"begin" help:"Clients start to query this long before the change. By default they start with it." placeholder:"DURATION"`
	Wait     time.Duration `xor:"begin" help:"Clients start to query this long after the change. By default they start with it." placeholder:"DURATION"`
	Duration time.Duration `name:"for" aliases:"duration" default:"30m" help:"How long to simulate after the change. Also spelled --duration."`

	Sweep string `help:"Compare up to 8 values of an option of --resolver-cache, or of profile, queries or client-cache, such as negative-ttl=5,60,900. Clients send the same queries for each." placeholder:"KEY=VALUES"`
	SVG   string `name:"svg" help:"Write a chart to this file: the share of name servers, resolvers and clients that see the change, over time." placeholder:"FILE"`
	CSV   string `name:"csv" help:"Write the chart's data to this file as CSV." placeholder:"FILE"`
}

// Help is shown by `postern dns simulate --help`.
func (simulateCmd) Help() string {
	return `Reports how long a change takes to become visible to name servers, resolvers and clients, and how many
clients get wrong answers in the meantime. The simulation uses the same model as the DNS server.

Examples:
  postern dns simulate --resolvers 1000000 --before 5m
  postern dns simulate --profile aws --clients 100000 --client-cache jvm=3,browser=1 --queries 2/m --svg aws.svg
  postern dns simulate --before 1m --sweep negative-ttl=5,60,900 --svg sweep.svg --csv sweep.csv
  postern dns simulate --fault 'dns all lost' --deploy 10m
  postern dns simulate --operation disassociate --before 5m --fault 'dns ns3 lag 5m' -o json

Times in the output count from the commit of the change, on the DNS clock:

  first           time to the first answer that shows the change
  permanently     time to the answer after which all answers show the change, and none is SERVFAIL
  INSYNC          time until all name servers show the change
  NXDOMAIN        clients that got this wrong answer after the commit, and how long until their answers stayed right;
                  if the change removes a name, the wrong answer is the old address
  … after INSYNC  clients that got it although all name servers had the change, and for how long`
}

// AfterApply is called by kong. It lets a profile that is chosen on the command line override a
// profile file from --config.
func (c *simulateCmd) AfterApply(parsed *kong.Context) error {
	onCommandLine := func(name string) bool {
		return slices.ContainsFunc(parsed.Path, func(p *kong.Path) bool {
			return p.Flag != nil && p.Flag.Name == name && !p.Resolved
		})
	}
	chosen := onCommandLine("profile") || strings.HasPrefix(c.Sweep, "profile=")
	if chosen && !onCommandLine("profile-file") {
		c.ProfileFile = ""
	}
	return nil
}

// setting is one configuration to simulate. A sweep has several.
type setting struct {
	// name is empty if there is no sweep.
	name string
	cfg  simulate.Config
}

// played is the result of simulating one configuration.
type played struct {
	name string
	*simulate.Result
}

func (c *simulateCmd) Run(ctx context.Context, g *cli.Globals) error {
	settings, err := c.settings()
	if err != nil {
		return cli.Usagef("%w", err)
	}
	for _, name := range []string{c.SVG, c.CSV} {
		if _, err := os.Stat(filepath.Dir(name)); err != nil {
			return fmt.Errorf("write %s: %w", name, err)
		}
	}
	progress := simulationProgress(g, len(settings))
	var all []played
	var events uint64
	start := time.Now()
	for i, s := range settings {
		s.cfg.Workers = runtime.GOMAXPROCS(0)
		if progress != nil {
			s.cfg.Progress = func(done float64) { progress(float64(i) + done) }
		}
		r, err := simulate.Run(ctx, s.cfg)
		if err != nil {
			return err
		}
		events += r.Queries
		all = append(all, played{s.name, r})
	}
	took := time.Since(start)
	a := answerOf(c, &settings[0].cfg, all)
	for _, file := range []struct {
		name string
		text func() string
	}{
		{c.SVG, func() string { return simulationChart(c, &a, all) }},
		{c.CSV, func() string { return simulationCSV(&settings[0].cfg, all) }},
	} {
		if file.name == "" {
			continue
		}
		if err := os.WriteFile(file.name, []byte(file.text()), 0o644); err != nil {
			return err
		}
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, a)
		return nil
	}
	a.print(g)
	// Print the timing to standard error, so that standard output is identical in every run.
	cli.Fprintf(g.Stderr, "%s events in %v: %s/s\n",
		cli.Thousands(float64(events)), took.Round(time.Millisecond), cli.Thousands(float64(events)/took.Seconds()))
	return nil
}

// maxSettings is the maximum number of configurations in a sweep. More would not fit into one chart.
const maxSettings = 8

// settings returns the configurations to simulate: one for each value of --sweep, or a single one without
// that flag. An error names the flag that is invalid.
func (c *simulateCmd) settings() ([]setting, error) {
	if c.Sweep == "" {
		cfg, err := c.config(c.Profile, c.Queries, c.ClientCache, c.ResolverCache, "--resolver-cache")
		return []setting{{cfg: cfg}}, err
	}
	key, list, ok := strings.Cut(c.Sweep, "=")
	values := strings.Split(list, ",")
	if !ok || len(values) > maxSettings || slices.Contains(values, "") {
		return nil, fmt.Errorf("--sweep %q: must be a key and 1 to %d values, such as negative-ttl=5,60,900", c.Sweep, maxSettings)
	}
	var all []setting
	for _, value := range values {
		profile := c.Profile
		queries := c.Queries
		clients := c.ClientCache
		cache := c.ResolverCache
		switch key {
		case "profile":
			if profile = value; c.ProfileFile != "" {
				return nil, errors.New("--sweep profile and --profile-file can't be used together")
			}
		case "queries":
			queries = value
		case "client-cache":
			clients = value
		default:
			if cache = key + "=" + value; c.ResolverCache != "" {
				cache = c.ResolverCache + "," + cache
			}
		}
		cfg, err := c.config(profile, queries, clients, cache, "--sweep")
		if err != nil {
			return nil, err
		}
		all = append(all, setting{key + "=" + value, cfg})
	}
	return all, nil
}

// config builds the configuration of one simulation; a sweep runs several. cacheFlag is the flag to name
// in the error if the resolver options are invalid.
func (c *simulateCmd) config(profile, queries, clients, cache, cacheFlag string) (cfg simulate.Config, err error) {
	cfg = simulate.Config{
		Profile: profile, Seed: c.Seed, Changes: c.Changes, Operation: simulate.Operation(c.Operation), Gap: c.Gap, Deployments: c.Deploy,
		Resolvers: c.Resolvers, Clients: c.Clients, Periodic: c.Periodic, Begin: c.Wait - c.Before, Duration: c.Duration,
	}
	if c.Before < 0 || c.Wait < 0 {
		return cfg, fmt.Errorf("--before %v, --wait %v: must be 0 or more", c.Before, c.Wait)
	}
	cfg.Clients = cmp.Or(cfg.Clients, c.Resolvers)
	if c.ProfileFile != "" {
		text, err := textfile.Read(c.ProfileFile)
		if err != nil {
			return cfg, fmt.Errorf("--profile-file: %w", err)
		}
		if cfg.Profile, cfg.Custom, err = profilefile.Parse(text, os.DirFS(filepath.Dir(c.ProfileFile))); err != nil {
			return cfg, fmt.Errorf("--profile-file: %s:%w", c.ProfileFile, err)
		}
	}
	own := cache == ""
	if own {
		cache = cfg.Custom.GetResolver()
	}
	if cfg.Cache, err = resolver.ParseOptions(cache); err != nil {
		return cfg, fmt.Errorf("%s: %w", cacheFlag, err)
	}
	if own {
		// Ignore the profile's limit on the cache size. It matters only to real resolvers, because the
		// simulation handles one name at a time.
		cfg.Cache.Capacity = 0
	}
	if cfg.Every, err = simulate.ParseRate(queries); err != nil {
		return cfg, fmt.Errorf("--queries: %w", err)
	}
	if cfg.Mix, err = simulate.ParseMix(clients); err != nil {
		return cfg, fmt.Errorf("--client-cache: %w", err)
	}
	for _, text := range c.Fault {
		text, err := asSimulated(text)
		if err != nil {
			return cfg, fmt.Errorf("--fault: %w", err)
		}
		f, err := simulate.ParseFault(text)
		if err != nil {
			return cfg, fmt.Errorf("--fault: %w", err)
		}
		cfg.Faults = append(cfg.Faults, f)
	}
	if err := cfg.Check(); err != nil {
		return cfg, fmt.Errorf("--%w", err)
	}
	return cfg, nil
}

// asSimulated converts a fault from the syntax of `postern fault add` to that of package simulate, such as
// dns-lag@ns3:lag=5m,from=1m. It returns other text unchanged.
func asSimulated(text string) (string, error) {
	words, options, _ := strings.Cut(text, ":")
	if !strings.HasPrefix(words, "dns ") {
		return text, nil
	}
	f, err := fault.Parse(words)
	if err != nil {
		return "", err
	}
	r := fault.Record(f)
	if r.GetName()+r.GetZone() != "" {
		return "", fmt.Errorf("%q: simulated faults concern ns1 to ns4 or all, not names", text)
	}
	text = r.GetKind()
	if r.GetPlace() != "" {
		text += "@" + r.GetPlace()
	}
	all := []string{}
	if f.Time > 0 {
		all = append(all, "lag="+f.Time.String())
	}
	if options != "" {
		all = append(all, options)
	}
	if len(all) > 0 {
		text += ":" + strings.Join(all, ",")
	}
	return text, nil
}

// simulationProgress returns a function that draws a progress bar, or nil unless text output goes to a
// terminal. The function's argument is the number of simulations that are done, including a fraction for
// the current one. Any goroutine may call it.
func simulationProgress(g *cli.Globals, settings int) func(played float64) {
	if !cli.IsTerminal(g.Stderr) || g.Output != "text" {
		return nil
	}
	var drawn atomic.Int64
	return func(played float64) {
		const width = 40
		step := int64(played / float64(settings) * width)
		if before := drawn.Load(); step <= before || !drawn.CompareAndSwap(before, step) {
			return
		}
		if step == width {
			cli.Raw(g.Stderr, "\r\033[K")
			return
		}
		cli.Fprintf(g.Stderr, "\r\033[K%s", cli.Bar(int(step), width, width))
	}
}
