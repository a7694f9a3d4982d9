package vpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/dnsprop/client"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/flow"
	"github.com/posternhq/postern/internal/vpc/intercept"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	"github.com/posternhq/postern/internal/vpc/vpcserver"
)

type execCmd struct {
	cli.Client
	serverFlags
	VPC           string     `arg:"" help:"Where the program runs: a VPC or an EC2 instance (its id, Name tag or logical ID), default, onprem or internet."`
	Command       []string   `arg:"" optional:"" passthrough:"" help:"The program and its arguments, after --."`
	From          string     `once:"" help:"Where the program runs, in place of the first argument." placeholder:"VPC"`
	Subnet        string     `help:"Subnet of the client, by id, Name tag or logical ID; the VPC's first one by default." placeholder:"SUBNET"`
	SecurityGroup []string   `name:"security-group" help:"Security groups of the client; the VPC's default group by default." placeholder:"ID"`
	Route         []string   `help:"VPCs that an onprem client has a route to." placeholder:"VPC"`
	Proxy         bool       `xor:"way" help:"Use a proxy, even if the program's connections can be intercepted."`
	Intercept     bool       `xor:"way" help:"Fail if the program's connections can't be intercepted, instead of using a proxy."`
	Netns         bool       `hidden:"" xor:"way" help:"The same as --intercept."`
	ClientCache   string     `name:"client-cache" help:"DNS cache of the client: a name from the list above, or how long to cache positive and negative answers, such as 30s/10s. By default jvm under the DNS profiles aws and hostile, and none under others." placeholder:"CACHE"`
	ActivityLog   string     `name:"activity-log" hidden:"" help:"Append the program's lookups and connections to this existing file."`
	EdgePort      uint16     `name:"edge-port" help:"Port of the edges, if it is not the one that they registered with the cluster." placeholder:"PORT"`
	DNSPort       uint16     `name:"dns-port" help:"Port of the resolvers, if it is not the one that they registered with the cluster." placeholder:"PORT"`
	Account       string     `default:"123456789012" help:"Account of an onprem client."`
	Region        cli.Region `default:"us-west-2" help:"Region of an onprem client."`
}

// Help is shown by `postern vpc exec --help`.
func (execCmd) Help() string {
	return `Names resolve through the VPC's resolver, connections come from an address of the subnet, and the cluster's
CA is trusted. The command needs no root. If a connection fails, it prints the reason to standard error.

Examples:
  postern vpc exec vpc-0123456789abcdef0 -- curl https://API.execute-api.us-west-2.amazonaws.com/test/pets
  postern vpc exec --client-cache jvm vpc-0123456789abcdef0 -- sh -c 'while sleep 1; do curl -sS https://…; done'
  postern vpc exec i-0123456789abcdef0 -- aws sts get-caller-identity
  postern vpc exec internet -- curl https://API.execute-api.us-west-2.amazonaws.com/test/pets
  postern vpc exec --name orders vpc-0123456789abcdef0 -- node server.js
  postern vpc exec onprem --route vpc-0123456789abcdef0 -- curl -H 'x-apigw-api-id: API' https://VPCE-NAME/test/pets

The exit code is the program's. As in shells, it is 127 if the program is not found, and 126 if it cannot be run.

On Linux, the command intercepts the connections of the program and all its child processes, except 32-bit programs. A
connection or datagram to an address that Postern has assigned never reaches the real network. All other traffic is
unchanged, except by outages: the program still reaches the servers on this machine, and they reach the program.
Unless you are root, the program cannot gain privileges, so sudo and ping fail; use --proxy for them.

If the kernel does not allow interception, on other systems, and with --proxy, the program gets the proxy variables
HTTPS_PROXY and ALL_PROXY instead. A program that ignores these variables is then not inside the VPC.

At an EC2 instance, the program has the instance's address and security groups. Its AWS credentials are those of the
instance's role, valid for six hours, and it has none if the instance has no role.

` + serverHelp + `

--client-cache simulates the DNS cache of the client, including negative answers. Times are on the DNS clock, and the cache ends
with the command. These caches have names:

` + cacheHelp()
}

