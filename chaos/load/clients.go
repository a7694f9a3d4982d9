package load

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/pace"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/sched"
)

// Mix adapts the clients to the usual rate of a run.
type Mix struct {
	// Registers is the number of APIs whose description the clients write and read, for the linearizability check.
	// Fewer registers cause more contention.
	Registers int
	// DeployTicks and AssociateTicks are the ticks between two deployments of an API, and between two changes of DNS names.
	DeployTicks, AssociateTicks int
	// SamplesPerTick is the pace of the clients that determine the resolution of the measurements.
	SamplesPerTick int
	// Retained limits the created APIs, and the deployments of each API. If it is 0, the clients delete nothing.
	Retained int
	// HasS3 is true if the nodes store objects.
	HasS3 bool
	// IsStaggered shifts each client by a random part of a tick.
	IsStaggered bool
}

// DefaultMix suits real processes at about 20 ticks per second.
var DefaultMix = Mix{Registers: 16, DeployTicks: 20, AssociateTicks: 15, SamplesPerTick: 1, HasS3: true}

// client repeatedly sends operations to one target.
type client struct {
	name   string
	target Member
	// every is the time between two operations, and delay postpones the first operation.
	every, delay time.Duration
	// isScattered delays each operation by a random part of every.
	isScattered bool
	// isService is true if the target is the address of a service, and not one process.
	isService bool
	// do performs the operation number n. It receives a copy of the client with a random source of its own.
	do     func(ctx context.Context, c *client, n int)
	random *rand.Rand
}

// line returns the history line of an operation of the client.
func (c *client) line(kind history.Kind, key, value string) history.Line {
	return history.Line{Kind: kind, Client: c.name, Target: c.target.Name, ViaService: c.isService, Key: key, Value: value}
}

func (l *Load) ticks(n int) time.Duration { return time.Duration(n) * pace.IntervalForRate(l.cfg.Rate) }

// fineInterval is the interval below which Mix.SamplesPerTick adds no samples.
const fineInterval = 50 * time.Millisecond

func (l *Load) sampleInterval() time.Duration {
	tick := l.ticks(1)
	return min(tick, max(tick/time.Duration(l.cfg.Mix.SamplesPerTick), fineInterval))
}

// clientsOf returns the clients that are reserved for one process. Those that add to the cluster's state act rarely.
func (l *Load) clientsOf(m Member) (all []client) {
	mix := l.cfg.Mix
	if m.API != "" {
		all = append(all,
			// If writes kept step with the requests to edges, no request would show what happens right after a commit.
			client{name: "writer", do: l.writeRandomRegister, every: l.ticks(1), isScattered: true},
			client{name: "reader", do: l.readRandomRegister, every: l.ticks(1)},
			client{name: "creator", do: l.createAPIAndRetry, every: l.ticks(10)},
			client{name: "deployer", do: l.redeployShopAPI, every: l.ticks(mix.DeployTicks)},
			client{name: "governor", do: l.deployNextPolicies, every: l.ticks(mix.DeployTicks), delay: l.ticks(mix.DeployTicks) / 2},
			client{name: "associator", do: l.toggleEndpointAssociation, every: l.ticks(mix.AssociateTicks)},
		)
	}
	if m.API != "" && mix.HasS3 {
		all = append(all,
			client{name: "uploader", do: l.uploadObject, every: l.ticks(10)},
			client{name: "downloader", do: l.downloadLatestObject, every: l.ticks(10), delay: l.ticks(5)},
		)
	}
	if m.Public != "" {
		all = append(all,
			client{name: "invoker", do: l.invokeShopAPI, every: l.ticks(1)},
			client{name: "guest", do: l.invokePolicyAPI, every: l.ticks(1)},
			client{name: "forger", do: l.sendForgedRequest, every: l.ticks(5)},
			client{name: "insister", do: l.invokeWithMinVersion, every: l.ticks(4)},
		)
	}
	if m.DNS != "" {
		all = append(all,
			client{name: "resolver", do: l.resolveSampleName, every: l.ticks(1)},
			client{name: "follower", do: l.resolveChangingName, every: l.sampleInterval()},
		)
	}
	for i, address := range m.NameServers {
		name := propagation.AuthorityName(i)
		follower := &nameServerFollower{load: l, place: m.Name + "-" + name, address: address}
		all = append(all,
			client{name: "follower-" + name, do: follower.lookUpOldest, every: max(lookupInterval, l.sampleInterval())},
			client{name: "scanner-" + name, do: follower.lookUpInTurn, every: lookupInterval, delay: lookupInterval / 2},
		)
	}
	return all
}

func (l *Load) startClients(ctx context.Context, group *sched.Group, target Member, clients []client) {
	for _, c := range clients {
		c.name += "@" + target.Name
		c.target = target
		group.Go(func() { l.runClient(ctx, c) })
	}
}

// runClient starts a client's operations at a fixed rate, without waiting for earlier responses.
func (l *Load) runClient(ctx context.Context, c client) {
	clock := l.cfg.Sched
	seed := l.cfg.Seed
	for _, r := range c.name {
		seed = seed*31 + uint64(r)
	}
	tick := min(l.ticks(1), c.every)
	first := clock.Now().Add(tick + c.delay)
	if l.cfg.Mix.IsStaggered {
		first = first.Add(time.Duration(clock.Below(int64(tick))))
	}
	schedule := pace.Schedule{Start: first.Add(-c.every), Every: c.every, InFlight: maxInFlight, Sched: clock, Rest: l.cfg.Rest}
	if c.isService {
		// Hanging requests must not displace new ones, or an outage would count for less than its duration.
		schedule.InFlight += int(2 * requestTimeout / c.every)
	}
	schedule.Run(ctx, func(n int, _ time.Time) {
		own := c
		own.random = rand.New(rand.NewPCG(seed, uint64(n)))
		if c.isScattered && clock.Wait(ctx, time.Duration(own.random.Int64N(int64(c.every)))) == sched.Ended {
			return
		}
		one, cancel := sched.WithTimeout(context.WithoutCancel(ctx), clock, requestTimeout, nil)
		defer cancel()
		c.do(one, &own, n)
	})
}
