package deployed

import (
	"context"
	"fmt"
	"os"
	"sync"

	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/flow"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	"github.com/posternhq/postern/internal/vpc/vpcserver"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

// network makes a function a client in the simulated network, as postern vpc exec does for a program.
type network struct {
	// places holds the network of each of the function's subnets. The key "" stands for the internet.
	places map[string]function.Network
	trust  *vpcclient.Trust
	flows  *flow.Reporter
	stop   context.CancelFunc
	// work waits for the proxies and for the explanations of connections.
	work sync.WaitGroup
}

// placesOf returns the locations in the simulated network at which a function's processes run.
func placesOf(cfg *lambdav1.FunctionConfiguration) []vpcclient.Where {
	vpc := cfg.GetVpcConfig()
	if len(vpc.GetSubnetIds()) == 0 {
		return []vpcclient.Where{{VPC: "internet"}}
	}
	var all []vpcclient.Where
	for _, subnet := range vpc.GetSubnetIds() {
		all = append(all, vpcclient.Where{VPC: vpc.GetVpcId(), Subnet: subnet, SecurityGroups: vpc.GetSecurityGroupIds(), Lambda: true})
	}
	return all
}

// joinNetwork connects a function to the simulated network. ctx carries the function's account and region. The
// reasons of failed connections go to the log of the running function.
func (r *Runner) joinNetwork(ctx context.Context, cfg *lambdav1.FunctionConfiguration, one *loadedRevision) (*network, error) {
	asking, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	authorities, err := r.services.trustedCAs(asking)
	if err != nil {
		return nil, fmt.Errorf("get the cluster's CA: %w", err)
	}
	n := &network{flows: flow.NewReporter(r.admin)}
	n.places = map[string]function.Network{}
	// The user's wgetrc may contain passwords, so it is not copied.
	if n.trust, err = vpcclient.NewTrust(authorities, append(ownVariables(trustVariables), "WGETRC="+os.DevNull)); err != nil {
		return nil, err
	}
	ctx, n.stop = context.WithCancel(ctx)
	n.work.Go(func() { n.flows.Run(ctx) })
	isExempt := vpcserver.Exemptions([]string{r.services.endpoint.String()})
	placer := &vpcclient.Placer{
		Admin:           r.admin,
		AllowIncomplete: true,
		Elsewhere:       func(w vpcclient.Where) netx.Network { return vpcclient.Through(r.cfg.Connect, w) },
	}
	services := r.servicesFor(one)
	names := &foreignNames{}
	for _, where := range placesOf(cfg) {
		exit := &egressGuard{
			ctx:      ctx,
			runner:   r,
			function: one,
			arn:      cfg.GetFunctionArn(),
			subnet:   where.Subnet,
			flows:    n.flows,
			services: services,
			names:    names,
		}
		handler := services
		if where.Lambda {
			handler = exit
		}
		listeners, err := r.services.listen(ctx, handler)
		if err != nil {
			n.close()
			return nil, err
		}
		proxy, err := vpcclient.New(vpcclient.Config{
			Network:  netx.Host(),
			Addr:     "127.0.0.1:0",
			Default:  where.String(),
			Resolve:  placer.Place,
			Services: listeners,
			Offline:  one.isolation.offline(names, where),
			Flows:    n.flows,
			Function: cfg.GetFunctionArn(),
			IsExempt: isExempt,
			Failed:   one.reportFailure,
			Logger:   r.cfg.Logger.With("function", cfg.GetFunctionArn()),
		})
		if err != nil {
			n.close()
			return nil, err
		}
		// Fetch the function's network configuration in advance. An error is ignored here, because the
		// function's first connection asks again and reports the reason.
		if place, err := placer.Place(asking, where); err == nil {
			proxy.Remember(where, place)
			if where.Lambda {
				for _, warning := range place.PortWarnings() {
					one.warnOnce(warning)
				}
			}
		}
		place := function.Network{Connections: proxy.Intercept(ctx, where)}
		observer := &observer{runner: r, function: one, arn: cfg.GetFunctionArn(), subnet: where.Subnet, work: &n.work}
		if where.Lambda {
			place.WithProxy = n.withProxy(ctx, proxy, one.warn)
			place.Connections.Route = exit.wrapRouter(listeners, observer.wrapRouter(ctx, place.Connections.Route))
		}
		if one.record != nil {
			fence := &fence{ctx: ctx, runner: r, function: one, listeners: listeners, observer: observer, names: names}
			place.Connections = fence.enclose(place.Connections)
		}
		n.places[where.Subnet] = place
	}
	return n, nil
}

// reportFailure reports why a connection or a DNS query of the function has failed.
func (one *loadedRevision) reportFailure(err error) {
	one.warn(err.Error())
	one.record.addHindrance("had a network error (" + err.Error() + ")")
}

// withProxy returns a function that adds the variables of a proxy to an environment. The proxy listens from
// the first call until ctx ends.
func (n *network) withProxy(ctx context.Context, proxy *vpcclient.Proxy, warn func(string)) func([]string) []string {
	listen := sync.OnceValues(func() (string, error) {
		address, err := proxy.Listen(ctx)
		if err != nil {
			return "", err
		}
		n.work.Go(func() {
			if err := proxy.Run(ctx); err != nil {
				warn("the proxy to the function's VPC has failed: " + err.Error())
			}
		})
		return address, nil
	})
	return func(env []string) []string {
		address, err := listen()
		if err != nil {
			warn("the function is not inside its VPC: " + err.Error())
			return env
		}
		return n.trust.Environment(env, address)
	}
}

// trustEnvironment returns the environment that makes a function trust the cluster.
func (n *network) trustEnvironment() []string {
	return append(n.trust.Environment(nil, ""), vpcclient.ResolverVariable(nil))
}

// close releases the network after the function's processes have exited.
func (n *network) close() {
	n.stop()
	n.work.Wait()
	// Ignore a failure: whatever remains is in a temporary directory.
	_ = n.trust.Remove()
}
