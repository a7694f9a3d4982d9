package service

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Most operations read or write a single record. These functions hold the code that such operations share.

// CreateTxn returns a Txn that creates a record.
func CreateTxn(key state.Key, value proto.Message) *statev1.Txn {
	return &statev1.Txn{Guards: []*statev1.Guard{GuardAbsent(key)}, Puts: []*statev1.Record{state.NewRecord(key, value)}}
}

// ReplaceTxn returns the Txn that replaces a record's value.
func ReplaceTxn(r *statev1.Record, value proto.Message) *statev1.Txn {
	return &statev1.Txn{Guards: []*statev1.Guard{GuardUnchanged(r)}, Puts: []*statev1.Record{state.NewRecord(state.KeyOf(r.GetKey()), value)}}
}

// DeleteTxn returns the Txn that deletes a record.
func DeleteTxn(r *statev1.Record) *statev1.Txn {
	return &statev1.Txn{Guards: []*statev1.Guard{GuardUnchanged(r)}, Deletes: []*statev1.Key{r.GetKey()}}
}

// Finder looks up the record with the name or ID in a request. If there is none, it returns the service's
// not-found error.
type Finder func(v *state.View, c Caller, name string) (*statev1.Record, error)

// ReadRecord starts a read-only operation: it gets a View and looks up the named record with find. It returns the
// View, the caller and the record.
func ReadRecord(ctx context.Context, cfg Config, find Finder, name string) (*state.View, Caller, *statev1.Record, error) {
	c := CallerOf(ctx)
	v, err := ReadView(ctx, cfg)
	if err != nil {
		return nil, c, nil, err
	}
	r, err := find(v, c, name)
	return v, c, r, err
}

// WithRecord returns a Decide function for an operation on one existing record. That function looks up the record
// with find before it runs the operation.
func WithRecord[A proto.Message](
	find Finder, name string, decide func(v *state.View, c Caller, r *statev1.Record) (*Decision[A], error),
) Decide[A] {
	return func(v *state.View, c Caller) (*Decision[A], error) {
		r, err := find(v, c, name)
		if err != nil {
			return nil, err
		}
		return decide(v, c, r)
	}
}

// EditRecord is like Change, for an operation that changes one record. edit modifies a copy of the record and
// returns the response.
func EditRecord[A proto.Message](
	ctx context.Context,
	cfg Config,
	req proto.Message,
	find Finder,
	name string,
	edit func(v *state.View, c Caller, r *statev1.Record) (A, error),
) (A, error) {
	return Change(ctx, cfg, req, WithRecord(find, name, func(v *state.View, c Caller, r *statev1.Record) (*Decision[A], error) {
		after := &statev1.Record{Key: r.GetKey(), Value: proto.CloneOf(r).GetValue()}
		answer, err := edit(v, c, after)
		return NewDecision(&statev1.Txn{Guards: []*statev1.Guard{GuardUnchanged(r)}, Puts: []*statev1.Record{after}}, answer), err
	}))
}
