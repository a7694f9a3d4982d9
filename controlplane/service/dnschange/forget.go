package dnschange

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// SpentKept and SpentFor limit how many spent DNS changes are retained, and for how long after their
	// submission. A change is spent once no name server will use it again. GetChange and traces can report
	// a change as long as it is retained.
	SpentKept = 5000
	SpentFor  = time.Hour
	// skew is the maximum assumed difference between the machines' clocks. Forget waits this much longer
	// before it treats a DNS change as no longer needed, so that servers with slow clocks are done with it
	// too.
	skew = 10 * time.Second
	// orphanRetry is the interval between automatic retries of a DNS change that was lost on its way to the
	// name servers. It applies only to changes that a new deployment cannot resubmit (see orphans), and is
	// measured on the simulated DNS clock.
	orphanRetry = time.Hour
	// MaxForgotten and maxForgottenBytes limit how many DNS changes one write of Forget can delete or mark as unused, and their
	// total size.
	MaxForgotten      = 500
	maxForgottenBytes = 512 << 10
)

// Forget garbage-collects DNS changes. It marks a change as spent once no name server will use it again,
// and deletes spent changes that are too old or too many. It returns the number of changes that it marked
// or deleted.
//
// Only the leader calls it, as a background task. Its writes affect no DNS answer, so they have no audit
// events.
func Forget(ctx context.Context, cfg service.Config) (int, error) {
	cfg = cfg.WithDefaults()
	v, err := cfg.Cluster.ReadView(ctx)
	if err != nil {
		return 0, err
	}
	if txn := orphans(v, cfg.Now()); len(txn.GetPuts()) > 0 {
		if _, err := cfg.Cluster.Propose(ctx, txn); err != nil {
			return 0, err
		}
	}
	plan := forgettable(v, cfg.Now())
	done := 0
	for len(plan) > 0 {
		part := plan[:fitting(plan)]
		plan = plan[len(part):]
		result, err := cfg.Cluster.Propose(ctx, forgetting(cfg.Cluster.StaleView(), part))
		if err != nil || result.Refused != nil {
			// Give up for now. The next periodic call of Forget starts over from a newer View.
			return done, err
		}
		done += len(part)
	}
	return done, nil
}

// orphans returns a Txn that retries each lost DNS change that no deployment can resubmit. Such changes
// belong to a deleted resource or to a custom domain name. Without a retry they would stay PENDING forever,
// keep old names resolvable, and block every `postern wait`.
func orphans(v *state.View, wall time.Time) *statev1.Txn {
	now := propagation.ClockOf(v.Settings().GetDnsClock()).Now(wall).UnixNano()
	txn := &statev1.Txn{}
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		c := r.GetDnsChange()
		n := len(c.GetAttempts())
		if c.GetSpent() || n == 0 || n >= MaxAttempts || now-c.GetAttempts()[n-1] < int64(orphanRetry) ||
			propagation.EventuallySettles(c) || subjectExists(v, c) {
			continue
		}
		retried := proto.CloneOf(c)
		retried.Attempts = append(retried.Attempts, now)
		txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
		txn.Puts = append(txn.Puts, Record(retried))
		if len(txn.Puts) == MaxForgotten {
			break
		}
	}
	return txn
}

func subjectExists(v *state.View, c *statev1.DnsChange) bool {
	for _, t := range []statev1.Type{statev1.Type_TYPE_REST_API, statev1.Type_TYPE_VPC_ENDPOINT, statev1.Type_TYPE_HOSTED_ZONE} {
		if r := v.Find(t, c.GetRegion(), c.GetSubject()); r != nil && r.GetVpcEndpoint().GetDeletedAt() == 0 {
			return true
		}
	}
	return false
}

// forgotten is a DNS change that Forget will delete, or mark as spent (no longer used by any name server).
type forgotten struct {
	record *statev1.Record
	delete bool
}

