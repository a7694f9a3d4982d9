package cluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/cli/with"
	"github.com/posternhq/postern/controlplane/api/awshttp"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/project"
	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/dnsprop"
)

type upCmd struct {
	Dir        string    `env:"POSTERN_CLUSTER_DIR" help:"Directory of the cluster, with its data and logs. By default postern/cluster in the user's cache directory, so that the commands work from any directory." placeholder:"DIR" type:"path"`
	Nodes      cli.Count `help:"Number of control-plane nodes: 1, 3 or 5. A new cluster has 3." placeholder:"N"`
	Edges      cli.Count `help:"Number of edges. A new cluster has 2." placeholder:"N"`
	DNS        cli.Count `name:"dns" help:"Number of DNS servers. A new cluster has 1, or one for each zone of --azs." placeholder:"N"`
	AZs        []string  `name:"azs" help:"Availability zones across which the processes are distributed, such as a,b or us-west-2a,us-west-2b. Each edge then serves only the endpoints in its zone. By default every edge serves all zones." placeholder:"AZ"`
	Accounts   int       `help:"Number of accounts to create, up to 5, each with an access key of its root user. The first is 123456789012, the second 444455556666." placeholder:"N"`
	Foreground bool      `help:"Stay in the foreground, and stop the cluster at Ctrl-C."`
	Ports      string    `enum:"default,auto" default:"default" help:"How to choose the ports that no flag sets: default uses the ports of postern dev, and auto picks free ports, so that several clusters can run side by side." placeholder:"default|auto"`
	Host       string    `help:"Address on which the API, the public resolver and the VPC proxy listen; 127.0.0.1 by default. 0.0.0.0 means all IPv4 and IPv6 addresses, which exposes the cluster to other containers and, through published ports, to the host. Callers are not authenticated: anyone who reaches these ports can change everything, and can make the cluster call any server that it can reach." placeholder:"IP"`
	API        string    `name:"listen-api" help:"Address of the AWS-compatible API, which forwards to a healthy node. 127.0.0.1:4780 by default." placeholder:"HOST:PORT"`
	GRPC       string    `name:"listen-grpc" help:"gRPC address of the first node. 127.0.0.1:4781 by default." placeholder:"HOST:PORT"`
	Admin      string    `name:"listen-admin" help:"Address of /readyz and of the /metrics of all processes. 127.0.0.1:4782 by default." placeholder:"HOST:PORT"`
	Resolver   string    `name:"listen-dns" help:"Address of the public resolver. 127.0.0.1:4753 by default." placeholder:"HOST:PORT"`
	DNSPort    int       `name:"authority-port" help:"First of the four consecutive ports of the name servers. 4754 by default." placeholder:"PORT"`
	Proxy      string    `name:"listen-proxy" help:"Address of the SOCKS5 and HTTP CONNECT proxy for clients inside VPCs. 127.0.0.1:4790 by default." placeholder:"HOST:PORT"`
	EdgePort   int       `name:"edge-port" help:"Port of the endpoints' addresses, and of public APIs on 127.0.0.1. 8443 by default." placeholder:"PORT"`
	ReadyFile  string    `name:"ready-file" help:"Write all addresses to this file, as JSON, when the cluster is ready." placeholder:"FILE" type:"path"`

	MaxStaleness *time.Duration `name:"max-staleness" help:"Make every edge deny all requests after this long without contact with the control plane. The cluster remembers the value, also for edges that are added later. 0 means no limit, which is the default of a new cluster." placeholder:"DURATION"`

	with.Flags
	cli.ExistingFlags
	cli.FunctionFlags
	cli.OtherServicesFlags
	cli.SecondaryFlags
	Resolvers    []string `name:"resolver" sep:";" help:"Add a resolver with its own caches and options, on the next port after those of the name servers. The names public and vpc set the options of the default resolvers. Repeatable." placeholder:"NAME:OPTIONS"`
	cli.Settings `group:"settings"`

	// files is nil without --with.
	files *project.Files
}

// load adds the existing resources and the files of --with to the running cluster.
func (c *upCmd) load(ctx context.Context, g *cli.Globals, a setup.Addresses) error {
	if err := c.LoadExistingAndAdvise(ctx, g, a.API); err != nil {
		return err
	}
	system, err := with.UpSupervised(ctx, g, c.files, c.Dir, "")
	if err == nil {
		with.Announce(g, system)
		err = setup.WriteReadyFile(c.ReadyFile, a)
	}
	return err
}

