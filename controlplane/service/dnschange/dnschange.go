// Package dnschange derives the public names of APIs and VPC endpoints, and
// creates the record of each DNS change, including changes that users make in
// Route 53. A write that creates, moves or removes a name puts the DnsChange
// record into its own Txn, so that both are committed together.
//
// A Ledger is safe for concurrent use; everything else is a function of a View.
// Package dnsprop/propagation decides from the record alone when a change
// becomes visible on which server.
package dnschange

import (
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// OfAPI returns the DNS change record for a write to an API, or nil if none of the API's public names
// change. before is nil when the API is created, and after is nil when it is deleted.
//
// OfAPI reads the addresses of endpoints from v, so a Txn that associates endpoints must also be passed to
// TouchEndpoints.
func (l *Ledger) OfAPI(v *state.View, before, after *apigatewayv1.RestApi, key state.Key) *statev1.Record {
	if had, has := before.GetEndpointConfiguration(), after.GetEndpointConfiguration(); before != nil && after != nil &&
		slices.Equal(had.GetTypes().GetValues(), has.GetTypes().GetValues()) &&
		slices.Equal(had.GetVpcEndpointIds(), has.GetVpcEndpointIds()) {
		// No DNS name changes, which is the usual case: an API's names depend only on its endpoint type and
		// its associated VPC endpoints.
		return nil
	}
	return l.ofNames(v, key, apiNames(v, before, key.Region), apiNames(v, after, key.Region))
}

// OfEndpoint is like OfAPI, for a write to a VPC endpoint. An endpoint in the state "deleting" still has a
// record, but no DNS names.
func (l *Ledger) OfEndpoint(v *state.View, before, after *statev1.VpcEndpoint, enis EndpointAddresses, key state.Key) *statev1.Record {
	had := endpointNames(before, key.Region, enis.Before)
	has := endpointNames(after, key.Region, enis.After)
	if before == nil {
		// A new endpoint has no associated APIs yet.
		return l.ofNames(v, key, had, has)
	}
	// The alias names of all APIs associated with the endpoint change along with the endpoint's addresses.
	for r := range v.FindPrefix(statev1.Type_TYPE_REST_API, key.Region, "") {
		api := r.GetRestApi()
		if !slices.Contains(api.GetEndpointConfiguration().GetVpcEndpointIds(), key.ID) {
			continue
		}
		alias := aliasName(api.GetId(), key.ID, key.Region)
		had.add(alias, ServesAPIs(before), enis.Before)
		has.add(alias, ServesAPIs(after), enis.After)
	}
	return l.ofNames(v, key, had, has)
}

// TouchEndpoints prepares a Txn that newly associates an API with VPC endpoints. It guards and rewrites the
// endpoints' records, so that the Txn conflicts with any other write to them. Otherwise an endpoint could
// lose an interface or be deleted before the commit, and the API's DNS name would get outdated addresses.
//
// The guards go first in txn. Writes with the same first guard are queued, so writers of one endpoint take
// turns.
func TouchEndpoints(txn *statev1.Txn, v *state.View, before, after *apigatewayv1.RestApi, region string) {
	known := before.GetEndpointConfiguration().GetVpcEndpointIds()
	added := slices.DeleteFunc(slices.Clone(after.GetEndpointConfiguration().GetVpcEndpointIds()), func(id string) bool {
		return slices.Contains(known, id)
	})
	if len(added) == 0 {
		// No endpoint is newly associated, which is the usual case.
		return
	}
	slices.Sort(added)
	var guards []*statev1.Guard
	for _, id := range slices.Compact(added) {
		r := v.Find(statev1.Type_TYPE_VPC_ENDPOINT, region, id)
		if !EndpointLives(r.GetVpcEndpoint()) {
			continue
		}
		guards = append(guards, service.GuardUnchanged(r))
		txn.Puts = append(txn.Puts, &statev1.Record{Key: r.GetKey(), Value: r.GetValue()})
	}
	txn.Guards = append(guards, txn.Guards...)
}

// MaxAttempts limits the delivery attempts that are stored in a DNS change's record, to bound the record's
// size. The limit is harmless, because a change is practically never lost that often. Attempts can also
// pile up while the simulated DNS clock is frozen, but those have no effect anyway.
const MaxAttempts = 64

// Retry resubmits an API's DNS changes after a new deployment, and returns the updated records. It adds a
// delivery attempt to each change that is not yet INSYNC, or that an older change may still override on
// some server.
func (l *Ledger) Retry(v *state.View, key state.Key) []*statev1.Record {
	now := l.cfg.Now()
	at := propagation.ClockOf(v.Settings().GetDnsClock()).Now(now)
	var puts []*statev1.Record
	for _, id := range l.underway(v, key, at) {
		r := v.Get(state.Key{Type: statev1.Type_TYPE_DNS_CHANGE, ID: id})
		c := r.GetDnsChange()
		if c == nil || c.GetSpent() || propagation.IsSettledEverywhere(c, at) || len(c.GetAttempts()) >= MaxAttempts {
			continue
		}
		kicked := proto.CloneOf(r)
		c = kicked.GetDnsChange()
		c.Attempts = append(c.Attempts, l.commitTime(v, now))
		puts = append(puts, kicked)
	}
	return puts
}

// subject identifies the API or VPC endpoint whose names a DNS change affects.
type subject struct{ region, id string }

// subjectsOf returns the resources that a DNS change concerns. These are the API or VPC endpoint that
// caused the change, and each API whose per-endpoint DNS name (see aliasName) is affected.
func subjectsOf(c *statev1.DnsChange) []subject {
	all := []subject{{c.GetRegion(), c.GetSubject()}}
	for _, r := range c.GetRecords() {
		if api, _, alias := strings.Cut(r.GetName(), "-vpce-"); alias {
			all = append(all, subject{c.GetRegion(), api})
		}
	}
	return all
}

// ofNames returns the record of the DNS change that turns the names in before into the names in after, or
// nil if they are equal. Only differences count, so a write that removes a name and recreates it unchanged
// causes no DNS change.
func (l *Ledger) ofNames(v *state.View, key state.Key, before, after nameSet) *statev1.Record {
	ttl := positiveTTL(v)
	all := maps.Clone(before)
	maps.Copy(all, after)
	var records []*statev1.RecordChange
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if slices.Equal(before[name], after[name]) {
			continue
		}
		records = append(records, &statev1.RecordChange{
			Name: strings.ToLower(name), Type: "A",
			Before: rrset(ttl, before[name]), After: rrset(ttl, after[name]),
		})
	}
	if len(records) == 0 {
		return nil
	}
	c := l.OfRecords(v, records)
	c.Comment = "Names of " + key.ID
	c.Subject = key.ID
	c.Account = key.Account
	c.Region = key.Region
	return Record(c)
}

