// Package load puts a cluster under a steady load from every kind of client, and records all requests and
// responses in a history.
//
// The load is open-loop: each client starts its operations at fixed times, without waiting for earlier
// responses, and each process has its own clients. A hung process therefore hides neither its own latency
// nor the responses of other processes. Package check evaluates the history.
package load

import (
	"context"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/pace"
	"github.com/posternhq/postern/internal/requestfeed"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/watchdog"
)

// Member is a process of the cluster, with the addresses at which clients reach it.
type Member struct {
	Name string
	// API is the address of a node's API.
	API string
	// Public is an edge's address for REGIONAL APIs.
	Public string
	// Admin is the address of the admin listener.
	Admin string
	// DNS is the address of a DNS server.
	DNS string
	// MaxStaleness is how long an edge serves requests without contact to the control plane. 0 means no
	// limit.
	MaxStaleness time.Duration
	// AZs lists the availability zones that an edge serves. An empty list means all zones.
	AZs []string
}

// Config configures a load.
type Config struct {
	Record *history.Recorder
	// Members returns the cluster's current members, which may change during a run.
	Members func() []Member
	Roots   *x509.CertPool
	// EdgePort is the port on which edges listen at the addresses of VPC endpoints.
	EdgePort int
	// Rate is how many operations each client begins in a second.
	Rate float64
	Seed uint64
	// Shared is true if the cluster may have other users. Their writes are then recorded too.
	Shared bool
}

const (
	region = "us-west-2"
	// requestTimeout is how long a client waits for an answer.
	requestTimeout = calls.RequestTimeout
	// maxInFlight limits the number of concurrent operations of one client.
	maxInFlight = 64
)

// Load generates client traffic against a cluster. New creates the resources that it needs, and Run starts
// it.
type Load struct {
	cfg  Config
	http *http.Client
	// userAgent is a User-Agent that is unique to this load.
	userAgent string

	// registers lists the APIs whose description field the clients write and read for the linearizability
	// check.
	registers []string
	shop      shopAPI
	gate      gateAPIs
	private   privateAPI
	dnsLimits DNSLimits
	// rechecker is nil if the load does not test the barrier in DNS.
	rechecker *DNSBarrierChecker
	// aliasMu allows only one client at a time to change an API's association with the VPC endpoint. It guards
	// aliases.
	aliasMu sync.Mutex
	aliases []alias
	// nextAlias is the index of the next alias to change. It is read without holding aliasMu.
	nextAlias atomic.Int64

	mu sync.Mutex
	// tokens contains the client tokens of all creates that were started.
	tokens map[string]bool
	// uploaded contains the keys of the acknowledged objects.
	uploaded []string
}

// New creates the resources that the clients use. All nodes must be healthy.
func New(ctx context.Context, cfg Config) (*Load, error) {
	l := &Load{
		cfg:       cfg,
		userAgent: UserAgent(cfg.Record),
		tokens:    map[string]bool{},
		http:      &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: maxInFlight, IdleConnTimeout: 10 * time.Second}},
	}
	if err := l.prepare(ctx, l.createResources); err != nil {
		return nil, fmt.Errorf("prepare the load: %w", err)
	}
	if err := l.prepare(ctx, l.prepareDNSBarrierChecker); err != nil {
		return nil, fmt.Errorf("prepare the check of the barrier in DNS: %w", err)
	}
	return l, nil
}

// preparationLimit is how long a step of the preparation may take on a node that responds.
const preparationLimit = 5 * time.Minute

// prepare runs a step that calls the first node, and ends the step if that node hangs.
func (l *Load) prepare(ctx context.Context, step func(context.Context) error) error {
	nodes := l.nodes()
	if len(nodes) == 0 {
		return step(ctx)
	}
	return watchdog.Guard(ctx, nodes[0].API, preparationLimit, step)
}

// UserAgent returns the User-Agent that distinguishes the requests of a run from those of other users.
func UserAgent(record *history.Recorder) string {
	return fmt.Sprint(requestfeed.LoadAgent, record.Epoch().UnixNano())
}

// client is a load client that repeatedly sends operations to one process of the cluster.
type client struct {
	name   string
	target Member
	random *rand.Rand
	do     func(ctx context.Context, c *client, n int)
	// scattered delays each operation by a random part of the interval.
	scattered bool
}

// Run runs the clients until ctx ends. Operations that have begun may finish.
func (l *Load) Run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	running := map[string]context.CancelFunc{}
	group.Go(func() error { l.observeCluster(ctx); return nil })
	group.Go(func() error { l.runBarrierWaits(ctx); return nil })
	group.Go(func() error { l.runDNSBarrierChecker(ctx); return nil })
	group.Go(func() error { recordMachineLoad(ctx, l.cfg.Record); return nil })
	for {
		// Processes are added and removed while the load runs.
		now := map[string]bool{}
		for _, m := range l.cfg.Members() {
			for _, c := range l.newClientsFor(m) {
				now[c.name] = true
				if running[c.name] != nil {
					continue
				}
				one, stop := context.WithCancel(ctx)
				running[c.name] = stop
				group.Go(func() error { l.runClient(one, c); return nil })
			}
		}
		for name, stop := range running {
			if !now[name] {
				stop()
				delete(running, name)
			}
		}
		select {
		case <-ctx.Done():
			for _, stop := range running {
				stop()
			}
			err := group.Wait()
			l.http.CloseIdleConnections()
			if l.cfg.Record.Err() != nil {
				return l.cfg.Record.Err()
			}
			return err
		case <-time.After(time.Second):
			if err := l.cfg.Record.Err(); err != nil {
				// Stop the run, because the guarantees cannot be checked without the recorded history of
				// requests.
				return err
			}
		}
	}
}

func (l *Load) newClientsFor(m Member) []*client {
	var out []*client
	add := func(kind string, do func(context.Context, *client, int)) {
		name := kind + "@" + m.Name
		seed := l.cfg.Seed
		for _, r := range name {
			seed = seed*31 + uint64(r)
		}
		out = append(out, &client{name: name, target: m, random: rand.New(rand.NewPCG(seed, 1)), do: do})
	}
	if m.API != "" {
		add("writer", l.writeRandomRegister)
		// If writes kept step with the requests to edges, no request would show what happens right after a commit.
		out[len(out)-1].scattered = true
		add("reader", l.readRandomRegister)
		add("creator", l.createAPIAndRetry)
		add("uploader", l.uploadObject)
		add("downloader", l.downloadLatestObject)
		add("deployer", l.maybeRedeployShopAPI)
		add("governor", l.maybeDeployNextPolicies)
		add("associator", l.toggleEndpointAssociation)
	}
	if m.Public != "" {
		add("invoker", l.invokeShopAPI)
		add("guest", l.invokePolicyAPI)
		add("forger", l.sendForgedRequest)
		add("insister", l.maybeInvokeWithMinVersion)
		add("visitor", l.invokePrivateAPI)
	}
	if m.DNS != "" {
		add("resolver", l.resolveSampleName)
		add("follower", l.resolveChangingName)
	}
	return out
}

// runClient starts a client's operations at a fixed rate, without waiting for earlier responses.
func (l *Load) runClient(ctx context.Context, c *client) {
	schedule := pace.Schedule{Every: pace.IntervalForRate(l.cfg.Rate), InFlight: maxInFlight}
	schedule.Run(ctx, func(n int, _ time.Time) {
		if c.scattered && !sched.Sleep(ctx, rand.N(schedule.Every)) {
			return
		}
		one, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
		defer cancel()
		c.do(one, c, n)
	})
}
