package dnsprop

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/dnsprop/resolver"
	"github.com/posternhq/postern/dnsprop/zone"
	"github.com/posternhq/postern/internal/delivery"
	"github.com/posternhq/postern/internal/outage"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These aliases are for programs outside this module, which can't import the internal package that defines
// the types.
type (
	Update    = delivery.Update
	Resource  = delivery.Resource
	Rejection = delivery.Rejection
)

// settings is the decoded form of the resource "settings".
type settings struct {
	clock   propagation.Clock
	profile propagation.Profile
	// cache holds the profile's cache options.
	cache   resolver.Options
	regions []string
	faults  []*statev1.DnsFault
	// serials is added to all SOA serials. A serial counts a zone's changes, so this offset keeps it from
	// falling when old changes are deleted.
	serials uint32
	// era changes when the cluster is reset. Install then flushes all caches.
	era uint64
	// seed, edges and outages determine health.
	seed    uint64
	edges   []*dnsv1.Edge
	outages outage.List
}

const settingsName = "settings"

func defaultSettings() settings {
	instant, err := propagation.LookupProfile("instant")
	if err != nil {
		panic(err)
	}
	return settings{clock: propagation.ClockOf(nil), profile: instant}
}

func newSettings(m *dnsv1.Settings) (settings, error) {
	profile, err := propagation.ResolveProfile(m.GetProfile(), m.GetCustomProfile())
	if err != nil {
		return settings{}, err
	}
	cache, err := resolver.ParseOptions(profile.Resolver)
	if err != nil {
		return settings{}, err
	}
	for _, region := range m.GetRegions() {
		if region == "" || strings.ContainsFunc(region, func(r rune) bool {
			return (r < 'a' || r > 'z') && (r < '0' || r > '9') && r != '-'
		}) {
			return settings{}, fmt.Errorf("region %q cannot be part of a name", region)
		}
	}
	for _, f := range m.GetFaults() {
		if err := propagation.CheckFault(f); err != nil {
			return settings{}, err
		}
	}
	return settings{
		clock:   propagation.ClockOf(m.GetClock()),
		profile: profile,
		cache:   cache,
		regions: m.GetRegions(),
		faults:  m.GetFaults(),
		// Truncating to 32 bits is correct, because SOA serials wrap around (RFC 1982).
		serials: uint32(m.GetSerials()),
		era:     m.GetEra(),
		seed:    m.GetSeed(),
		edges:   m.GetEdges(),
		outages: m.GetOutages(),
	}, nil
}

// applyTo copies the settings into a Set.
func (s settings) applyTo(set *zone.Set) *zone.Set {
	set.Clock = s.clock
	set.PositiveTTL, set.NegativeTTL = s.profile.PositiveTTL, s.profile.NegativeTTL
	set.Faults = s.faults
	set.Seed = s.seed
	return set
}

// Install applies an update. When it returns, queries are answered from the new snapshot, in which each
// change becomes visible at its scheduled instants. Install returns the resources of this update that it
// could not apply; Rejections also includes those from earlier updates.
func (s *Server) Install(ctx context.Context, u delivery.Update) []delivery.Rejection {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase == stopped {
		return nil
	}
	if u.Rewind {
		s.rewind()
		return nil
	}
	first := u.Full && s.tracker.index == 0
	in := groupUpdate(u)
	if u.Full {
		in.markMissingAsRemoved(s)
	}
	before := s.clearRejections(u)
	var rejections []delivery.Rejection
	reject := func(resource string, err error) {
		r := &rejectedResource{reason: err.Error(), since: s.tracker.index + 1}
		if old := before[resource]; old != nil {
			r.since = old.since
		}
		if errors.As(err, new(unbound)) {
			r.vpc = in.changed["vpc"][strings.TrimPrefix(resource, "vpc/")].Body
		}
		if old := before[resource]; old == nil || old.reason != r.reason {
			s.cfg.Logger.Warn("dns resource rejected", "index", u.Index, "resource", resource, "err", err)
		}
		s.rejected[resource] = r
		rejections = append(rejections, delivery.Rejection{Resource: resource, Reason: r.reason})
	}
	for _, name := range in.unknown {
		reject(name, errors.New("unknown kind of dns resource"))
	}

	era := s.settings.era
	if in.settings != nil {
		if next, err := decodeSettings(in.settings.Body); err != nil {
			reject(in.settings.Name, err)
		} else {
			s.settings = next
			s.applyCacheOptions()
		}
	}
	// Detect a reset of the cluster, which changes the era number in the settings. Older control planes
	// always send era 0. They delete DNS changes only in a reset, so for them a deleted change is the
	// signal.
	reset := s.settings.era != era || s.settings.era == 0 && len(in.removed["change"]) > 0
	if reset && !first {
		s.resetChanges(in.removed["change"])
	}
	s.installChanges(in, first, reject)
	reset = s.handleDeletedChanges(in.removed["change"]) || reset
	s.installed.Store(true)
	s.installVPCs(ctx, in, reject)
	s.updateHealth(s.tracker.index == 0)
	if reset || first {
		// Flush the caches, because their answers date from before the cluster was reset or restored.
		s.public.Flush()
		s.checkResolver.Flush()
		for _, n := range s.named {
			n.resolver.Flush()
		}
		for _, v := range s.vpcs {
			v.resolver.Flush()
		}
	}
	s.installChecks(in, reject)
	s.updateTimetable(u.Index)
	s.tracker.index = max(s.tracker.index, u.Index)
	s.metrics.index.Set(float64(s.tracker.index))
	s.scheduleBindRetry()
	s.releaseDeletedChanges()
	s.updateVersions()
	if len(before)+len(rejections) > 0 {
		// The list of rejected resources may have changed, so signal the Notify channel even if no version
		// did.
		signal(s.versionsChanged)
	}
	signal(s.wake)
	s.cfg.Logger.Debug("dns snapshot installed",
		"index", u.Index, "changed", len(u.Changed), "removed", len(u.Removed), "under_way", len(s.tracker.propagating))
	return rejections
}