// cacheHelp returns a line for each client cache that has a name.
func cacheHelp() string {
	var lines []string
	for _, preset := range client.Presets() {
		lines = append(lines, fmt.Sprintf("  %-20s  %s", preset.Name, preset.Help))
	}
	return strings.Join(lines, "\n")
}

func (c *execCmd) Run(ctx context.Context, g *cli.Globals) error {
	if c.From != "" {
		if len(c.Command) > 0 && c.Command[0] == "--" {
			return cli.Usagef("the VPC is given twice: as --from %s, and as %s", cli.Word(c.From), cli.Word(c.VPC))
		}
		// The parser has taken the program for the VPC.
		c.Command = append([]string{"--", c.VPC}, c.Command...)
		c.VPC = c.From
	}
	command := c.Command
	if len(command) > 0 && command[0] == "--" {
		command = command[1:]
	}
	if len(command) == 0 {
		return cli.Usagef("vpc exec: a program must be given after --")
	}
	// Check the program before a client is created in the VPC.
	if _, err := exec.LookPath(command[0]); err != nil {
		if c.lacksVPC() {
			return cli.Usagef("%s is a program, but the first argument must be a VPC: postern vpc exec VPC -- %s ...\n"+
				"VPC is an id, the value of a Name tag, onprem or internet; `aws ec2 describe-vpcs` lists the VPCs", c.VPC, c.VPC)
		}
		g.Complain(fmt.Errorf("run %s: %w", command[0], err))
		return startFailure(err)
	}
	admin, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	// Send the requests to the cluster concurrently, because the program waits for them.
	var trust *vpcclient.Trust
	var cache *vpcclient.Cache
	var preparing errgroup.Group
	// Copy the context, because ctx is reassigned below.
	asking := ctx
	preparing.Go(func() (err error) {
		trust, err = c.trust(asking)
		return err
	})
	preparing.Go(func() (err error) {
		cache, err = clientCache(asking, admin, c.ClientCache)
		return err
	})
	defer func() {
		_ = preparing.Wait()
		if trust != nil {
			_ = trust.Remove()
		}
	}()
	ctx = cli.AsCaller(ctx, c.Account, string(c.Region))
	// Register the program as a client in the VPC before it starts, and wait until the edges know the
	// client. The edges need its security groups to admit its first connection.
	placer := &vpcclient.Placer{
		Admin: admin, DNSPort: c.DNSPort, EdgePort: c.EdgePort,
		Elsewhere: func(w vpcclient.Where) netx.Network { return vpcclient.Through(c.Connect, w) },
	}
	where := vpcclient.Where{VPC: c.VPC, Subnet: c.Subnet, SecurityGroups: c.SecurityGroup, Routes: c.Route}
	place, err := placer.Place(ctx, where)
	if status.Code(err) == codes.Unavailable && (len(c.SecurityGroup) > 0 || c.VPC == "onprem") {
		cli.Fprintln(g.Stderr, "postern: the first use of an onprem client or of a set of security groups needs a leader. "+
			"A VPC without --security-group needs none.")
	}
	if err != nil {
		return err
	}
	if place.Real && place.VPC == "" {
		cli.Fprintln(g.Stderr, "postern: with --addresses as-is, the program keeps this machine's address, even if that lies in a VPC.")
	}
	for _, warning := range place.PortWarnings() {
		cli.Fprintln(g.Stderr, "postern: warning: "+warning)
	}
	// Replace the name of the instance or VPC by its id.
	where.VPC = cmp.Or(place.Instance, place.VPC, where.VPC)
	environment := os.Environ()
	if place.Instance != "" {
		if environment, err = c.instanceEnvironment(ctx, g, admin, place.Instance); err != nil {
			return err
		}
	}
	// Keep serving after a signal, because the program may receive requests while it shuts down.
	stopServing, err := c.serve(context.WithoutCancel(ctx), g, placer, where, place)
	if err != nil {
		return err
	}
	defer stopServing()
	if placer.Local.IsValid() && placer.Local != place.LocalAddr {
		// A server has an address of its own, from which its first calls must come too.
		if place, err = placer.Place(ctx, where); err != nil {
			return err
		}
	}
	if warning := outageWarning(ctx, admin, place); warning != "" {
		cli.Fprintln(g.Stderr, "postern: warning: "+warning)
	}
	if err := preparing.Wait(); err != nil {
		return err
	}

	config := vpcclient.Config{
		Network:  netx.Host(),
		Addr:     "127.0.0.1:0",
		Resolve:  placer.Place,
		Default:  where.String(),
		Cache:    cache,
		Logger:   g.Logger(slog.LevelWarn),
		Failed:   g.Complain,
		Flows:    flow.NewReporter(admin),
		IsExempt: vpcserver.Exemptions(c.API),
		IsAPI:    func(to netip.AddrPort) bool { return vpcserver.IsAPI(c.API, to) },
	}
	if c.ActivityLog != "" {
		file, err := os.OpenFile(c.ActivityLog, os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return err
		}
		defer file.Close()
		config.ActivityLog = file
	}
	proxy, err := vpcclient.New(config)
	if err != nil {
		return err
	}
	proxy.Remember(where, place)
	address, err := proxy.Listen(ctx)
	if err != nil {
		return err
	}
	// From here on, signals are forwarded to the program instead of ending this command.
	signals := cli.CatchSignals()
	defer signal.Stop(signals)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- proxy.Run(ctx) }()
	defer config.Flows.Start(ctx)()

	p := &program{run: exec.Command(command[0], command[1:]...), environment: environment, trust: trust}
	p.run.Stdin = os.Stdin
	p.run.Stdout = g.Stdout
	p.run.Stderr = g.Stderr
	if err := c.start(g, p, proxy.Intercept(ctx, where), address); err != nil {
		g.Complain(fmt.Errorf("run %s: %w", command[0], err))
		return startFailure(err)
	}
	go cli.Forward(signals, p.run.Process)
	err = p.wait(ctx)
	stop()
	if proxyErr := <-ended; proxyErr != nil && err == nil {
		return proxyErr
	}
	if code, failed := errors.AsType[cli.ExitCode](err); failed && p.calls == nil {
		if line := bypassed(runtime.GOOS, c.VPC, command[0], int(code), proxy.Used(), p.refused); line != "" {
			g.Complain(errors.New(line))
		}
	}
	return err
}

