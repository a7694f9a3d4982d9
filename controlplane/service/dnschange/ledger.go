package dnschange

import (
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Ledger creates the DNS change records of a service. It caches the latest commit time and the changes that
// are still propagating, to avoid scanning all changes on each write. The cache is updated incrementally to
// the newest View that the Ledger has seen.
type Ledger struct {
	cfg service.Config

	mu sync.Mutex
	// index is the index of the View that the cache reflects, or 0 if the cache is empty.
	index   uint64
	latest  int64
	pending map[string]*statev1.DnsChange
	// tidyAt is the number of entries in pending above which tidy removes the changes that have finished
	// propagating.
	tidyAt int
	// of maps each API to the still propagating DNS changes that affect its names.
	of map[subject]map[string]*statev1.DnsChange
}

// NewLedger returns a Ledger. The defaults of cfg must be filled in.
func NewLedger(cfg service.Config) *Ledger { return &Ledger{cfg: cfg} }

// commitTime returns the timestamp for a new DNS change, in Unix nanoseconds. It is normally the current
// time on the simulated DNS clock. It is never earlier than any change in v, even if a node with a faster
// clock wrote that change.
func (l *Ledger) commitTime(v *state.View, wall time.Time) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.follow(v)
	now := propagation.ClockOf(v.Settings().GetDnsClock()).Now(wall)
	if len(l.pending) > l.tidyAt {
		l.tidy(now)
	}
	return max(l.latest, now.UnixNano())
}

// underway returns the sorted IDs of the API's DNS changes that are still propagating at the DNS clock time
// now. If the Ledger has seen a newer View, the result may include changes that are not in v.
func (l *Ledger) underway(v *state.View, api state.Key, now time.Time) (ids []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.follow(v)
	for id, c := range l.of[subject{api.Region, api.ID}] {
		if propagation.IsSettledEverywhere(c, now) {
			l.drop(id)
		} else {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// tidy removes the DNS changes that have finished propagating from the cache. They cannot become pending
// again, because the DNS clock only moves forward. tidy next runs when the cache has doubled in size, so
// its amortized cost is O(1) per change.
func (l *Ledger) tidy(now time.Time) {
	for id, c := range l.pending {
		if propagation.IsSettledEverywhere(c, now) {
			l.drop(id)
		}
	}
	l.tidyAt = 2*len(l.pending) + 64
}

func (l *Ledger) follow(v *state.View) {
	if l.index > 0 && v.Index() <= l.index {
		return
	}
	changes, ok := v.ChangesSince(l.index, statev1.Type_TYPE_DNS_CHANGE)
	if l.index == 0 || !ok {
		l.latest = 0
		l.pending = make(map[string]*statev1.DnsChange)
		l.of = make(map[subject]map[string]*statev1.DnsChange)
		for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
			l.note(r.GetDnsChange())
		}
	} else {
		for _, c := range changes {
			if c.Deleted {
				l.drop(c.Key.ID)
			} else {
				l.note(c.Record.GetDnsChange())
			}
		}
	}
	l.index = v.Index()
}

func (l *Ledger) note(c *statev1.DnsChange) {
	if c.GetSpent() {
		l.drop(c.GetId())
	} else {
		l.pending[c.GetId()] = c
		for _, s := range subjectsOf(c) {
			if l.of[s] == nil {
				l.of[s] = make(map[string]*statev1.DnsChange, 1)
			}
			l.of[s][c.GetId()] = c
		}
	}
	for _, at := range c.GetAttempts() {
		l.latest = max(l.latest, at)
	}
}

func (l *Ledger) drop(id string) {
	for _, s := range subjectsOf(l.pending[id]) {
		if delete(l.of[s], id); len(l.of[s]) == 0 {
			delete(l.of, s)
		}
	}
	delete(l.pending, id)
}

// Pending returns two counts of the unsettled changes in the Ledger's cache. all counts every such change. visited counts only
// the changes that belong to api, which a deployment of that API must examine.
func (l *Ledger) Pending(api state.Key) (all, visited int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.pending), len(l.of[subject{api.Region, api.ID}])
}
