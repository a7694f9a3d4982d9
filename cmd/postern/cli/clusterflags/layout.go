// Package clusterflags has the flags that describe a temporary cluster, for `postern run` and the chaos commands.
package clusterflags

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dnsprop/propagation"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Layout contains the flags that describe a temporary or simulated cluster.
type Layout struct {
	Nodes           int            `default:"3" help:"Control-plane nodes of the temporary or simulated cluster. These flags override the cluster that an experiment states." placeholder:"N"`
	Edges           int            `default:"2" help:"Edges of that cluster." placeholder:"N"`
	DNSProfile      string         `name:"dns-profile" help:"How fast DNS changes propagate in that cluster: instant, fast, aws or hostile. In an experiment, they take 100 ms by default, and answers have a TTL of 2 s." placeholder:"NAME"`
	DNSProfileFile  string         `name:"dns-profile-file" help:"YAML file with a custom profile, instead of --dns-profile." placeholder:"FILE" type:"path"`
	DNSSpeed        *float64       `name:"dns-speed" help:"Speed of that cluster's DNS clock: 60 runs a minute in a second. The default is 1." placeholder:"N"`
	MaxStaleness    []string       `help:"How long that cluster's edges serve without contact to the nodes: 30s for all edges, or edge2=30s for one. 0 means no bound." placeholder:"[EDGE=]DURATION"`
	ElectionTimeout *time.Duration `help:"How long that cluster's followers wait for a silent leader. The default is 1s." placeholder:"DURATION"`
	Strict          *bool          `negatable:"" help:"Let that cluster refuse what AWS refuses, which is the default. With --no-strict, it only warns."`
	cli.FunctionFlags
	Account

	// Arguments holds the command line.
	Arguments []string `kong:"-"`
	// Typed lists the flags on the command line, which override a file even if they have their default values.
	Typed []string `kong:"-"`
	// bounds is the parsed MaxStaleness, or nil.
	bounds experiment.StalenessBounds
	// dns holds the profile of DNSProfile or DNSProfileFile.
	dns *adminv1.Settings
}

// AfterApply is called by kong.
func (l *Layout) AfterApply(parsed *kong.Context) error {
	l.Arguments = parsed.Args
	for _, step := range parsed.Path {
		if step.Flag != nil && !step.Resolved {
			l.Typed = append(l.Typed, step.Flag.Name)
		}
	}
	return nil
}

// NeedsNewCluster reports whether the command line has a flag that cannot be compared with a running cluster.
func (l *Layout) NeedsNewCluster() bool {
	return slices.ContainsFunc(l.Typed, func(flag string) bool { return flag == "strict" || flag == "existing" || flag == "other-services" })
}

// CheckLayout returns an error if a flag is out of range.
func (l *Layout) CheckLayout() error {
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

func (l *Layout) readDNSProfile() (err error) {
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

func (l *Layout) parseBounds() error {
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

// Overrides returns what the flags state about the cluster.
func (l *Layout) Overrides() experiment.Cluster {
	c := experiment.Cluster{DNSProfile: l.dns.GetDnsProfile(), CustomDNS: l.dns.GetCustomDnsProfile(), MaxStaleness: l.bounds}
	c.FunctionConcurrency = int(l.FunctionConcurrency)
	if l.Nodes != experiment.DefaultNodes || slices.Contains(l.Typed, "nodes") {
		c.Nodes = l.Nodes
	}
	if l.Edges != experiment.DefaultEdges || slices.Contains(l.Typed, "edges") {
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

// NewCluster describes the temporary or simulated cluster for an experiment.
func (l *Layout) NewCluster(e *experiment.Experiment) (experiment.Cluster, error) {
	c := e.ClusterWith(l.Overrides())
	return c, l.bounds.CheckEdges(c.Edges)
}

// Start starts a temporary cluster of real processes in a new directory. The function end stops it, and removes that directory.
func (l *Layout) Start(ctx context.Context, g *cli.Globals, c experiment.Cluster, dir string) (end func() error, err error) {
	binary, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("find the postern binary: %w", err)
	}
	if err := l.ReadExisting(g); err != nil {
		return nil, err
	}
	l.WarnAboutStacks(g)
	layout := chaos.LayoutOf(c)
	layout.OtherServices = l.OtherServices.String()
	layout.Settings.Strict = l.Strict
	// As under `postern check`, a stack continues past the resources that Postern lacks.
	layout.Settings.SkipUnknown = new(true)
	if end, err = chaos.StartTemporaryCluster(ctx, binary, dir, layout, nil); err != nil {
		return nil, err
	}
	if err := l.enter(ctx, g, dir); err != nil {
		return nil, errors.Join(err, end())
	}
	return end, nil
}
