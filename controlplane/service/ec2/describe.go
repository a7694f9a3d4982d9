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

// listing tells the generic function describe, which implements EC2's Describe actions, how to list and
// filter one kind of resource.
type listing[T proto.Message] struct {
	kind ec2kind.ID
	// idsParameter is the name of the request parameter that holds the IDs, for use in error messages.
	idsParameter string
	id           func(T) string
	filters      filters[T]
	// named resolves a resource's name to its ID. It is nil for kinds that requests cannot select by name.
	named func(v *state.View, c service.Caller, name string) (string, error)
	// all returns a new, unordered slice of the resources that the caller may see. The items may belong to
	// the View and must not be modified.
	all func(s *server, v *state.View, c service.Caller) []T
}

// query holds the parameters that all Describe actions share.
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

// describe returns one page of the requested resources, sorted by ID, and the token for the next page. ids
// and names are the resources that the request selects explicitly.
func describe[T proto.Message](
	ctx context.Context, s *server, l listing[T], req proto.Message, ids []string, names ...string,
) ([]T, *string, error) {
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

// filteredPage returns the page of a list that the filters and the paging parameters of a request select.
func filteredPage[T proto.Message](req proto.Message, all []T, f filters[T], id func(T) string) ([]T, *string, error) {
	q := queryOf(req)
	p, err := pageOf(q.maxResults, q.nextToken, "", nil)
	if err != nil {
		return nil, nil, err
	}
	match, err := f.compile(q.filters)
	if err != nil {
		return nil, nil, err
	}
	found, next := cut(p, keep(all, match), id)
	return found, next, nil
}

// stored returns a function for listing.all. That function lists the caller's records of type t whose ID
// starts with prefix, and converts each to its response form with show.
func stored[T any](t statev1.Type, prefix string, show func(*statev1.Record) T) func(*server, *state.View, service.Caller) []T {
	return func(_ *server, v *state.View, c service.Caller) []T {
		var all []T
		for r := range v.List(t, c.Account, c.Region, prefix) {
			all = append(all, show(r))
		}
		return all
	}
}
