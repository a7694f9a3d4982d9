package ec2

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/model/ec2kind"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// listing describes one kind of resource to describe, the function behind the
// Describe actions.
type listing[T proto.Message] struct {
	kind         ec2kind.ID
	idsParameter string // names the parameter with the ids in errors
	id           func(T) string
	filters      filters[T]
	// named returns the id of the resource with a name. Only kinds that requests may name have it.
	named func(v *state.View, c service.Caller, name string) (string, error)
	// all returns everything that the caller may see, in any order, in a new
	// slice. The items may be part of the View, so nothing modifies them.
	all func(s *server, v *state.View, c service.Caller) []T
}

// query has the parameters that the Describe actions share.
type query struct {
	dryRun     *bool
	maxResults *int32
	nextToken  *string
	filters    []*ec2v1.Filter
}

func queryOf(req proto.Message) (q query) {
	for member, value := range req.ProtoReflect().Range {
		switch member.Name() {
		case "dry_run":
			q.dryRun = new(value.Bool())
		case "max_results":
			q.maxResults = new(int32(value.Int()))
		case "next_token":
			q.nextToken = new(value.String())
		}
	}
	if filtered, ok := req.(interface{ GetFilters() []*ec2v1.Filter }); ok {
		q.filters = filtered.GetFilters()
	}
	return q
}

// describe returns one page of what a request asks for, sorted by id, and the
// token of the next page. ids and names are of what the request names.
func describe[T proto.Message](ctx context.Context, s *server, l listing[T], req proto.Message, ids []string, names ...string) ([]T, *string, error) {
	q := queryOf(req)
	v, c, err := s.read(ctx, q.dryRun)
	if err != nil {
		return nil, nil, err
	}
	p, err := pageOf(q.maxResults, q.nextToken, l.idsParameter, slices.Concat(ids, names))
	if err != nil {
		return nil, nil, err
	}
	match, err := l.filters.compile(q.filters)
	if err != nil {
		return nil, nil, err
	}
	ids = slices.Clone(ids)
	for _, name := range names {
		id, err := l.named(v, c, name)
		if err != nil {
			return nil, nil, err
		}
		ids = append(ids, id)
	}
	found, err := pick(l.kind, l.all(s, v, c), ids, l.id)
	if err != nil {
		return nil, nil, err
	}
	things, next := cut(p, keep(found, match), l.id)
	return things, next, nil
}

// stored returns the function all of a listing whose items are records of one
// type, or are made from them. The prefix is that of the records' ids.
func stored[T any](t statev1.Type, prefix string, show func(*statev1.Record) T) func(*server, *state.View, service.Caller) []T {
	return func(_ *server, v *state.View, c service.Caller) []T {
		var all []T
		for r := range v.List(t, c.Account, c.Region, prefix) {
			all = append(all, show(r))
		}
		return all
	}
}