// OfRecords returns a DNS change for the given records. The change stores the current time as its commit
// time, together with the current settings and active faults.
func (l *Ledger) OfRecords(v *state.View, records []*statev1.RecordChange) *statev1.DnsChange {
	now, settings := l.cfg.Now(), v.Settings()
	c := &statev1.DnsChange{
		Id:          "C" + l.cfg.RandomString(idAlphabet, 20),
		Records:     records,
		Profile:     settings.GetDnsProfile(),
		Seed:        settings.GetDnsSeed(),
		Attempts:    []int64{l.commitTime(v, now)},
		SubmittedAt: now.UnixNano(),

		CustomProfile: settings.GetCustomDnsProfile(),
	}
	l.cfg.CountFaultHits(propagation.ApplyFaults(c, Faults(v)))
	return c
}

// positiveTTL returns the TTL, in seconds, of the DNS records that Postern creates for APIs and VPC
// endpoints.
func positiveTTL(v *state.View) uint32 {
	settings := v.Settings()
	p, err := propagation.ResolveProfile(settings.GetDnsProfile(), settings.GetCustomDnsProfile())
	if err != nil {
		return 0
	}
	return uint32(p.PositiveTTL / time.Second)
}

func rrset(ttl uint32, addresses []string) *statev1.RRset {
	if len(addresses) == 0 {
		return nil
	}
	return &statev1.RRset{Ttl: ttl, Addresses: addresses}
}

// Record returns the state record of a change.
func Record(change *statev1.DnsChange) *statev1.Record {
	id := state.Key{Type: statev1.Type_TYPE_DNS_CHANGE, ID: change.GetId()}
	return state.NewRecord(id, change)
}

// Faults returns all injected DNS faults that are stored in v, including faults that have ended.
func Faults(v *state.View) []*statev1.DnsFault {
	var faults []*statev1.DnsFault
	for r := range v.All(statev1.Type_TYPE_DNS_FAULT) {
		faults = append(faults, r.GetDnsFault())
	}
	return faults
}

// Now returns the current time on the simulated clock that times DNS propagation. The state transitions of
// VPC endpoints use the same clock.
func Now(cfg service.Config, v *state.View) time.Time {
	return propagation.ClockOf(v.Settings().GetDnsClock()).Now(cfg.Now())
}
