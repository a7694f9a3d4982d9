// Package health decides which interfaces of VPC endpoints and load balancers leave their DNS names, and when.
//
// An interface is unhealthy if an outage has taken it down, if no running edge serves its availability zone, or if a
// target group has too few healthy targets for it. Each DNS server decides for itself, from its snapshot and from what
// the edges tell it directly. Health therefore needs no control plane, and losing contact with one changes nothing.
//
// An alias that evaluates its target's health also needs the health of whole load balancers, and of the regions of APIs.
//
// The package does no I/O and reads no clock.
package health

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/zone"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/edgehealth"
	"github.com/posternhq/postern/internal/outage"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// Monitor follows the health of interfaces. The zero value is ready for use. It is not safe for concurrent use.
type Monitor struct {
	// vpcs holds the VPCs that have services, by ID.
	vpcs map[string]vpc
	// balancers holds the services that have target groups, by the ID of their VPC.
	balancers map[string][]*dnsv1.Service
	// responses holds the latest response of each edge.
	responses []Response
	// failures counts the consecutive requests to which each edge has not responded.
	failures         map[string]int
	unhealthyTargets map[edgehealth.Target]bool
	health           zone.Health
	targets          map[string]zone.Timeline
}

type vpc struct {
	region   string
	services []*dnsv1.Service
}

// SetServices replaces the endpoints and load balancers of a VPC.
func (m *Monitor) SetServices(id, region string, services []*dnsv1.Service) {
	delete(m.balancers, id)
	if len(services) == 0 {
		delete(m.vpcs, id)
		return
	}
	if m.vpcs == nil {
		m.vpcs = map[string]vpc{}
		m.balancers = map[string][]*dnsv1.Service{}
	}
	m.vpcs[id] = vpc{region: region, services: services}
	for _, s := range services {
		if len(groupsOf(s)) > 0 {
			m.balancers[id] = append(m.balancers[id], s)
		}
	}
}

// HasServices reports whether there is any endpoint or load balancer.
func (m *Monitor) HasServices() bool { return len(m.vpcs) > 0 }

// Response is the result of asking one edge for its health.
type Response struct {
	Edge   string
	Report edgehealth.Report
	Err    error
}

// failureThreshold is the number of consecutive requests without a response after which an edge counts as down.
const failureThreshold = 3

// RecordResponses records the responses of all edges. A target is unhealthy if any edge says so.
func (m *Monitor) RecordResponses(responses []Response) {
	failures := map[string]int{}
	m.unhealthyTargets = map[edgehealth.Target]bool{}
	for _, r := range responses {
		if r.Err != nil && !errors.Is(r.Err, edgehealth.ErrUnknown) {
			failures[r.Edge] = m.failures[r.Edge] + 1
		}
		for _, target := range r.Report.Unhealthy {
			m.unhealthyTargets[target] = true
		}
	}
	m.failures = failures
	m.responses = responses
}

// Conditions holds the inputs of Update that come from the snapshot and the clock.
type Conditions struct {
	Regions []string
	Edges   []*dnsv1.Edge
	Outages outage.List
	Profile propagation.Profile
	Seed    uint64
	// Now is the current instant of the DNS clock.
	Now int64
	// AtOnce makes changes take effect without the profile's delays.
	AtOnce bool
}

// Update returns the health that name servers must follow from now on, and reports whether it has changed.
func (m *Monitor) Update(c Conditions) (health zone.Health, changed bool) {
	if len(m.health) == 0 && len(c.Outages) == 0 && len(m.failures) == 0 && len(m.unhealthyTargets) == 0 && !m.needsSeveralTargets() {
		return nil, false
	}
	next := zone.Health{}
	for _, v := range m.vpcs {
		for _, service := range v.services {
			key := cmp.Or(service.GetName(), service.GetId())
			for _, i := range service.GetInterfaces() {
				address, err := netip.ParseAddr(i.GetAddress())
				if err != nil {
					continue
				}
				timeline := c.advanceTimeline(m.health[key][address], i.GetId(), m.observeInterface(c, v.region, service, i))
				if len(timeline) == 0 {
					continue
				}
				if next[key] == nil {
					next[key] = map[netip.Addr]zone.Timeline{}
				}
				next[key][address] = timeline
			}
		}
	}
	changed = !maps.EqualFunc(m.health, next, func(a, b map[netip.Addr]zone.Timeline) bool { return maps.EqualFunc(a, b, slices.Equal) })
	m.health = next
	return next, changed
}

