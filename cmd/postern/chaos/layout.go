package chaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/dnsprop/propagation"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const dnsProfileFileFlag = "--dns-profile-file"

// layout contains the flags that describe a temporary or simulated cluster.
type layout struct {
	Nodes           int            `default:"3" help:"Control-plane nodes of the temporary or simulated cluster. These flags override the cluster that an experiment states." placeholder:"N"`
	Edges           int            `default:"2" help:"Edges of that cluster." placeholder:"N"`
	DNSProfile      string         `name:"dns-profile" help:"How fast DNS changes propagate in that cluster: instant, fast, aws or hostile. By default they take 100 ms, and answers have a TTL of 2 s." placeholder:"NAME"`
	DNSProfileFile  string         `name:"dns-profile-file" help:"YAML file with a custom profile, instead of --dns-profile." placeholder:"FILE" type:"path"`
	DNSSpeed        *float64       `name:"dns-speed" help:"Speed of that cluster's DNS clock: 60 runs a minute in a second. The default is 1." placeholder:"N"`
	MaxStaleness    []string       `help:"How long that cluster's edges serve without contact to the nodes: 30s for all edges, or edge2=30s for one. 0 means no bound." placeholder:"[EDGE=]DURATION"`
	ElectionTimeout *time.Duration `help:"How long that cluster's followers wait for a silent leader. The default is 1s." placeholder:"DURATION"`
	Strict          *bool          `negatable:"" help:"Let that cluster refuse what AWS refuses, which is the default. With --no-strict, it only warns."`
	cli.FunctionFlags

	// arguments holds the command line.
	arguments []string
	// typed lists the flags on the command line, which override a file even if they have their default values.
	typed []string
	// bounds is the parsed MaxStaleness, or nil.
	bounds experiment.StalenessBounds
	// dns holds the profile of DNSProfile or DNSProfileFile.
	dns *adminv1.Settings
}

// AfterApply is called by kong.
func (l *layout) AfterApply(parsed *kong.Context) error {
	l.arguments = parsed.Args
	for _, step := range parsed.Path {
		if step.Flag != nil && !step.Resolved {
			l.typed = append(l.typed, step.Flag.Name)
		}
	}
	return nil
}

// checkLayout returns an error if a flag is out of range.
func (l *layout) checkLayout() error {
	switch {
	case l.Nodes < 1 || l.Nodes > experiment.MaxNodes:
		return fmt.Errorf("--nodes %d: must be 1 to %d", l.Nodes, experiment.MaxNodes)
	case l.Edges < 1 || l.Edges > experiment.MaxEdges:
		return fmt.Errorf("--edges %d: must be 1 to %d", l.Edges, experiment.MaxEdges)
	case l.DNSSpeed != nil && !(*l.DNSSpeed >= 1 && *l.DNSSpeed <= experiment.MaxDNSSpeed):
		return fmt.Errorf("--dns-speed %g: must be 1 to %d", *l.DNSSpeed, experiment.MaxDNSSpeed)
	}
	if l.ElectionTimeout != nil {
		if err := experiment.CheckElectionTimeout(*l.ElectionTimeout); err != nil {
			return fmt.Errorf("--election-timeout %v: %w", *l.ElectionTimeout, err)
		}
	}
	if err := l.readDNSProfile(); err != nil {
		return err
	}
	return l.parseBounds()
}

func (l *layout) readDNSProfile() (err error) {
	settings := cli.Settings{DNSProfileFile: l.DNSProfileFile}
	if l.DNSProfile != "" {
		settings.DNSProfile = &l.DNSProfile
		if _, err := propagation.ResolveProfile(l.DNSProfile, nil); err != nil {
			return errors.New("--dns-profile: " + err.Error())
		}
	}
	l.dns, err = settings.Record()
	return err
}

func (l *layout) parseBounds() error {
	if len(l.MaxStaleness) > 0 {
		l.bounds = experiment.StalenessBounds{}
	}
	for _, entry := range l.MaxStaleness {
		edge, bound, named := strings.Cut(entry, "=")
		if !named {
			edge = experiment.AllEdges
			bound = entry
		}
		if err := l.bounds.Set(edge, bound); err != nil {
			return fmt.Errorf("--max-staleness: %w", err)
		}
	}
	return nil
}

// overrides returns what the flags state about the cluster.
func (l *layout) overrides() experiment.Cluster {
	c := experiment.Cluster{DNSProfile: l.dns.GetDnsProfile(), CustomDNS: l.dns.GetCustomDnsProfile(), MaxStaleness: l.bounds}
	c.FunctionConcurrency = int(l.FunctionConcurrency)
	if l.Nodes != experiment.DefaultNodes || slices.Contains(l.typed, "nodes") {
		c.Nodes = l.Nodes
	}
	if l.Edges != experiment.DefaultEdges || slices.Contains(l.typed, "edges") {
		c.Edges = l.Edges
	}
	if l.DNSSpeed != nil {
		c.DNSSpeed = *l.DNSSpeed
	}
	if l.ElectionTimeout != nil {
		c.ElectionTimeout = experiment.Milliseconds(*l.ElectionTimeout)
	}
	return c
}

// newCluster describes the temporary or simulated cluster for an experiment.
func (l *layout) newCluster(e *experiment.Experiment) (experiment.Cluster, error) {
	c := e.ClusterWith(l.overrides())
	return c, l.bounds.CheckEdges(c.Edges)
}

// runningCluster describes the cluster of --dir. It returns an error if the experiment or a flag asks for another one.
func (c *onCluster) runningCluster(ctx context.Context, e *experiment.Experiment) (experiment.Cluster, error) {
	actual, err := chaos.DescribeCluster(ctx, c.Dir)
	if err != nil {
		return actual, err
	}
	if slices.Contains(c.typed, "strict") {
		return actual, errors.New("--strict and --no-strict apply to a temporary cluster; change a running one with `postern admin settings`")
	}
	wanted := c.overrides()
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
func (l *layout) layoutFlags() (f flags) {
	given := l.overrides()
	if given.Nodes != 0 {
		f = append(f, "--nodes", strconv.Itoa(l.Nodes))
	}
	if given.Edges != 0 {
		f = append(f, "--edges", strconv.Itoa(l.Edges))
	}
	if l.DNSProfile != "" {
		f = append(f, "--dns-profile", l.DNSProfile)
	}
	if l.DNSProfileFile != "" {
		f = append(f, dnsProfileFileFlag, l.DNSProfileFile)
	}
	if l.DNSSpeed != nil {
		f = append(f, "--dns-speed", fmt.Sprint(*l.DNSSpeed))
	}
	if l.bounds != nil {
		f = append(f, "--max-staleness", strings.Join(l.MaxStaleness, ","))
	}
	if l.ElectionTimeout != nil {
		f = append(f, "--election-timeout", l.ElectionTimeout.String())
	}
	if l.Strict != nil && slices.Contains(l.typed, "strict") {
		f = append(f, map[bool]string{true: "--strict", false: "--no-strict"}[*l.Strict])
	}
	if l.FunctionConcurrency != 0 {
		f = append(f, "--function-concurrency", fmt.Sprint(l.FunctionConcurrency))
	}
	return f
}
