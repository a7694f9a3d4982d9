package iam

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxLive limits the number of unexpired STS sessions that one principal has started. A limit is needed
// because starting a session requires no permission, yet each session is stored on every node and causes an
// update to every edge.
const maxLive = 1000

// countSession adds the new session s to the sessions of the principal that started it (by). It fails if
// the principal would then have more than maxLive sessions.
//
// It puts the guard for that list of sessions first in txn. Writes with the same first guard are queued, so
// one principal's concurrent requests take turns instead of conflicting (see service.Change).
func countSession(v *state.View, txn *statev1.Txn, by *identity.Holder, s *statev1.Session) error {
	s.BegunBy = by.ID()
	s.AssumedByFunction = by.Function()
	key := identity.SessionCountKey(s.GetBegunBy()).Proto()
	r := v.Get(state.KeyOf(key))
	live := []int64{s.GetExpiresAt()}
	for _, end := range r.GetSessionCount().GetEnds() {
		if end > s.GetCreatedAt() {
			live = append(live, end)
		}
	}
	if len(live) > maxLive {
		return rateExceeded()
	}
	txn.Guards = slices.Insert(txn.Guards, 0, &statev1.Guard{Key: key, ModifyIndex: r.GetModifyIndex()})
	txn.Puts = append(txn.Puts, &statev1.Record{
		Key:   key,
		Value: &statev1.Record_SessionCount{SessionCount: &statev1.SessionCount{Ends: live}},
	})
	return nil
}

const (
	// sessionKept is how long an expired session is retained, so that its holder gets an "expired" error
	// rather than an "unknown" error.
	sessionKept = time.Hour
	// maxCleared limits the sessions that one write deletes.
	maxCleared = 512
)

// ClearSessions deletes sessions that expired more than sessionKept ago, and the session counts of
// principals that have no sessions left. Only the leader calls it, as a background task, because several
// nodes clearing at once would conflict.
func ClearSessions(ctx context.Context, cfg service.Config) error {
	cfg = cfg.WithDefaults()
	for {
		more := false
		_, err := service.Commit(ctx, cfg, func(v *state.View) (*statev1.Txn, error) {
			txn := oldSessions(v, cfg.Now())
			if more = len(txn.GetDeletes()) >= maxCleared; len(txn.GetDeletes()) == 0 {
				return nil, nil
			}
			return txn, nil
		})
		if err != nil || !more {
			return err
		}
	}
}

func oldSessions(v *state.View, now time.Time) *statev1.Txn {
	txn := &statev1.Txn{}
	owners := map[string]bool{}
	// Session IDs start with the expiry time, so the sessions are sorted by expiry.
	for r := range v.All(statev1.Type_TYPE_SESSION) {
		if len(txn.Deletes) == maxCleared || r.GetSession().GetExpiresAt() > now.Add(-sessionKept).Unix() {
			break
		}
		txn.Deletes = append(txn.Deletes, r.GetKey())
		owners[r.GetSession().GetBegunBy()] = true
	}
	for _, id := range slices.Sorted(maps.Keys(owners)) {
		if r := v.Get(identity.SessionCountKey(id)); r != nil && slices.Max(r.GetSessionCount().GetEnds()) <= now.Unix() {
			txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
			txn.Deletes = append(txn.Deletes, r.GetKey())
		}
	}
	return txn
}