// observation is the current condition of an interface.
type observation int

const (
	healthy observation = iota
	// down means that the interface does not respond, which AWS needs time to notice.
	down
	// withoutTargets is known at once, because the load balancer's health checks have already taken their time.
	withoutTargets
)

func (m *Monitor) observeInterface(c Conditions, region string, service *dnsv1.Service, i *dnsv1.ServiceInterface) observation {
	if c.Outages.AtInterface(region, i.GetZone(), i.GetId()).Total() != nil || m.hasLostEdges(c.Edges, i.GetZone()) {
		return down
	}
	if m.lacksTargets(service, i.GetZone()) {
		return withoutTargets
	}
	return healthy
}

// hasLostEdges reports whether a zone has edges, and all of them are down.
func (m *Monitor) hasLostEdges(edges []*dnsv1.Edge, zone string) bool {
	lost := false
	for _, edge := range edges {
		if !partition.Covers(edge.GetZones(), zone) {
			continue
		}
		if m.failures[edge.GetId()] < failureThreshold {
			return false
		}
		lost = true
	}
	return lost
}

// advanceTimeline returns the timeline of the interface with an ID after an observation. It does not modify the argument.
func (c Conditions) advanceTimeline(t zone.Timeline, id string, observed observation) zone.Timeline {
	detected := c.Now
	if observed != withoutTargets && (observed != healthy || len(t) > 0) {
		detected += int64(c.Profile.DetectionDelay(c.Seed, fmt.Sprint(id, observed == healthy)))
	}
	return c.Advance(t, id, observed == healthy, detected)
}

// Advance returns the timeline of the interface or health check with an ID, given its current health. If that is a
// change, it is noticed at the instant detected, and reaches each name server after the profile's delay. The result is
// empty once every name server shows a recovery. Advance ignores c.Edges and c.Outages, and does not modify t.
func (c Conditions) Advance(t zone.Timeline, id string, isHealthy bool, detected int64) zone.Timeline {
	t = c.followClock(t)
	// Forget the transitions that a later one has replaced at every name server.
	for len(t) > 1 && slices.Max(t[1].Shown[:]) <= c.Now {
		t = t[1:]
	}
	last := zone.Transition{Healthy: true}
	if len(t) > 0 {
		last = t[len(t)-1]
	}
	switch {
	case last.Healthy && isHealthy && slices.Max(last.Shown[:]) <= c.Now:
		return nil
	case last.Healthy == isHealthy:
		return t
	case last.Detected > c.Now:
		// The change has ended before it was noticed.
		return t[:len(t)-1]
	}
	next := zone.Transition{Healthy: isHealthy}
	if !c.AtOnce {
		event := fmt.Sprint(id, next.Healthy)
		next.Recorded = c.Now
		next.Detected = detected
		for a := range next.Shown {
			next.Shown[a] = max(next.Detected+int64(c.Profile.HealthDelay(c.Seed, event, a)), last.Shown[a])
		}
	}
	return append(slices.Clip(t), next)
}

// followClock moves a timeline back if the clock was set back after its last transition. That transition would
// otherwise lie in the future, and hold up all later transitions.
func (c Conditions) followClock(t zone.Timeline) zone.Timeline {
	if len(t) == 0 {
		return t
	}
	step := t[len(t)-1].Recorded - c.Now
	if step <= int64(clock.SetBackThreshold) {
		return t
	}
	t = slices.Clone(t)
	for i := range t {
		t[i].Recorded -= step
		t[i].Detected -= step
		for a := range t[i].Shown {
			t[i].Shown[a] -= step
		}
	}
	return t
}
