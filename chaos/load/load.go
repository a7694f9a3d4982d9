// Package load puts a cluster under a steady load from every kind of client, and records all requests and
// responses in a history.
//
// The load is open-loop: each client starts its operations at fixed times, without waiting for earlier
// responses, and each process has its own clients. A hung process therefore hides neither its own latency
// nor the responses of other processes. Package check evaluates the history.
//
// Further clients use the addresses of the services, as a user would. They provide the errors and latencies of a run.
//
// The same clients run against real processes and in a simulation, so they follow the rules of package sched.
package load

import (
	"context"
	"fmt"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestfeed"
	"github.com/posternhq/postern/internal/sched"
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
	// DNS is the address of a DNS server's public resolver, and NameServers contains the addresses of its name servers.
	DNS         string
	NameServers []string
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
	// API is the address at which any node responds.
	API       string
	Transport Transport
	Mix       Mix
	// Probed lists the names, such as n2, whose figures a probe asks for.
	Probed []string
	// Sched runs the clients. If it is nil, they run on goroutines and real time.
	Sched sched.Scheduler
	// Rest, if set, blocks for as long as the clients should start no operations.
	Rest func(context.Context)
	// Rate is the number of ticks per second. Most clients begin one operation at each tick.
	Rate float64
	Seed uint64
	// Shared is true if the cluster may have other users.
	Shared bool
	// NeedsPrivateURL is true if the user's program will call the private API by its name.
	NeedsPrivateURL bool
}

const (
	region    = "us-west-2"
	httpsPort = 443
	// requestTimeout is how long a client waits for an answer.
	requestTimeout = calls.RequestTimeout
	// The limit of one client's concurrent operations lies between minInFlight and maxInFlight.
	minInFlight = 12
	maxInFlight = 64
)

// Load generates client traffic against a cluster. New creates the resources that it needs, and Run starts
// it.
type Load struct {
	cfg Config
	// userAgent is a User-Agent that is unique to this load.
	userAgent string

	// registers lists the APIs whose description field the clients write and read for the linearizability
	// check.
	registers []string
	// serviceRegisters lists the APIs that the clients of the cluster's API address write and read.
	serviceRegisters []string
	// serviceAckAt is the time in the history at which the last write to a service register was acknowledged.
	serviceAckAt atomic.Int64
	shop         shopAPI
	gate         gateAPIs
	private      privateAPI
	dnsLimits    DNSLimits
	// rechecker is nil if the load does not test the barrier in DNS.
	rechecker *dnsBarrierChecker
	// aliasMu allows only one client at a time to change an API's association with the VPC endpoint.
	aliasMu sync.Mutex
	aliases []*alias
	// nextAlias is the index of the next alias to change. It is read without holding aliasMu.
	nextAlias atomic.Int64

	mu sync.Mutex
	// tokens contains the client tokens of the creates whose results have not been listed yet.
	tokens []string
	// deployments contains the IDs of each API's deployments, oldest first.
	deployments map[string][]string
	// uploaded contains the keys of the acknowledged objects.
	uploaded []string
}

// New creates the resources that the clients use. All nodes must be healthy.
func New(ctx context.Context, cfg Config) (*Load, error) {
	cfg.Sched = sched.Or(cfg.Sched)
	l := &Load{cfg: cfg, userAgent: UserAgent(cfg.Record), deployments: map[string][]string{}}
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
	return l.cfg.Transport.Guard(ctx, nodes[0], preparationLimit, step)
}

// UserAgent returns the User-Agent that distinguishes the requests of a run from those of other users.
func UserAgent(record *history.Recorder) string {
	return fmt.Sprint(requestfeed.LoadAgent, record.Epoch().UnixNano())
}

// Run runs the clients until ctx ends. Operations that have begun may finish. Run fails if the history cannot be written,
// because the guarantees cannot be checked without it.
func (l *Load) Run(ctx context.Context) error {
	l.recordLimits()
	ctx, stopAll := context.WithCancel(ctx)
	group := sched.NewGroup(l.cfg.Sched, math.MaxInt32)
	group.Go(func() { l.cfg.Transport.Observe(ctx) })
	group.Go(func() { l.visitNodes(ctx, l.waitForEdges) })
	group.Go(func() { l.runDNSBarrierChecker(ctx) })
	l.startServiceClients(ctx, group)
	running := map[string]context.CancelFunc{}
	for ctx.Err() == nil && l.cfg.Record.Err() == nil {
		// Processes are added and removed while the load runs.
		removed := maps.Clone(running)
		for _, m := range l.cfg.Members() {
			delete(removed, m.Name)
			if running[m.Name] == nil {
				one, stop := context.WithCancel(ctx)
				running[m.Name] = stop
				l.startClients(one, group, m, l.clientsOf(m))
			}
		}
		for name, stop := range removed {
			stop()
			delete(running, name)
		}
		l.pause(ctx, time.Second)
	}
	stopAll()
	group.Wait()
	return l.cfg.Record.Err()
}

// recordLimits records the settings that the checkers need.
func (l *Load) recordLimits() {
	l.cfg.Record.AddEvent(l.dnsLimits.NameAddedLine(l.shop.host()))
	l.cfg.Record.AddEvent(l.dnsLimits.ClockSpeedLine())
	for _, m := range l.cfg.Members() {
		if m.MaxStaleness > 0 {
			l.cfg.Record.AddEvent(history.Line{Kind: history.Bound, Target: m.Name, Within: m.MaxStaleness.Microseconds()})
		}
	}
}

// pause waits for d, and then for the end of any rest. It returns false if ctx has ended.
func (l *Load) pause(ctx context.Context, d time.Duration) bool {
	sched.Pause(ctx, l.cfg.Sched, d)
	if l.cfg.Rest != nil {
		l.cfg.Rest(ctx)
	}
	return ctx.Err() == nil
}
