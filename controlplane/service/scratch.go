package service

import (
	"context"

	"github.com/posternhq/postern/controlplane/state"
)

// Scratch is a private copy of the state for a dry run of several calls. Each call sees the writes of the
// calls before it, and nothing is committed. The zero value is ready to use, and copies the newest state at
// the first call. The calls must not be concurrent.
type Scratch struct{ view *state.View }

type scratchKey struct{}

// WithScratch returns a context in which operations read and write s instead of the cluster's state. The
// context has that effect only within this process.
func WithScratch(ctx context.Context, s *Scratch) context.Context {
	return context.WithValue(ctx, scratchKey{}, s)
}

// scratchOf returns the Scratch of a call, or nil if the call is not part of a dry run.
func scratchOf(ctx context.Context) *Scratch {
	s, _ := ctx.Value(scratchKey{}).(*Scratch)
	return s
}

// currentView returns the current state of the copy.
func (s *Scratch) currentView(ctx context.Context, cfg Config) (*state.View, error) {
	if s.view != nil {
		return s.view, nil
	}
	v, err := cfg.Cluster.ReadView(ctx)
	if err != nil {
		return nil, err
	}
	s.view = v
	return v, nil
}

// applyWrite runs a write operation on the copy, and applies the resulting transaction to the copy.
func (s *Scratch) applyWrite(ctx context.Context, w *write) (*attempt, error) {
	v, err := s.currentView(ctx, w.cfg)
	if err != nil {
		return nil, err
	}
	a := w.computeAttempt(ctx, v)
	if !a.hasTxn() {
		return a, nil
	}
	after, err := v.WithTxnApplied(a.Txn)
	if err != nil {
		return nil, err
	}
	s.view = after
	return a, nil
}