// Help is shown by `postern cluster up --help`.
func (upCmd) Help() string {
	return `Starts control-plane nodes, edges and DNS servers as separate processes, and prints their addresses and the
environment variables for AWS clients. The processes run in the background until postern cluster down.

If the directory already contains a cluster, that cluster restarts with its data and addresses. If it is running, the
command restarts the processes that have exited, and adds the given settings, accounts, existing resources and files. To
change addresses, resolvers or --max-staleness, run postern cluster down first.

Examples:
  postern cluster up
  postern cluster up --with postern.yaml                               # with your APIs and servers
  postern cluster up --nodes 5 --edges 4 --azs a,b
  postern cluster up --dir ./lab --ports auto --ready-file lab.json    # beside other clusters
  postern cluster up --foreground --host 0.0.0.0 --dir /data           # in a container, for the containers beside it` + cli.ResolverHelp
}

// Validate is called by kong.
func (c *upCmd) Validate() error {
	switch {
	case c.Nodes != 0 && c.Nodes != 1 && c.Nodes != 3 && c.Nodes != 5:
		return fmt.Errorf("--nodes %d: must be 1, 3 or 5", c.Nodes)
	case c.Edges > 64:
		return fmt.Errorf("--edges %d: must be 1 to 64", c.Edges)
	case c.DNS > 8:
		return fmt.Errorf("--dns %d: must be 1 to 8", c.DNS)
	case c.Accounts < 0 || c.Accounts > setup.MaxAccounts:
		return fmt.Errorf("--accounts %d: must be 0 to %d", c.Accounts, setup.MaxAccounts)
	case c.EdgePort < 0 || c.EdgePort > 65535:
		return fmt.Errorf("--edge-port %d: must be 0 to 65535", c.EdgePort)
	case c.MaxStaleness != nil && *c.MaxStaleness < 0:
		return fmt.Errorf("--max-staleness %s: must not be negative", *c.MaxStaleness)
	}
	if err := cli.CheckHost(c.Host, c.API, c.Proxy); err != nil {
		return err
	}
	for _, text := range c.Resolvers {
		if _, err := dnsprop.ParseNamedResolver(text); err != nil {
			return fmt.Errorf("--resolver: %w", err)
		}
	}
	return nil
}

// dnsArguments returns the flags that are passed on to the DNS servers, or nil if there are none.
func (c *upCmd) dnsArguments() (args []string) {
	for _, text := range c.Resolvers {
		args = append(args, "--resolver="+text)
	}
	for _, address := range c.Notify {
		args = append(args, "--notify="+address)
	}
	for _, prefix := range c.AllowTransfer {
		args = append(args, "--allow-transfer="+prefix.String())
	}
	return args
}

func (c *upCmd) Run(ctx context.Context, g *cli.Globals) error {
	settings, err := c.Record()
	if err != nil {
		return err
	}
	c.WarnAboutStacks(g)
	if err := c.ReadExisting(g); err != nil {
		return err
	}
	if c.files, err = c.ReadFiles(g); err != nil {
		return err
	}
	layout := processes.Layout{
		Nodes: int(c.Nodes), Edges: int(c.Edges), DNS: int(c.DNS), AZs: c.AZs, FreePorts: c.Ports == "auto", Host: c.Host,
		API:                 c.API,
		GRPC:                c.GRPC,
		Admin:               c.Admin,
		Resolver:            c.Resolver,
		Proxy:               c.Proxy,
		AuthorityPort:       c.DNSPort,
		EdgePort:            c.EdgePort,
		EdgeStaleness:       c.MaxStaleness,
		DNSArgs:             c.dnsArguments(),
		OtherServices:       c.OtherServices.String(),
		FunctionConcurrency: int(c.FunctionConcurrency),
		Settings:            settings, Accounts: c.Accounts, ReadyFile: c.ReadyFile,
	}
	binary, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the postern binary: %w", err)
	}
	if c.Dir == "" {
		if c.Dir, err = processes.DefaultDir(); err != nil {
			return err
		}
	}
	cfg := processes.SupervisorConfig{Binary: binary, Dir: c.Dir, Layout: layout}
	if c.Foreground {
		return c.runInForeground(ctx, g, cfg)
	}
	if running, err := processes.Find(c.Dir); err == nil {
		return c.again(ctx, g, running, &layout)
	}
	var loadErr error
	report := c.progress(g, func(a setup.Addresses) error {
		loadErr = c.load(ctx, g, a)
		return loadErr
	})
	if err := processes.Launch(ctx, cfg, []string{"cluster", "supervise"}, report); err != nil {
		return cli.Misused(err)
	}
	if loadErr != nil {
		return fmt.Errorf("%w\nThe cluster runs, but has only a part of these resources. Repeat the command to load the rest. %s",
			loadErr, c.ending())
	}
	return nil
}

