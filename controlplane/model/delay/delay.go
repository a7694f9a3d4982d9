// Package delay lists the effects of writes that the state schedules for a later instant of the DNS clock,
// such as the moment when a new VPC endpoint stops being pending. The barrier waits for these effects.
//
// DNS changes are not listed, because name servers and resolvers acknowledge a version only once they show
// its changes. All functions are pure.
package delay

import (
	"math"
	"time"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// observer says where an effect can be seen.
type observer int

const (
	atEdges observer = iota
	inDNS
	// inAPI means that the effect changes only the responses of the control plane.
	inAPI
)

// never is the start of an effect whose DNS change was lost.
const never = math.MaxInt64

// source describes one stored instant.
type source struct {
	record   statev1.Type
	observer observer
	reason   string
	// start returns the instant, in Unix nanoseconds of the DNS clock.
	start func(*statev1.Record) int64
}

// sources must contain every stored instant at which the behavior of a resource changes. The exception is the end of
// a target's deregistration delay, which can be an hour away and changes nothing for new connections.
var sources = []source{
	{statev1.Type_TYPE_VPC_ENDPOINT, inDNS, "the endpoint is pending", func(r *statev1.Record) int64 {
		return liveEndpoint(r).GetAvailableAt()
	}},
	{statev1.Type_TYPE_VPC_ENDPOINT, inAPI, "the endpoint is being modified", func(r *statev1.Record) int64 {
		return liveEndpoint(r).GetSettledAt()
	}},
	{statev1.Type_TYPE_VPC_ENDPOINT, inAPI, "the endpoint is being deleted", func(r *statev1.Record) int64 {
		return r.GetVpcEndpoint().GetDeletedAt()
	}},
	{statev1.Type_TYPE_VPC_ENDPOINT, atEdges, "a fault delays the endpoint's interfaces", lastInterface},
	{statev1.Type_TYPE_HOSTED_ZONE, inDNS, "the zone is being associated with a VPC", lastAssociation},
	{statev1.Type_TYPE_HEALTH_CHECK_SOURCE, inAPI, "the health check source is being created", func(r *statev1.Record) int64 {
		return r.GetHealthCheckSource().GetReadyAt()
	}},
	{statev1.Type_TYPE_RESOLVER_ENDPOINT, inAPI, "the Resolver endpoint is being created", func(r *statev1.Record) int64 {
		return r.GetResolverEndpoint().GetReadyAt()
	}},
	{statev1.Type_TYPE_RESOLVER_RULE_ASSOCIATION, inDNS, "the Resolver rule is being associated", func(r *statev1.Record) int64 {
		return r.GetResolverRuleAssociation().GetReadyAt()
	}},
	{statev1.Type_TYPE_FUNCTION, inAPI, "the function is pending", func(r *statev1.Record) int64 {
		return r.GetFunction().GetActiveAt()
	}},
	{statev1.Type_TYPE_FUNCTION, inAPI, "the function is being updated", func(r *statev1.Record) int64 {
		return r.GetFunction().GetUpdatedAt()
	}},
	{statev1.Type_TYPE_USER, inAPI, "policies cannot name the new user yet", func(r *statev1.Record) int64 {
		return r.GetUser().GetKnownAt()
	}},
	{statev1.Type_TYPE_ROLE, inAPI, "policies cannot name the new role yet", func(r *statev1.Record) int64 {
		return r.GetRole().GetKnownAt()
	}},
}

// liveEndpoint returns the record's VPC endpoint, or nil if the endpoint was deleted.
func liveEndpoint(r *statev1.Record) *statev1.VpcEndpoint {
	if r.GetVpcEndpoint().GetDeletedAt() != 0 {
		return nil
	}
	return r.GetVpcEndpoint()
}

func lastInterface(r *statev1.Record) (last int64) {
	for _, late := range liveEndpoint(r).GetLate() {
		last = max(last, late.GetAcceptsAt())
	}
	return last
}

func lastAssociation(r *statev1.Record) (last int64) {
	for _, vpc := range r.GetHostedZone().GetVpcs() {
		last = max(last, vpc.GetFrom())
	}
	return last
}

type effect struct {
	source
	key state.Key
	at  int64
}

// Schedule reads effects against a node's clock.
type Schedule struct {
	// Now is the wall clock.
	Now func() time.Time
}

// Watch finds the effects in v that the versions up to index may have scheduled. A record does not say which
// write set an instant, so all effects of a resource count if the resource existed at that version. edges
// and dns select the effects. Effects that only the control plane shows require both.
//
// The returned function lists the effects that are still pending in v or a newer View. Newer writes can
// cancel an effect or move the DNS clock, but they add no effects, so they cannot prolong a wait forever.
func (s Schedule) Watch(v *state.View, index uint64, edges, dns bool) func(*state.View) []*adminv1.PendingEffect {
	selected := [...]bool{atEdges: edges, inDNS: dns, inAPI: edges && dns}
	now := propagation.ClockOf(v.Settings().GetDnsClock()).Now(s.Now()).UnixNano()
	var effects []effect
	for _, source := range sources {
		if !selected[source.observer] {
			continue
		}
		for r := range v.All(source.record) {
			if at := source.start(r); at > now && r.GetCreateIndex() <= index {
				effects = append(effects, effect{source, state.KeyOf(r.GetKey()), at})
			}
		}
	}
	return func(newest *state.View) []*adminv1.PendingEffect { return s.pending(effects, newest) }
}

func (s Schedule) pending(effects []effect, v *state.View) (list []*adminv1.PendingEffect) {
	clock := propagation.ClockOf(v.Settings().GetDnsClock())
	wall := s.Now()
	now := clock.Now(wall).UnixNano()
	for _, e := range effects {
		at := min(e.at, e.start(v.Get(e.key)))
		if at <= now {
			continue
		}
		p := &adminv1.PendingEffect{Resource: e.key.ID, Reason: e.reason}
		list = append(list, p)
		if at == never {
			p.Reason += ", but the DNS change was lost: repeat the association"
			continue
		}
		p.DnsLeftMs = time.Duration(at-now).Milliseconds() + 1
		if due, running := clock.WallTimeOf(time.Unix(0, at)); running {
			p.LeftMs = max(due.Sub(wall), 0).Milliseconds() + 1
		}
	}
	return list
}
