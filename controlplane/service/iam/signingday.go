package iam

import (
	"context"
	"time"

	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// WriteSigningDay stores today's date in the state. Edges verify signatures with per-day SigV4 signing
// keys, and the stored date determines the days for which they get keys. The write is skipped if all access
// keys were created today, because their creation date serves instead. Only the leader calls it, as a
// background task.
func WriteSigningDay(ctx context.Context, cfg service.Config) error {
	cfg = cfg.WithDefaults()
	_, err := service.Commit(ctx, cfg, func(v *state.View) (*statev1.Txn, error) {
		return dayTxn(v, identity.DayOf(cfg.Now())), nil
	})
	return err
}

// dayTxn returns the Txn that stores today as the date for which edges get SigV4 signing keys, or nil if no
// write is needed. It also corrects a stored date that is more than one day in the future, which a leader
// with a wrong clock can have written.
func dayTxn(v *state.View, today int64) *statev1.Txn {
	r := v.Get(identity.SigningDayKey())
	switch day := r.GetSigningDay().GetDay(); {
	case day == today, day == today+1, day < today && !madeBefore(v, today):
		return nil
	}
	key := identity.SigningDayKey().Proto()
	return &statev1.Txn{
		Guards: []*statev1.Guard{{Key: key, ModifyIndex: r.GetModifyIndex()}},
		Puts:   []*statev1.Record{{Key: key, Value: &statev1.Record_SigningDay{SigningDay: &statev1.SigningDay{Day: today}}}},
	}
}

// madeBefore reports whether there is an access key, long-term or temporary, that
// was created before a day.
func madeBefore(v *state.View, day int64) bool {
	for r := range v.All(statev1.Type_TYPE_ACCESS_KEY) {
		if identity.DayOf(time.Unix(r.GetAccessKey().GetCreatedAt(), 0)) < day {
			return true
		}
	}
	for r := range v.All(statev1.Type_TYPE_SESSION) {
		if identity.DayOf(time.Unix(r.GetSession().GetCreatedAt(), 0)) < day {
			return true
		}
	}
	return false
}