// runInForeground runs the cluster until ctx ends, or until the existing resources fail to load.
func (c *upCmd) runInForeground(ctx context.Context, g *cli.Globals, cfg processes.SupervisorConfig) error {
	// Scripts wait for the ready file, so it must not appear before the resources.
	var readyFile string
	if len(c.Existing)+len(c.With) > 0 {
		readyFile = cfg.Layout.ReadyFile
		cfg.Layout.ReadyFile = ""
	}
	cfg.FaultRoutes = awshttp.ForSupervisor
	cfg.CleanUp = chaos.CleanUpLoads
	s, err := processes.NewSupervisor(cfg)
	if err != nil {
		return cli.Misused(err)
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var addresses setup.Addresses
	var loadErr error
	err = s.Run(ctx, c.progress(g, func(a setup.Addresses) error {
		addresses = a
		if loadErr = c.load(ctx, g, a); loadErr != nil {
			stop()
		}
		return loadErr
	}))
	setup.RemoveReadyFile(readyFile, addresses)
	return cmp.Or(loadErr, cli.Misused(err))
}

// again handles `postern cluster up` for a cluster that is already running. It restarts the processes that
// have exited, applies the given settings and accounts, and prints the cluster's addresses.
func (c *upCmd) again(ctx context.Context, g *cli.Globals, running *processes.Client, layout *processes.Layout) error {
	if err := cmp.Or(layout.Agrees(running.State), layout.Differs(running.State)); err != nil {
		return cli.Misused(err)
	}
	changed, err := running.StartExited(ctx)
	if err != nil {
		return cli.Misused(err)
	}
	title := "The cluster runs already."
	if len(changed.Members) > 0 {
		title = "The cluster runs again. Started: " + strings.Join(changed.Members, ", ")
	}
	var status processes.Status
	if err := running.ReadStatus(ctx, &status); err != nil {
		return cli.Misused(err)
	}
	for _, m := range status.Members {
		if m.State == processes.Paused {
			title += " " + m.Name + " is paused: `postern cluster resume " + m.Name + status.DirFlag + "` lets it go on."
		}
	}
	addresses := running.State.Addresses
	if proto.Size(layout.Settings) > 0 || layout.Accounts > 0 {
		client, closeConn, err := (&cli.Client{API: []string{"http://" + addresses.API}}).Admin()
		if err != nil {
			return err
		}
		defer closeConn()
		if addresses.Accounts, err = setup.Commit(ctx, client, setup.Config{
			Settings: layout.Settings,
			Accounts: layout.Accounts,
		}); err != nil {
			return err
		}
	}
	if err := c.load(ctx, g, addresses); err != nil {
		return err
	}
	cli.Announce(g, addresses, title, c.ending(), running.State.Open())
	return nil
}

// ending returns the hint on how to stop the cluster.
func (c *upCmd) ending() string {
	if c.Foreground {
		return "Ctrl-C stops the cluster."
	}
	return "`postern cluster down" + processes.DirFlag(c.Dir) + "` stops the cluster."
}

// progress returns a callback that prints the steps of the cluster's startup and, once it has started, its
// addresses. It calls prepare first, and prints no addresses if that fails.
func (c *upCmd) progress(g *cli.Globals, prepare func(setup.Addresses) error) func(processes.Progress) {
	ready, all := map[string]bool{}, map[string]bool{}
	interactive := cli.IsTerminal(g.Stderr) && g.Output == "text"
	// mu is needed because members report concurrently.
	var mu sync.Mutex
	return func(p processes.Progress) {
		mu.Lock()
		defer mu.Unlock()
		if interactive {
			cli.Raw(g.Stderr, "\r\033[K")
		}
		switch {
		case p.Addresses != nil:
			if prepare(*p.Addresses) != nil {
				return
			}
			title := fmt.Sprintf("Postern is ready: %s (%d ms)", cli.Counted(len(all), "processes"), p.TookMS)
			cli.Announce(g, *p.Addresses, title, c.ending(), p.Open)
			return
		case p.Member != "":
			all[p.Member] = true
			ready[p.Member] = ready[p.Member] || p.State == "ready"
			if p.Error != "" {
				delete(all, p.Member)
				cli.Fprintf(g.Stderr, "postern: the cluster continues without %s: %s\n", p.Member, p.Error)
			}
		}
		if interactive && p.Error == "" {
			var waiting []string
			for _, name := range slices.Sorted(maps.Keys(all)) {
				if !ready[name] {
					waiting = append(waiting, name)
				}
			}
			cli.Fprintf(g.Stderr, "%s %d/%d ready  %s",
				cli.Bar(len(ready)-len(waiting), len(all), 30), len(all)-len(waiting), len(all),
				strings.Join(waiting, " "))
		}
	}
}
