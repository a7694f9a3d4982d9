package vpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/browser"
	"github.com/posternhq/postern/internal/vpc/flow"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	"github.com/posternhq/postern/internal/vpc/vpcserver"
)

type browseCmd struct {
	cli.Client
	VPC           string     `arg:"" optional:"" help:"Where the browser runs: a VPC (its id or its Name tag), onprem or internet."`
	URL           string     `arg:"" optional:"" help:"The page to open."`
	Options       []string   `arg:"" optional:"" passthrough:"" help:"Further options of the browser, after --."`
	From          string     `once:"" help:"Where the browser runs, in place of the first argument." placeholder:"VPC"`
	Subnet        string     `help:"Subnet of the browser, by id, Name tag or logical ID; the VPC's first one by default." placeholder:"SUBNET"`
	SecurityGroup []string   `name:"security-group" help:"Security groups of the browser; the VPC's default group by default." placeholder:"ID"`
	Route         []string   `help:"VPCs that an onprem browser has a route to." placeholder:"VPC"`
	Browser       string     `help:"Path of the browser to start. By default an installed browser is detected." placeholder:"PATH"`
	Profile       string     `help:"Directory of a persistent browser profile. By default a temporary profile is used." placeholder:"DIR"`
	Account       string     `default:"123456789012" help:"Account of an onprem browser."`
	Region        cli.Region `default:"us-west-2" help:"Region of an onprem browser."`
}

// Help is shown by `postern vpc browse --help`.
func (browseCmd) Help() string {
	return `Opens Chromium, Chrome, Edge, Brave or Vivaldi as a client in a VPC, beside the browser that you have open. Names resolve through
the VPC's resolver, and connections come from an address of the subnet. Pages on localhost and 127.0.0.1 are those of this machine.
The command exits when all windows are closed.

Examples:
  postern vpc browse vpc-0123456789abcdef0 https://API.execute-api.us-west-2.amazonaws.com/test/pets
  postern vpc browse --profile ~/shop vpc-0123456789abcdef0 http://orders.internal:8080
  postern vpc browse vpc-0123456789abcdef0 https://API.execute-api.us-west-2.amazonaws.com/test/pets -- --auto-open-devtools-for-tabs

The browser accepts all certificates that the cluster's CA signed, also those for other names. Your other profiles don't trust the CA.
WebRTC works only over TCP, and QUIC is off, because neither uses the proxy of the VPC.`
}

func (c *browseCmd) Run(ctx context.Context, g *cli.Globals) error {
	switch {
	case c.From != "":
		// The parser has taken the first of the other arguments for the VPC.
		if c.URL != "" {
			c.Options = append([]string{c.URL}, c.Options...)
		}
		c.URL = c.VPC
		c.VPC = c.From
	case c.VPC == "":
		return cli.Usagef("name the VPC in which the browser runs: postern vpc browse VPC URL")
	}
	if strings.HasPrefix(c.URL, "-") {
		// No URL was given, so this argument is the browser's first option.
		c.URL, c.Options = "", append([]string{c.URL}, c.Options...)
	}
	if strings.Contains(c.VPC, "://") {
		return cli.Usagef("%s is a URL, but the first argument must be a VPC: postern vpc browse VPC URL", c.VPC)
	}
	file, err := c.find()
	if err != nil {
		return err
	}
	admin, closeConn, err := c.Admin()
	if err != nil {
		return err
	}
	defer closeConn()
	ctx = cli.AsCaller(ctx, c.Account, string(c.Region))
	placer := &vpcclient.Placer{Admin: admin, Elsewhere: func(w vpcclient.Where) netx.Network { return vpcclient.Through(c.Connect, w) }}
	where := vpcclient.Where{VPC: c.VPC, Subnet: c.Subnet, SecurityGroups: c.SecurityGroup, Routes: c.Route}
	place, err := placer.Place(ctx, where)
	if err != nil {
		return err
	}
	for _, warning := range place.PortWarnings() {
		cli.Fprintln(g.Stderr, "postern: warning: "+warning)
	}
	where.VPC = cmp.Or(place.VPC, where.VPC)
	ca, err := c.FetchCA(ctx)
	if err != nil {
		return err
	}
	flows := flow.NewReporter(placer.Admin)
	defer flows.Start(ctx)()
	proxy, err := vpcclient.New(vpcclient.Config{
		Network: netx.Host(), Addr: "127.0.0.1:0", Resolve: placer.Place, Default: where.String(), Logger: g.Logger(slog.LevelWarn),
		Failed: g.Complain, Flows: flows, IsExempt: vpcserver.Exemptions(c.API),
	})
	if err != nil {
		return err
	}
	address, err := proxy.Listen(ctx)
	if err != nil {
		return err
	}
	serving, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- proxy.Run(serving) }()
	err = c.open(ctx, g, file, browser.Session{Proxy: address, CA: ca, Root: os.Geteuid() == 0})
	stop()
	return errors.Join(err, <-ended)
}

// find returns the path of the browser.
func (c *browseCmd) find() (string, error) {
	if c.Browser != "" {
		file, err := exec.LookPath(c.Browser)
		if err != nil {
			return "", cli.Usagef("--browser: %w", err)
		}
		return file, nil
	}
	return browser.Find(browser.System{
		OS: runtime.GOOS, LookPath: exec.LookPath, Getenv: os.Getenv,
		Exists: func(file string) bool {
			info, err := os.Stat(file)
			return err == nil && !info.IsDir()
		},
	})
}

// exitInterrupted is the shells' exit code for a program that Ctrl-C has ended.
const exitInterrupted = 130

// open runs the browser until it ends.
func (c *browseCmd) open(ctx context.Context, g *cli.Globals, file string, s browser.Session) error {
	if s.Profile = c.Profile; s.Profile == "" {
		dir, err := os.MkdirTemp("", "postern-browser-*")
		if err != nil {
			return fmt.Errorf("make a profile: %w", err)
		}
		defer removeProfile(dir)
		s.Profile = dir
	}
	if len(c.Options) > 0 && c.Options[0] == "--" {
		c.Options = c.Options[1:]
	}
	s.More = append(s.More, c.Options...)
	if c.URL != "" {
		s.More = append(s.More, c.URL)
	}
	options, err := s.Options()
	if err != nil {
		return err
	}
	run := exec.CommandContext(ctx, file, options...)
	run.Stdin = os.Stdin
	run.Stdout = g.Stdout
	run.Stderr = g.Stderr
	gently(run)
	err = run.Run()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return cli.ExitCode(exitInterrupted)
	case errors.As(err, &exit) && exit.ExitCode() > 0:
		return cli.ExitCode(exit.ExitCode())
	case err != nil:
		return fmt.Errorf("run %s: %w", file, err)
	}
	return nil
}

// lastTime is how long a program may take to exit before it is killed.
const lastTime = 5 * time.Second

// gently makes a canceled command ask its program to exit, and kill it only after lastTime. This lets
// servers finish their requests, and browsers save their profile.
func gently(run *exec.Cmd) {
	run.Cancel = func() error {
		if err := run.Process.Signal(syscall.SIGTERM); err == nil || errors.Is(err, os.ErrProcessDone) {
			return err
		}
		// Windows does not support the signal.
		return run.Process.Kill()
	}
	run.WaitDelay = lastTime
}

// removeProfile removes a profile. Processes of the browser may still write to it for a
// moment.
func removeProfile(dir string) {
	for range 50 {
		if os.RemoveAll(dir) == nil {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
}