// rewind forgets all versions, so that the next update counts as the initial snapshot. s.mu is held.
func (s *Server) rewind() {
	s.tracker.index = 0
	clear(s.tracker.versions)
	for _, r := range s.rejected {
		r.since = 1
	}
	s.updateTimetable(0)
}

// resetChanges handles a reset of the cluster. It removes the DNS changes with these IDs as if they had never
// happened, along with the already deleted changes that wait in s.deleted.
func (s *Server) resetChanges(ids []string) {
	edit := s.zones.Load().Edit(s.settings.regions)
	for _, id := range slices.Concat(ids, slices.Collect(maps.Keys(s.deleted))) {
		if old := s.changes[id]; old != nil {
			s.removeChange(edit, old)
		}
	}
	s.publishZones(edit)
}

// installChanges adds the DNS changes of an update to the zones, and makes the result available to queries.
// first is true for the initial snapshot, whose changes were committed earlier and are therefore left out
// of the propagation-time metric.
func (s *Server) installChanges(in groupedUpdate, first bool, reject func(string, error)) {
	edit := s.zones.Load().Edit(s.settings.regions)
	if first {
		// The changes of an earlier cluster cannot be ordered among those of a restored cluster.
		for _, old := range s.changes {
			s.removeChange(edit, old)
		}
	}
	for id, r := range in.changed["change"] {
		c, err := decodeChange(id, r.Body)
		if err != nil {
			reject(r.Name, err)
			continue
		}
		if stray, ok := edit.Holds(c); !ok {
			reject(r.Name, fmt.Errorf("%s is not in a zone", stray))
			continue
		}
		delete(s.deleted, id)
		old := s.changes[id]
		known := old != nil && old.Same(c)
		if known && !s.isDeleted(old) {
			// After a reconnection, the full update repeats changes that are already installed.
			continue
		}
		if old != nil {
			s.removeFromZones(edit, old)
		}
		edit.Put(c)
		s.changes[id] = c
		if !known {
			s.tracker.track(c, !first)
		}
	}
	s.publishZones(edit)
}

func decodeSettings(body []byte) (settings, error) {
	m := new(dnsv1.Settings)
	if err := proto.Unmarshal(body, m); err != nil {
		return settings{}, fmt.Errorf("decode: %w", err)
	}
	return newSettings(m)
}

func decodeChange(id string, body []byte) (*zone.Change, error) {
	m := new(dnsv1.Change)
	if err := proto.Unmarshal(body, m); err != nil {
		return nil, fmt.Errorf("decode: %w", err)
	}
	if got := m.GetChange().GetId(); got != id {
		return nil, fmt.Errorf("holds change %q", got)
	}
	return zone.NewChange(m)
}

// groupedUpdate is an update, grouped by kind of resource and id.
type groupedUpdate struct {
	settings *delivery.Resource
	changed  map[string]map[string]*delivery.Resource
	removed  map[string][]string
	unknown  []string
}

func groupUpdate(u delivery.Update) groupedUpdate {
	in := groupedUpdate{
		changed: map[string]map[string]*delivery.Resource{"change": {}, "vpc": {}, checkKind: {}},
		removed: map[string][]string{},
	}
	for i := range u.Changed {
		r := &u.Changed[i]
		kind, id, _ := strings.Cut(r.Name, "/")
		switch {
		case r.Name == settingsName:
			in.settings = r
		case in.changed[kind] != nil && id != "":
			in.changed[kind][id] = r
		default:
			in.unknown = append(in.unknown, r.Name)
		}
	}
	for _, name := range u.Removed {
		if kind, id, ok := strings.Cut(name, "/"); ok {
			in.removed[kind] = append(in.removed[kind], id)
		}
	}
	return in
}

// markMissingAsRemoved adds to in.removed every change, VPC and check that the Server has but the update lacks. It is for
// full updates, which replace everything.
func (in groupedUpdate) markMissingAsRemoved(s *Server) {
	for _, id := range s.checks.IDs() {
		if in.changed[checkKind][id] == nil {
			in.removed[checkKind] = append(in.removed[checkKind], id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.changes)) {
		if in.changed["change"][id] == nil {
			in.removed["change"] = append(in.removed["change"], id)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.vpcs)) {
		if in.changed["vpc"][id] == nil {
			in.removed["vpc"] = append(in.removed["vpc"], id)
		}
	}
}
