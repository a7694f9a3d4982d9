// Package dnsfeed derives the resources for DNS servers (package
// postern.dns.v1) from the replicated state.
//
// Builder is a snapshot.Source. It belongs to one goroutine, its resources are
// immutable and identical on every node, and the cost of an update depends on
// the changes, not on the size of the state. Resources do not depend on a
// clock: they carry instants as recorded, and the DNS servers compare those
// with the DNS clock.
//
// Package dnsprop/propagation decides when a change becomes visible where, and
// package publish sends the resources to the DNS servers.
package dnsfeed

import (
	"maps"
	"slices"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/snapshot"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	settingsName = "settings"
	changePrefix = "change/"
	vpcPrefix    = "vpc/"
	// zoneTTL is the TTL, in seconds, of the records in a VPC endpoint's private zone. DNS servers may
	// lower it according to their profile.
	zoneTTL = 60
)

// Builder builds the resources that DNS servers receive. It implements snapshot.Source.
type Builder struct {
	snapshot.ResourceSet
	// regions counts the records in each region; located maps each counted record to its region.
	regions map[string]int
	located map[state.Key]string
	// edges is nil if the DNS servers do not follow the health of edges.
	edges []*dnsv1.Edge
}

var _ snapshot.Source = (*Builder)(nil)

// NewBuilder returns a Builder without state.
func NewBuilder() *Builder { return &Builder{} }

// Update implements snapshot.Source.
func (b *Builder) Update(v *state.View) (changed []*snapshot.Resource, removed []string, full bool) {
	return b.AdvanceTo(v, func() { b.all(v) }, func(changes []state.Change) { b.some(v, changes) })
}

func (b *Builder) all(v *state.View) {
	b.regions, b.located = map[string]int{}, map[state.Key]string{}
	for _, kind := range []statev1.Type{statev1.Type_TYPE_REST_API, statev1.Type_TYPE_VPC, statev1.Type_TYPE_VPC_ENDPOINT} {
		for r := range v.All(kind) {
			b.locate(state.KeyOf(r.GetKey()), r.GetKey().GetRegion())
		}
	}
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		b.change(state.KeyOf(r.GetKey()), r)
	}
	b.edges = monitoredEdges(v)
	b.derive(v, nil)
	b.settings(v)
}

func (b *Builder) some(v *state.View, changes []state.Change) {
	for _, c := range changes {
		r := c.Record
		if c.Deleted {
			r = nil
		}
		switch c.Key.Type {
		case statev1.Type_TYPE_REST_API, statev1.Type_TYPE_VPC, statev1.Type_TYPE_VPC_ENDPOINT:
			b.locate(c.Key, r.GetKey().GetRegion())
		case statev1.Type_TYPE_DNS_CHANGE:
			b.change(c.Key, r)
		}
	}
	if slices.ContainsFunc(changes, func(c state.Change) bool { return c.Key.Type == statev1.Type_TYPE_PLACE }) {
		b.edges = monitoredEdges(v)
	}
	b.derive(v, changes)
	b.settings(v)
}

// locate records the region of a record, and updates the number of records per region. An empty region
// means that the record was deleted.
func (b *Builder) locate(k state.Key, region string) {
	before := b.located[k]
	if before == region {
		return
	}
	if before != "" {
		delete(b.located, k)
		if b.regions[before]--; b.regions[before] == 0 {
			delete(b.regions, before)
		}
	}
	if region != "" {
		b.located[k] = region
		b.regions[region]++
	}
}

func (b *Builder) settings(v *state.View) {
	s := v.Settings()
	// Send only the faults that determine how a name server answers queries. Faults that affect
	// the propagation of a change are already recorded in that change.
	var faults []*statev1.DnsFault
	for r := range v.All(statev1.Type_TYPE_DNS_FAULT) {
		if f := r.GetDnsFault(); propagation.AffectsQueries(f) {
			faults = append(faults, f)
		}
	}
	history := v.Get(state.DNSHistoryKey()).GetDnsHistory()
	b.SetResource(settingsName, "", &dnsv1.Settings{
		Clock:   s.GetDnsClock(),
		Profile: s.GetDnsProfile(),
		Seed:    s.GetDnsSeed(),
		Regions: slices.Sorted(maps.Keys(b.regions)),

		CustomProfile: s.GetCustomDnsProfile(),
		Faults:        faults,
		Serials:       history.GetSerials(),
		Era:           1 + history.GetResets(),
		Edges:         b.edges,
		Outages:       reach.Outages(v),
	})
}
