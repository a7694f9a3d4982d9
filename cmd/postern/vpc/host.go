package vpc

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/userprogram"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/flow"
	"github.com/posternhq/postern/internal/vpc/intercept"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	"github.com/posternhq/postern/internal/vpc/vpcserver"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// host is a client's place in the simulated network. Once it exists, programs can start there without the control plane.
type host struct {
	flags       *execCmd
	placer      *vpcclient.Placer
	where       vpcclient.Where
	place       vpcclient.Placement
	environment []string
	trust       *vpcclient.Trust
	cache       *vpcclient.Cache

	proxy        *vpcclient.Proxy
	proxyAddress string
	connections  intercept.Config
	// cleanups run in reverse order.
	cleanups []func()
}

// Entrance returns the function with which the chaos commands place programs as `vpc exec` does.
func Entrance(g *cli.Globals, api cli.Client) userprogram.Enter {
	return func(ctx context.Context, p userprogram.Place) (userprogram.Host, error) {
		flags := &execCmd{
			Client:        api,
			VPC:           p.From,
			Subnet:        p.Subnet,
			SecurityGroup: p.SecurityGroups,
			Route:         p.Routes,
			ClientCache:   p.Cache,
			ActivityLog:   p.ActivityLog,
			Account:       envelope.DefaultAccount,
			Region:        envelope.DefaultRegion,
			isMeasured:    true,
		}
		redirected := *g
		redirected.Output = "text"
		redirected.Stderr = p.Messages
		h, err := flags.enter(ctx, &redirected, p.Environment)
		if err != nil {
			return nil, err
		}
		return h, nil
	}
}

// silentWait is how long the command waits for the cluster before it says so.
const silentWait = 2 * time.Second

// enter creates the host that the flags describe. The caller must close it.
func (c *execCmd) enter(ctx context.Context, g *cli.Globals, environment []string) (*host, error) {
	admin, closeConn, err := c.Admin()
	if err != nil {
		return nil, err
	}
	h := &host{flags: c, environment: environment, cleanups: []func(){closeConn}}
	notice := time.AfterFunc(silentWait, func() {
		cli.Fprintf(g.Stderr, "postern: waiting for the control plane at %s, which is slow or has no leader; see postern status\n", c.API[0])
	})
	defer notice.Stop()
	// Send the requests to the cluster concurrently, because the program waits for them.
	var preparing errgroup.Group
	preparing.Go(func() error {
		ca, err := c.FetchCA(ctx)
		if err == nil {
			h.trust, err = vpcclient.NewTrust(ca, environment)
		}
		return err
	})
	preparing.Go(func() (err error) {
		h.cache, err = clientCache(ctx, admin, c.ClientCache)
		return err
	})
	asCaller := cli.AsCaller(ctx, c.Account, string(c.Region))
	err = cmp.Or(h.register(asCaller, g, admin), preparing.Wait())
	if err == nil {
		err = h.startProxy(context.WithoutCancel(asCaller), g, admin)
	}
	if err != nil {
		h.Close()
		return nil, err
	}
	return h, nil
}

