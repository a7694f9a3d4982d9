package load

import (
	"context"
	"math/rand/v2"
	"slices"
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
	// Slowdown divides the pace of the clients that only check guarantees, so that they do not disturb the measurements.
	Slowdown int
	// ChangesAtEveryNode staggers the clients that deploy and associate, so that the client of each node acts. Otherwise these
	// clients start together, and only the first of them acts.
	ChangesAtEveryNode bool
}

// DefaultMix suits real processes at about 20 ticks per second.
var DefaultMix = Mix{Registers: 4, DeployTicks: 20, AssociateTicks: 15, SamplesPerTick: 1, HasS3: true, Slowdown: 5}

// HeavyMix searches for violations of the guarantees, at the expense of accurate times.
var HeavyMix = Mix{Registers: 16, DeployTicks: 20, AssociateTicks: 15, SamplesPerTick: 1, HasS3: true, Slowdown: 1}

// client repeatedly sends operations to one target.
type client struct {
	name   string
	target Member
	// every is the time between two operations, and delay postpones the first operation.
	every, delay time.Duration
	// isScattered delays each operation by a random part of every.
	isScattered bool
	// keepsPhase exempts the client from the random shift of its start, because it must keep step with other clients.
	keepsPhase bool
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

// slowdown returns Mix.Slowdown, but keeps a request per second for the checkers. A low rate leaves the machine room anyway.
func (l *Load) slowdown() int { return max(min(l.cfg.Mix.Slowdown, int(l.cfg.Rate)), 1) }

// slowdownOf is like slowdown, but returns 1 if a probe measures the process.
func (l *Load) slowdownOf(m Member) int {
	if slices.Contains(l.cfg.Probed, m.Name) {
		return 1
	}
	return l.slowdown()
}

// clientsOf returns the clients that are reserved for one process. Those that add to the cluster's state act rarely.
func (l *Load) clientsOf(m Member) (all []client) {
	mix := l.cfg.Mix
	deployEvery := l.ticks(mix.DeployTicks)
	startTogether := !mix.ChangesAtEveryNode
	checkTicks := func(n int) time.Duration { return l.ticks(n * l.slowdown()) }
	if m.API != "" {
		all = append(all,
			// If writes kept step with the requests to edges, no request would show what happens right after a commit.
			client{name: "writer", do: l.writeIfDue, every: l.sampleInterval(), isScattered: true},
			client{name: "reader", do: l.readRandomRegister, every: l.ticks(l.slowdownOf(m))},
			client{name: "creator", do: l.createAPIAndRetry, every: checkTicks(10)},
			client{name: "deployer", do: l.redeployShopAPI, every: deployEvery, keepsPhase: startTogether},
			client{name: "governor", do: l.deployNextPolicies, every: deployEvery, delay: deployEvery / 2, keepsPhase: startTogether},
			client{name: "associator", do: l.toggleEndpointAssociation, every: l.ticks(mix.AssociateTicks), keepsPhase: startTogether},
		)
	}
	if m.API != "" && mix.HasS3 {
		all = append(all,
			client{name: "uploader", do: l.uploadObject, every: checkTicks(10)},
			client{name: "downloader", do: l.downloadLatestObject, every: checkTicks(10), delay: l.ticks(10)},
		)
	}
	if m.Public != "" {
		all = append(all,
			client{name: "invoker", do: l.invokeShopAPI, every: l.ticks(1)},
			client{name: "guest", do: l.invokePolicyAPI, every: l.ticks(1)},
			client{name: "forger", do: l.sendForgedRequest, every: checkTicks(5)},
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
		// The two clients alternate, which doubles the resolution.
		phase := lookupInterval / 2 * time.Duration(i) / time.Duration(len(m.NameServers))
		followEvery := max(lookupInterval, l.sampleInterval())
		all = append(all,
			client{name: "follower-" + name, do: follower.lookUpOldest, every: followEvery, delay: phase, keepsPhase: true},
			client{
				name: "scanner-" + name, do: follower.lookUpInTurn,
				every: lookupInterval, delay: phase + lookupInterval/2, keepsPhase: true,
			},
		)
	}
	return all
}

// writeIfDue is the writer of one node. It keeps the pace of the service's writer only while that client gets no
// acknowledgments, in order to find out whether all nodes have stopped. Writes are the costliest part of the load.
func (l *Load) writeIfDue(ctx context.Context, c *client, n int) {
	sinceAck := time.Duration(l.cfg.Record.Now()-l.serviceAckAt.Load()) * time.Microsecond
	if usualPace := int(l.ticks(l.slowdownOf(c.target)) / c.every); n%usualPace == 0 || sinceAck > c.every*3/2 {
		l.writeRandomRegister(ctx, c, n)
	}
}

func (l *Load) startClients(ctx context.Context, group *sched.Group, target Member, clients []client) {
	for _, c := range clients {
		c.name += "@" + target.Name
		c.target = target
		group.Go(func() { l.runClient(ctx, c) })
	}
}

// inFlightOf returns the number of operations that a client may have in flight.
func (l *Load) inFlightOf(c client) int {
	switch {
	case c.isService:
		// Hanging requests must not displace new ones, or an outage would count for less than its duration.
		return maxInFlight + int(2*requestTimeout/c.every)
	case c.target.Public != "" && !slices.Contains(l.cfg.Probed, c.target.Name):
		// Each hanging request needs a TLS handshake when a paused edge resumes. Hundreds of them would delay the measured
		// requests beyond their timeout.
		return min(max(int(time.Second/c.every), minInFlight), maxInFlight)
	}
	return maxInFlight
}

// runClient starts a client's operations at a fixed rate, without waiting for earlier responses.
func (l *Load) runClient(ctx context.Context, c client) {
	clock := l.cfg.Sched
	seed := l.cfg.Seed
	for _, r := range c.name {
		seed = seed*31 + uint64(r)
	}
	// Clients that start at the same instant would wait for each other's CPU time.
	first := clock.Now().Add(min(l.ticks(1), c.every) + c.delay)
	if !c.keepsPhase {
		first = first.Add(time.Duration(clock.Below(int64(min(c.every, l.ticks(l.slowdown()))))))
	}
	schedule := pace.Schedule{Start: first.Add(-c.every), Every: c.every, InFlight: l.inFlightOf(c), Sched: clock, Rest: l.cfg.Rest}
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