// lacksVPC reports whether the user left out the VPC, as in `postern vpc exec curl URL`, so that the
// program's name was taken for the VPC.
func (c *execCmd) lacksVPC() bool {
	_, err := exec.LookPath(c.VPC)
	return err == nil && c.Command[0] != "--"
}

// start starts the program. Its connections are intercepted if the kernel allows it;
// otherwise it gets a proxy.
func (c *execCmd) start(g *cli.Globals, p *program, connections intercept.Config, proxy string) error {
	if !c.Proxy {
		err := p.start(connections)
		if _, refused := errors.AsType[*intercept.Unavailable](err); !refused || c.Intercept || c.Netns {
			return err
		}
		if errors.Is(err, intercept.ErrNested) {
			cli.Fprintln(g.Stderr, "postern: this command runs under another vpc exec or a check, so the program gets a proxy. "+
				"If the program ignores the proxy, it stays in the network of the outer command.")
		}
		p.refused = err
	}
	return p.startWithProxy(proxy)
}

// trust prepares the program to trust the cluster's CA.
func (c *execCmd) trust(ctx context.Context) (*vpcclient.Trust, error) {
	ca, err := c.FetchCA(ctx)
	if err != nil {
		return nil, err
	}
	return vpcclient.NewTrust(ca, os.Environ())
}
