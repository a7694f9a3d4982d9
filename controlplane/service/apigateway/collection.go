package apigateway

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// collection implements the operations that are common to all types of objects inside an API, such as
// models and authorizers. Methods with a parameter named unknown return that error if the object or the API
// does not exist.
type collection[M proto.Message] struct {
	kind  statev1.Type
	value func(*statev1.Record) M
	// id returns the ID under which an object's record is stored.
	id func(M) string
	// order returns the key by which list operations sort a record.
	order func(*statev1.Record) string
}

func (c collection[M]) record(who service.Caller, apiID string, m M) *statev1.Record {
	return state.NewRecord(childKey(who, c.kind, apiID, c.id(m)), m)
}

// inside returns the body of a write operation on one object of type t in an API, such as a model. The
// returned function looks up the object and passes it to decide. If the API or the object does not exist,
// it returns the error passed in unknown.
func inside[A proto.Message](
	t statev1.Type,
	apiID, id string,
	unknown error,
	decide func(*restAPI, *statev1.Record) (*service.Decision[A], error),
) service.Decide[A] {
	return inAPI(apiID, unknown, func(a *restAPI) (*service.Decision[A], error) {
		if r := a.child(t, id); r != nil {
			return decide(a, r)
		}
		return nil, unknown
	})
}

func (c collection[M]) get(ctx context.Context, s *server, apiID, id string, unknown error) (M, error) {
	var none M
	a, err := s.readAPI(ctx, apiID, unknown)
	if err != nil {
		return none, err
	}
	r := a.child(c.kind, id)
	if r == nil {
		return none, unknown
	}
	return c.value(r), nil
}

// all returns the objects of an API, in the order of their records.
func (c collection[M]) all(a *restAPI) []M {
	var out []M
	for _, r := range a.children(c.kind) {
		out = append(out, c.value(r))
	}
	return out
}

// list returns a page of the objects for which keep returns true. If keep is nil, all objects are included.
func (c collection[M]) list(
	ctx context.Context, s *server, apiID string, limit *int32, position *string, keep func(M) bool,
) (page []M, next *string, err error) {
	a, err := s.readAPI(ctx, apiID, nil)
	if err != nil {
		return nil, nil, err
	}
	records := a.children(c.kind)
	if keep != nil {
		records = slices.DeleteFunc(records, func(r *statev1.Record) bool { return !keep(c.value(r)) })
	}
	return valuePage(records, c.order, c.value, limit, position)
}

// update replaces an object with the result of change.
func (c collection[M]) update(
	ctx context.Context,
	s *server,
	req proto.Message,
	apiID, id string,
	unknown error,
	change func(a *restAPI, before M) (M, error),
) (M, error) {
	return service.Change(ctx, s.cfg, req, inside(c.kind, apiID, id, unknown, func(
		a *restAPI, r *statev1.Record,
	) (*service.Decision[M], error) {
		after, err := change(a, c.value(r))
		if err != nil {
			return nil, err
		}
		return decided(a.change(c.record(a.who, a.GetId(), after)), after), nil
	}))
}

// delete removes an object from the API. It first calls the function used, which returns an error if the
// object is still in use.
func (c collection[M]) delete(
	ctx context.Context,
	s *server,
	req proto.Message,
	apiID, id string,
	unknown error,
	used func(a *restAPI, m M) error,
) (*apigatewayv1.Empty, error) {
	return service.Change(ctx, s.cfg, req, inside(c.kind, apiID, id, unknown, func(
		a *restAPI, r *statev1.Record,
	) (*service.Decision[*apigatewayv1.Empty], error) {
		if err := used(a, c.value(r)); err != nil {
			return nil, err
		}
		return service.NewDecision(a.remove(r), &apigatewayv1.Empty{}), nil
	}))
}