// forgettable returns the DNS changes that Forget must now garbage-collect, oldest first. No name server
// will use these changes again (see propagation.ObsoleteChanges). Each is to be either marked as such or deleted.
func forgettable(v *state.View, now time.Time) []forgotten {
	var live []propagation.Committed
	var spent []*statev1.Record
	records := map[string]*statev1.Record{}
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		if c := r.GetDnsChange(); c.GetSpent() {
			spent = append(spent, r)
		} else {
			live = append(live, propagation.Committed{Index: r.GetCreateIndex(), Change: c})
			records[c.GetId()] = r
		}
	}
	// certain is a time on the simulated DNS clock that every machine has reached, even if its own clock is
	// behind by skew.
	certain := propagation.ClockOf(v.Settings().GetDnsClock()).Now(now.Add(-skew))
	for _, c := range propagation.ObsoleteChanges(live, certain) {
		spent = append(spent, records[c.Change.GetId()])
	}
	slices.SortFunc(spent, func(a, b *statev1.Record) int {
		return cmp.Or(cmp.Compare(a.GetCreateIndex(), b.GetCreateIndex()), strings.Compare(a.GetKey().GetId(), b.GetKey().GetId()))
	})
	var plan []forgotten
	for i, r := range spent {
		old := len(spent)-i > SpentKept || now.Sub(time.Unix(0, r.GetDnsChange().GetSubmittedAt())) > SpentFor
		if old || !r.GetDnsChange().GetSpent() {
			plan = append(plan, forgotten{record: r, delete: old})
		}
	}
	return plan
}

// fitting returns how many DNS changes from the start of plan fit into one transaction. The result is at
// least 1.
func fitting(plan []forgotten) int {
	size := 0
	for i, f := range plan {
		if !f.delete {
			size += proto.Size(f.record)
		}
		if i == MaxForgotten || i > 0 && size > maxForgottenBytes {
			return i
		}
	}
	return len(plan)
}

// forgetting returns the Txn that deletes the given DNS changes or marks them as no longer used (spent).
// The Txn fails if one of the changes or the DnsHistory record was written in the meantime.
func forgetting(v *state.View, part []forgotten) *statev1.Txn {
	txn := &statev1.Txn{}
	serials := uint64(0)
	for _, f := range part {
		txn.Guards = append(txn.Guards, service.GuardUnchanged(f.record))
		c := f.record.GetDnsChange()
		if !c.GetSpent() {
			serials += propagation.MaxInstants
		}
		if f.delete {
			txn.Deletes = append(txn.Deletes, f.record.GetKey())
			continue
		}
		c = proto.CloneOf(c)
		c.Spent = true
		for _, r := range c.GetRecords() {
			r.Before = nil
		}
		txn.Puts = append(txn.Puts, Record(c))
	}
	if serials > 0 {
		history(v, txn, func(h *statev1.DnsHistory) { h.Serials += serials })
	}
	return txn
}

// history adds a write to txn that applies edit to the cluster's DnsHistory record. That record holds the
// counters, such as for zone serial numbers, that must outlive individual DNS changes.
func history(v *state.View, txn *statev1.Txn, edit func(*statev1.DnsHistory)) {
	r := v.Get(state.DNSHistoryKey())
	h := &statev1.DnsHistory{}
	if r != nil {
		h = proto.CloneOf(r.GetDnsHistory())
	}
	edit(h)
	key := state.DNSHistoryKey().Proto()
	txn.Guards = append(txn.Guards, &statev1.Guard{Key: key, ModifyIndex: r.GetModifyIndex()})
	txn.Puts = append(txn.Puts, &statev1.Record{Key: key, Value: &statev1.Record_DnsHistory{DnsHistory: h}})
}

// Reset updates the DNS history record in a Txn that deletes all DNS changes, so that zone serial numbers
// keep increasing and cached answers become invalid.
func Reset(v *state.View, txn *statev1.Txn) {
	changes := uint64(0)
	for r := range v.All(statev1.Type_TYPE_DNS_CHANGE) {
		if !r.GetDnsChange().GetSpent() {
			changes++
		}
	}
	history(v, txn, func(h *statev1.DnsHistory) {
		h.Serials += changes * propagation.MaxInstants
		h.Resets++
	})
}
