package load

import (
	"context"
	"fmt"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/dnsprop/propagation"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Names is the number of DNS aliases that the clients add and remove in rotation, by associating private
// APIs with a VPC endpoint. It is large enough that each name stays removed for longer than caches keep it.
const Names = 16

// Settings returns the settings of a temporary cluster. They use a DNS profile with a short delay and TTL,
// so that removed names stop resolving before the experiment ends.
func Settings() *adminv1.Settings {
	name := "experiment"
	return &adminv1.Settings{DnsProfile: &name, CustomDnsProfile: &statev1.DnsProfile{
		Sync:        &statev1.DelayDistribution{Kind: "fixed", Values: []int64{int64(100 * time.Millisecond)}},
		PositiveTtl: 2,
	}}
}

// Lifetime holds the limits that the DNS checks apply: the longest TTL of an answer, and how long a removed
// name may keep resolving.
type Lifetime struct {
	// TTL is the TTL of an answer, in seconds.
	TTL uint32
	// Removed is how long after its removal a name may still resolve, or 0 if that is unknown.
	Removed time.Duration
}

// unnoticed is the extra time, on top of the DNS propagation schedule, that name servers and clients get to
// notice that a name was removed.
const unnoticed = 500 * time.Millisecond

// LifetimeBy returns the lifetime of names under a cluster's settings.
func LifetimeBy(s *adminv1.Settings) (Lifetime, error) {
	profile, err := propagation.Resolve(s.GetDnsProfile(), s.GetCustomDnsProfile())
	if err != nil || s.GetDnsSpeed() <= 0 {
		// The DNS clock is frozen, so cache entries never expire.
		return Lifetime{TTL: 1 << 31}, err
	}
	real := func(d time.Duration) time.Duration { return time.Duration(float64(d) / s.GetDnsSpeed()) }
	out := Lifetime{TTL: uint32(real(profile.PositiveTTL) / time.Second)}
	if profile.Lost == 0 && !profile.Reorder {
		out.Removed = real(profile.MaxDelay()+profile.Lag+profile.PositiveTTL) + unnoticed
	}
	return out, nil
}

// Added returns the history line for a name that was added.
func (t Lifetime) Added(name string) history.Line {
	return history.Line{Kind: history.Name, Key: name, Value: "added", TTL: t.TTL}
}

// Gone returns the history line for a name that was removed.
func (t Lifetime) Gone(name string) history.Line {
	return history.Line{Kind: history.Name, Key: name, Value: "removed", Within: t.Removed.Microseconds()}
}

// alias is a DNS name that a private API has only while it is associated with the VPC endpoint.
type alias struct {
	api        string
	associated bool
}

func (l *Load) aliasOf(a alias) string {
	return host(a.api + "-" + l.private.endpoint)
}

// associate associates a private API with the endpoint, or disassociates it. The APIs' other names must
// keep working meanwhile.
func (l *Load) associate(ctx context.Context, c *client, n int) {
	if n%15 != 0 || !l.turn.TryLock() {
		return
	}
	defer l.turn.Unlock()
	a := &l.aliases[l.next]
	l.next = (l.next + 1) % len(l.aliases)
	operation, said := "add", "added"
	if a.associated {
		operation, said = "remove", "removed"
	} else {
		// Record the name first, because it may resolve before the response arrives.
		l.cfg.Record.Event(l.lifetime.Added(l.aliasOf(*a)))
	}
	answered := l.cfg.Record.Call(history.Line{
		Kind:   history.Write,
		Client: c.name,
		Target: c.at.Name,
		Key:    history.Association + a.api,
		Value:  said,
	})
	version, err := l.aws(ctx, c.at, "PATCH", "/restapis/"+a.api, "", map[string]any{
		"patchOperations": []any{
			map[string]string{"op": operation, "path": "/endpointConfiguration/vpcEndpointIds", "value": l.private.endpoint},
		},
	}, nil)
	answered(func(line *history.Line) { ended(line, version, err) })
	if err == nil {
		if a.associated {
			l.cfg.Record.Event(l.lifetime.Gone(l.aliasOf(*a)))
		}
		a.associated = !a.associated
	}
}

// resolve queries a DNS server for three kinds of API names: permanent names, names that are added and
// removed, and names that never existed.
func (l *Load) resolve(ctx context.Context, c *client, n int) {
	name := l.shop.name()
	switch n % 8 {
	case 1:
		name = host("nosuchapi0")
	case 2:
		name = l.aliasOf(alias{api: l.aliases[c.random.IntN(len(l.aliases))].api})
	case 3, 4, 5, 6:
		// Query this name often enough that it stays cached.
		name = l.aliasOf(alias{api: l.aliases[0].api})
	}
	answered := l.cfg.Record.Call(history.Line{Kind: history.Resolve, Client: c.name, Target: c.at.Name, Key: name})
	question := new(dns.Msg).SetQuestion(name+".", dns.TypeA)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	answer, _, err := (&dns.Client{Timeout: 2 * time.Second}).ExchangeContext(ctx, question, c.at.DNS)
	answered(func(line *history.Line) {
		switch {
		case err != nil:
			line.Outcome, line.Error = history.Failed, err.Error()
			return
		case answer.Rcode != dns.RcodeSuccess && answer.Rcode != dns.RcodeNameError:
			line.Outcome, line.Error = history.Failed, fmt.Sprintf("the answer is %s", dns.RcodeToString[answer.Rcode])
			return
		}
		line.Outcome = history.OK
		for _, record := range answer.Answer {
			if a, ok := record.(*dns.A); ok {
				line.Value, line.TTL = a.A.String(), a.Hdr.Ttl
				break
			}
		}
	})
}
