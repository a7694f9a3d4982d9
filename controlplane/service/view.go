package service

import (
	"context"
	"strconv"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/sched"
)

// minIndexTimeout is how long a read waits for this node to catch up with the minimum state version (Raft
// index) that the client asks for.
const minIndexTimeout = 30 * time.Second

// AllowsStaleRead reports whether the client asked for a stale read, which this node answers from its local state,
// however old. A stale read must work without a leader, so its handler must not write anything.
func AllowsStaleRead(ctx context.Context) bool {
	return envelope.Get(ctx, envelope.Consistency) == "stale"
}

// ReadView returns the View from which to serve a read. The read is linearizable unless the client allows a
// stale View. If the client requests a minimum index, the View is at least that new.
func ReadView(ctx context.Context, cfg Config) (*state.View, error) {
	if err := CallerOf(ctx).validate(); err != nil {
		return nil, err
	}
	if scratch := scratchOf(ctx); scratch != nil {
		return scratch.currentView(ctx, cfg)
	}
	var (
		v   *state.View
		err error
	)
	if !AllowsStaleRead(ctx) {
		if v, err = cfg.Cluster.ReadView(ctx); err != nil {
			return nil, err
		}
	}
	if text := envelope.Get(ctx, envelope.MinIndex); text != "" {
		index, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, apierr.BadRequest("Invalid %s: %s", envelope.MinIndex, text)
		}
		if v == nil || v.Index() < index {
			patient, cancel := sched.WithTimeout(ctx, cfg.Sched, minIndexTimeout, nil)
			defer cancel()
			v, err = cfg.Cluster.WaitIndex(patient, index)
			if err != nil && ctx.Err() == nil && patient.Err() != nil {
				return nil, apierr.New(apierr.KindUnavailable, "", "Version %d did not arrive within %v", index, minIndexTimeout)
			}
			if err != nil {
				return nil, err
			}
		}
	}
	if v == nil {
		v = cfg.Cluster.StaleView()
		if v.Index() == 0 {
			// A node that has just started has an empty state. Answering from it would look as if
			// everything had been deleted.
			if v, err = cfg.Cluster.ReadView(ctx); err != nil {
				return nil, err
			}
		}
	}
	if _, err := activeAccessKeyRecord(ctx, cfg, v); err != nil {
		return nil, err
	}
	SetVersionHeader(ctx, v.Index())
	return v, nil
}
