package admin

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Two commands can run programs under identical faults at the same time. They share one record, which lists them as its holders.
// An identical fault without a holder joins that record too, and remains for the rest of its time after the last holder has gone.

// lifetime holds the fields that decide when a stored fault ends.
type lifetime struct {
	endsAt             int64
	isHeld             bool
	holders            []string
	endsAtAfterHolders *int64
}

// lifetimeOf returns the lifetime of a fault that takes the place of an earlier one, which may be nil.
func lifetimeOf(req *adminv1.SetDnsFaultRequest, earlier, added *adminv1.DnsFault, now time.Time) lifetime {
	l := lifetime{isHeld: req.GetIsHeld()}
	if ms := req.GetDurationMs(); ms > 0 {
		l.endsAt = now.Add(time.Duration(ms) * time.Millisecond).UnixNano()
	}
	if earlier != nil && fault.Words(earlier) == fault.Words(added) {
		l.holders = slices.Clip(earlier.GetHolders())
	}
	switch {
	case req.GetHolder() != "":
		l.holders = append(l.holders, req.GetHolder())
	case len(l.holders) > 0:
		return lifetime{isHeld: true, holders: l.holders, endsAtAfterHolders: new(l.endsAt)}
	}
	return l
}

// isShared reports whether the fault has joined the earlier fault, and so has not replaced it.
func (l lifetime) isShared() bool { return len(l.holders) > 1 || l.endsAtAfterHolders != nil }

// storedLifetime returns the lifetime of an outage or a DNS fault.
func storedLifetime(r *statev1.Record) lifetime {
	if o := r.GetOutage(); o != nil {
		return lifetime{o.EndsAt, o.IsHeld, o.Holders, o.EndsAtAfterHolders}
	}
	f := r.GetDnsFault()
	return lifetime{f.EndsAt, f.IsHeld, f.Holders, f.EndsAtAfterHolders}
}

// storeIn sets the lifetime of an outage or a DNS fault.
func (l lifetime) storeIn(r *statev1.Record) {
	if o := r.GetOutage(); o != nil {
		o.EndsAt = l.endsAt
		o.IsHeld = l.isHeld
		o.Holders = l.holders
		o.EndsAtAfterHolders = l.endsAtAfterHolders
		return
	}
	f := r.GetDnsFault()
	f.EndsAt = l.endsAt
	f.IsHeld = l.isHeld
	f.Holders = l.holders
	f.EndsAtAfterHolders = l.endsAtAfterHolders
}

// release removes a holder from a fault's record, and reports whether the fault stays in force. holder is empty if a user
// clears the fault. now is the time of the fault's clock.
func release(txn *statev1.Txn, r *statev1.Record, holder string, now time.Time) (remains bool) {
	changed := proto.CloneOf(r)
	l := storedLifetime(changed)
	l.holders = slices.DeleteFunc(l.holders, func(other string) bool { return other == holder })
	switch after := l.endsAtAfterHolders; {
	case holder == "":
		return false
	case len(l.holders) > 0:
	case after != nil && (*after == 0 || *after > now.UnixNano()):
		l = lifetime{endsAt: *after}
	default:
		return false
	}
	l.storeIn(changed)
	txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
	txn.Puts = append(txn.Puts, &statev1.Record{Key: r.GetKey(), Value: changed.GetValue()})
	return true
}
