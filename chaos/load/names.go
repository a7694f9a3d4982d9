package load

import (
	"context"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/resolver"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Names is the number of DNS aliases that the clients add and remove in rotation, by associating private
// APIs with a VPC endpoint. It is large enough that each name stays removed for longer than caches keep it.
const Names = 16

// TemporaryClusterSettings returns the settings of a temporary cluster. They use a DNS profile with a short delay and TTL,
// so that removed names stop resolving before the experiment ends.
func TemporaryClusterSettings() *adminv1.Settings {
	name := "experiment"
	return &adminv1.Settings{DnsProfile: &name, CustomDnsProfile: &statev1.DnsProfile{
		Sync:        &statev1.DelayDistribution{Kind: "fixed", Values: []int64{int64(100 * time.Millisecond)}},
		Endpoint:    &statev1.DelayDistribution{Kind: "fixed", Values: []int64{int64(500 * time.Millisecond)}},
		PositiveTtl: 2,
	}}
}

// DNSLimits holds the limits that the DNS checks apply: the longest TTL of an answer, and how long a removed
// name may keep resolving.
type DNSLimits struct {
	// TTL is the TTL of an answer, in seconds.
	TTL uint32
	// Removed is how long after its removal a name may still resolve, or 0 if that is unknown.
	Removed time.Duration
	// Added is how long after its creation a name may still be missing.
	Added time.Duration
	// Pending is how long a new endpoint may be pending.
	Pending time.Duration
	// Speed is the speed of the DNS clock.
	Speed float64
	// Usual is unlimited if the profile loses changes.
	Usual measure.DNSDelays
}

// removalGrace is the extra time, on top of the DNS propagation schedule, that name servers and clients get to
// notice that a name was removed.
const removalGrace = 500 * time.Millisecond

// DNSLimitsFor returns the lifetime of names under a cluster's settings.
func DNSLimitsFor(s *adminv1.Settings) (DNSLimits, error) {
	profile, err := propagation.ResolveProfile(s.GetDnsProfile(), s.GetCustomDnsProfile())
	if err != nil || s.GetDnsSpeed() <= 0 {
		// The DNS clock is frozen, so cache entries never expire.
		return DNSLimits{TTL: 1 << 31}, err
	}
	cache, err := resolver.ParseOptions(profile.Resolver)
	if err != nil {
		return DNSLimits{}, err
	}
	// A server's own options can override the profile's, so only the options that extend a limit count.
	ttl := max(profile.PositiveTTL, cache.TTL.Min)
	negativeTTL := max(profile.NegativeTTL, cache.NegativeTTL.Min)
	if cache.ServeStale > 0 {
		ttl = max(ttl, resolver.StaleTTL)
	}
	delay := profile.MaxDelay() + profile.Lag
	real := func(d time.Duration) time.Duration { return time.Duration(float64(d) / s.GetDnsSpeed()) }
	out := DNSLimits{
		TTL:     uint32(real(ttl) / time.Second),
		Added:   real(profile.Endpoint.Max() + delay + negativeTTL),
		Pending: real(profile.Endpoint.Max()),
		Speed:   s.GetDnsSpeed(),
		Usual:   measure.DNSDelays{NameServers: math.MaxInt64, Resolvers: math.MaxInt64},
	}
	if profile.Lost == 0 && !profile.Reorder {
		out.Removed = real(delay+ttl+cache.ServeStale) + removalGrace
		out.Usual = measure.DNSDelays{NameServers: delay, Resolvers: delay + max(ttl, negativeTTL)}
	}
	return out, nil
}

// DNSDelays returns how long the cluster's DNS changes can take without any fault.
func (l *Load) DNSDelays() measure.DNSDelays { return l.dnsLimits.Usual }

// maxAwaitedAddition leaves a margin below the time that guarantee 11 allows for convergence.
const maxAwaitedAddition = 25 * time.Second

// TooSlowToAwait reports whether DNS changes take so long, or may be lost, that a run cannot wait for them.
func (t DNSLimits) TooSlowToAwait() bool {
	return t.Removed == 0 || t.Removed > check.Quick || t.Added > maxAwaitedAddition
}

// ClockSpeedLine returns the history line that records the speed of the DNS clock.
func (t DNSLimits) ClockSpeedLine() history.Line {
	return history.Line{Kind: history.DNSClock, Value: strconv.FormatFloat(t.Speed, 'g', -1, 64)}
}

// NameAddedLine returns the history line for a name that was added.
func (t DNSLimits) NameAddedLine(name string) history.Line {
	return history.Line{Kind: history.Name, Key: name, Value: "added", TTL: t.TTL}
}

// NameRemovedLine returns the history line for a name that was removed.
func (t DNSLimits) NameRemovedLine(name string) history.Line {
	return history.Line{Kind: history.Name, Key: name, Value: "removed", Within: t.Removed.Microseconds()}
}

// alias is a DNS name that a private API has only while it is associated with the VPC endpoint.
type alias struct {
	api string
	// changes counts the acknowledged changes of the association.
	changes atomic.Int64
}

// existsAfter reports whether an alias exists after a number of changes.
func existsAfter(changes int64) bool { return changes%2 == 1 }

func (l *Load) aliasHost(a *alias) string {
	return apiHost(a.api + "-" + l.private.endpoint)
}

// toggleEndpointAssociation associates a private API with the endpoint, or disassociates it. The APIs' other names must
// keep working meanwhile.
func (l *Load) toggleEndpointAssociation(ctx context.Context, c *client, _ int) {
	if !l.aliasMu.TryLock() {
		return
	}
	defer l.aliasMu.Unlock()
	a := l.aliases[l.nextAlias.Load()]
	l.nextAlias.Store((l.nextAlias.Load() + 1) % Names)
	associated := existsAfter(a.changes.Load())
	operation, said := "add", "added"
	if associated {
		operation, said = "remove", "removed"
	} else {
		// Record the name first, because it may resolve before the response arrives.
		l.cfg.Record.AddEvent(l.dnsLimits.NameAddedLine(l.aliasHost(a)))
	}
	answered := l.cfg.Record.BeginCall(c.line(history.Write, history.Association+a.api, said))
	version, err := l.changeAssociation(ctx, c.target, a.api, operation)
	answered(func(line *history.Line) { setOutcome(line, version, err) })
	if err == nil {
		if associated {
			l.cfg.Record.AddEvent(l.dnsLimits.NameRemovedLine(l.aliasHost(a)))
		}
		a.changes.Add(1)
	}
}

// resolveSampleName queries a DNS server for three kinds of API names: permanent names, names that are added and
// removed, and names that never existed.
func (l *Load) resolveSampleName(ctx context.Context, c *client, n int) {
	name := l.shop.host()
	switch n % 8 {
	case 1:
		name = apiHost("nosuchapi0")
	case 2:
		name = l.aliasHost(l.aliases[c.random.IntN(len(l.aliases))])
	case 3, 4, 5, 6:
		// Query this name often enough that it stays cached.
		name = l.aliasHost(l.aliases[0])
	}
	l.resolveAndRecord(ctx, c, name)
}

// resolveChangingName queries the names that the load adds and removes, to see when each change becomes visible. Each round of
// queries begins with the name that changed last, and the remaining queries cycle through all names.
func (l *Load) resolveChangingName(ctx context.Context, c *client, n int) {
	round := max(l.cfg.Mix.SamplesPerTick, 2)
	i := n - n/round
	if n%round == 0 {
		i = int(l.nextAlias.Load()) + Names - 1
	}
	l.resolveAndRecord(ctx, c, l.aliasHost(l.aliases[i%Names]))
}

func (l *Load) resolveAndRecord(ctx context.Context, c *client, name string) {
	answered := l.cfg.Record.BeginCall(c.line(history.Resolve, name, ""))
	result := l.resolve(ctx, c.target.DNS, name)
	answered(func(line *history.Line) { setAnswer(line, result) })
}

// resolve looks up a name. An answer that says nothing about the name counts as a failure.
func (l *Load) resolve(ctx context.Context, address, name string) history.Line {
	result := l.cfg.Transport.Resolve(ctx, address, name)
	if result.Outcome == history.OK && result.Code != "NOERROR" && result.Code != "NXDOMAIN" {
		return history.Line{Outcome: history.Failed, Error: "the answer is " + result.Code}
	}
	return result
}

func setAnswer(line *history.Line, result history.Line) {
	line.Outcome, line.Error = result.Outcome, result.Error
	line.Value, line.TTL = result.Value, result.TTL
}
