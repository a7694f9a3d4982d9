package apigateway

import (
	"context"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// API keys, usage plans and VPC links belong to the account rather than to an API. Every write to such an
// object guards and rewrites the object's own record, so that concurrent writes to it conflict.

// owned returns a function that looks up one of the caller's records of type t by ID. If there is no such
// record, that function calls unknown to create the error.
func owned(t statev1.Type, unknown func() error) service.Finder {
	return func(v *state.View, who service.Caller, id string) (*statev1.Record, error) {
		if r := v.Get(who.Key(t, id)); r != nil {
			return r, nil
		}
		return nil, unknown()
	}
}

// unusedOwnedID returns an id that none of the caller's records of a type has.
func (s *server) unusedOwnedID(v *state.View, who service.Caller, t statev1.Type, length int) string {
	for {
		if id := s.cfg.RandomAlphanumeric(length); v.Get(who.Key(t, id)) == nil {
			return id
		}
	}
}

// listOwned returns a page of the caller's objects of one type.
func listOwned[M any](
	ctx context.Context, s *server, t statev1.Type, value func(*statev1.Record) M, limit *int32, position *string,
) (page []M, next *string, err error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, nil, err
	}
	return valuePage(ownedBy(v, service.CallerOf(ctx), t, ""), byCreation, value, limit, position)
}

// valuePage is like listPage, but converts each record with value.
func valuePage[M any](
	records []*statev1.Record,
	order func(*statev1.Record) string,
	value func(*statev1.Record) M,
	limit *int32,
	position *string,
) (page []M, next *string, err error) {
	records, next, err = listPage(records, order, limit, position)
	for _, r := range records {
		page = append(page, value(r))
	}
	return page, next, err
}

// ownedBy returns the caller's records of type t whose ID starts with prefix, sorted by ID.
func ownedBy(v *state.View, who service.Caller, t statev1.Type, prefix string) []*statev1.Record {
	return slices.Collect(v.List(t, who.Account, who.Region, prefix))
}

// touch rewrites a record unchanged, so that concurrent writes that depend on the record conflict.
func touch(txn *statev1.Txn, r *statev1.Record) {
	txn.Guards = append(txn.Guards, service.GuardUnchanged(r))
	txn.Puts = append(txn.Puts, &statev1.Record{Key: r.Key, Value: r.Value})
}

// newestFirst returns a sort key that orders records by creation, newest first. It uses the index of the
// Raft log entry that created the record.
func newestFirst(r state.Ref) string {
	return ordinal(math.MaxUint64-r.CreateIndex, r.Key.ID)
}

// withTags returns m if it has a tag map, and otherwise a copy of m with an empty tag map. AWS's responses
// about a single object always contain the map.
func withTags[M interface {
	proto.Message
	GetTags() *awsv1.StringMap
}](m M) M {
	if m.GetTags() != nil || !m.ProtoReflect().IsValid() {
		return m
	}
	m = proto.CloneOf(m)
	m.ProtoReflect().Mutable(m.ProtoReflect().Descriptor().Fields().ByName("tags"))
	return m
}
