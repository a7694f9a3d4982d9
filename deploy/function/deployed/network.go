package deployed

import (
	"context"
	"fmt"
	"os"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/intercept"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
)

// network makes a function a client in the simulated network, as postern vpc exec does for a program.
type network struct {
	connections intercept.Config
	trust       *vpcclient.Trust
	stop        context.CancelFunc
}

// placeOf returns a function's location in the simulated network. Postern ignores the function's VpcConfig,
// so the location is always outside all VPCs.
func placeOf(*lambdav1.FunctionConfiguration) vpcclient.Where {
	return vpcclient.Where{VPC: "internet"}
}

// join connects a function to the simulated network. ctx carries the function's account and region, and
// warn is called with the reason whenever a connection fails.
func (r *Runner) join(ctx context.Context, cfg *lambdav1.FunctionConfiguration, warn func(string)) (*network, error) {
	placer := &vpcclient.Placer{
		Admin:           r.admin,
		AllowIncomplete: true,
		Elsewhere:       func(w vpcclient.Where) netx.Network { return vpcclient.Through(r.cfg.Connect, w) },
	}
	proxy, err := vpcclient.New(vpcclient.Config{
		Network:  netx.Host(),
		Resolve:  placer.Place,
		Services: &r.services.addresses,
		Failed:   func(err error) { warn(err.Error()) },
		Logger:   r.cfg.Logger.With("function", cfg.GetFunctionArn()),
	})
	if err != nil {
		return nil, err
	}
	asking, cancel := context.WithTimeout(ctx, loadPatience)
	defer cancel()
	where := placeOf(cfg)
	// Fetch the function's network configuration in advance. An error is ignored here, because the
	// function's first connection asks again and reports the reason.
	if place, err := placer.Place(asking, where); err == nil {
		proxy.Remember(where, place)
	}
	authorities, err := r.services.authorities(asking)
	if err != nil {
		return nil, fmt.Errorf("get the cluster's CA: %w", err)
	}
	// The user's wgetrc may contain passwords, so it is not copied.
	trust, err := vpcclient.NewTrust(authorities, append(ownVariables(trustVariables), "WGETRC="+os.DevNull))
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	return &network{connections: proxy.Intercept(ctx, where), trust: trust, stop: stop}, nil
}

// variables returns the environment that makes a function trust the cluster.
func (n *network) variables() []string {
	// use-vc makes the C library send DNS queries over TCP. Queries are redirected, and over UDP some
	// resolvers accept an answer only from the address that they asked.
	return append(n.trust.Environment(nil, ""), "RES_OPTIONS=use-vc")
}

// leave releases the network after the function's processes have exited.
func (n *network) leave() {
	n.stop()
	// Ignore a failure: whatever remains is in a temporary directory.
	_ = n.trust.Remove()
}