// register makes the host a client in its VPC, and waits until the edges know the client. The edges need its security groups
// to admit its first connection.
func (h *host) register(ctx context.Context, g *cli.Globals, admin adminv1.AdminClient) (err error) {
	c := h.flags
	h.placer = &vpcclient.Placer{
		Admin: admin, DNSPort: c.DNSPort, EdgePort: c.EdgePort,
		Elsewhere: func(w vpcclient.Where) netx.Network { return vpcclient.Through(c.Connect, w) },
	}
	h.where = vpcclient.Where{VPC: c.VPC, Subnet: c.Subnet, SecurityGroups: c.SecurityGroup, Routes: c.Route}
	h.place, err = h.placer.Place(ctx, h.where)
	if status.Code(err) == codes.Unavailable && (len(c.SecurityGroup) > 0 || c.VPC == "onprem") {
		cli.Fprintln(g.Stderr, "postern: the first use of an onprem client or of a set of security groups needs a leader. "+
			"A VPC without --security-group needs none.")
	}
	if err != nil {
		return err
	}
	if h.place.Real && h.place.VPC == "" {
		cli.Fprintln(g.Stderr, "postern: with --addresses as-is, the program keeps this machine's address, even if that lies in a VPC.")
	}
	for _, warning := range h.place.PortWarnings() {
		cli.Fprintln(g.Stderr, "postern: warning: "+warning)
	}
	// Replace the name of the instance or VPC by its id.
	h.where.VPC = cmp.Or(h.place.Instance, h.place.VPC, h.where.VPC)
	if h.place.Instance != "" {
		if err := h.assumeInstanceRole(ctx, g, admin); err != nil {
			return err
		}
	}
	// Keep serving after a signal, because the program may receive requests while it shuts down.
	stopServing, err := c.serve(context.WithoutCancel(ctx), g, h.placer, h.where, h.place)
	if err != nil {
		return err
	}
	h.cleanups = append(h.cleanups, stopServing)
	if h.placer.Local.IsValid() && h.placer.Local != h.place.LocalAddr {
		// A server has an address of its own, from which its first calls must come too.
		if h.place, err = h.placer.Place(ctx, h.where); err != nil {
			return err
		}
	}
	if warning := outageWarning(ctx, admin, h.place); warning != "" {
		cli.Fprintln(g.Stderr, "postern: warning: "+warning)
	}
	return nil
}

// startProxy serves the connections and the DNS queries of the host's programs until the host is closed.
func (h *host) startProxy(ctx context.Context, g *cli.Globals, admin adminv1.AdminClient) (err error) {
	c := h.flags
	config := vpcclient.Config{
		Network:    netx.Host(),
		Addr:       "127.0.0.1:0",
		Resolve:    h.placer.Place,
		Default:    h.where.String(),
		Cache:      h.cache,
		IsMeasured: c.isMeasured,
		Logger:     g.Logger(slog.LevelWarn),
		Failed:     g.Complain,
		Flows:      flow.NewReporter(admin),
		IsExempt:   vpcserver.Exemptions(c.API),
		IsAPI:      func(to netip.AddrPort) bool { return vpcserver.IsAPI(c.API, to) },
	}
	if c.ActivityLog != "" {
		file, err := os.OpenFile(c.ActivityLog, os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return err
		}
		h.cleanups = append(h.cleanups, func() { _ = file.Close() })
		config.ActivityLog = file
	}
	if h.proxy, err = vpcclient.New(config); err != nil {
		return err
	}
	h.proxy.Remember(h.where, h.place)
	if h.proxyAddress, err = h.proxy.Listen(ctx); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	stopProxy := inBackground(ctx, func(ctx context.Context) {
		if err := h.proxy.Run(ctx); err != nil {
			g.Complain(err)
		}
	})
	h.cleanups = append(h.cleanups, config.Flows.Start(ctx), stopProxy, stop)
	h.connections = h.proxy.Intercept(ctx, h.where)
	// Measured programs end with the thread that has started them.
	h.connections.KeepParent = c.isMeasured
	return nil
}

// Environment implements userprogram.Host.
func (h *host) Environment() []string { return slices.Clone(h.environment) }

// Start implements userprogram.Host.
func (h *host) Start(_ context.Context, run *exec.Cmd) (wait func() error, err error) {
	p, err := h.start(run)
	return p.wait, err
}

// start starts a program. Its connections are intercepted if the kernel allows it; otherwise it gets a proxy.
func (h *host) start(run *exec.Cmd) (*program, error) {
	p := &program{run: run, trust: h.trust}
	if !h.flags.Proxy {
		err := p.start(h.connections)
		if _, refused := errors.AsType[*intercept.Unavailable](err); !refused || h.flags.Intercept || h.flags.Netns {
			return p, err
		}
		p.refused = err
	}
	return p, p.startWithProxy(h.proxyAddress)
}

// Close implements userprogram.Host.
func (h *host) Close() {
	for _, cleanup := range slices.Backward(h.cleanups) {
		cleanup()
	}
	if h.trust != nil {
		_ = h.trust.Remove()
	}
}
