// Package apigateway implements the REST APIs of Amazon API Gateway: resources, methods and integrations,
// and the deployments that snapshot them for stages.
//
// Each write inside an API requires the API's record to be unchanged and rewrites it, so concurrent writes
// to one API conflict. The server is safe for concurrent use. The data plane serves the requests of an
// API's clients. The DNS names of APIs are written through package dnschange.
package apigateway

import (
	"context"
	"encoding/base64"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/state"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// server implements apigatewayv1.ApiGatewayServer.
type server struct {
	apigatewayv1.UnimplementedApiGatewayServer
	cfg     service.Config
	changes *dnschange.Ledger
	// choosingID serializes the creation of APIs with a chosen ID. A transaction's guards cover only one account and region.
	choosingID sync.Mutex
}

// New returns the API Gateway service.
func New(cfg service.Config) apigatewayv1.ApiGatewayServer {
	cfg = cfg.WithDefaults()
	return &server{cfg: cfg, changes: dnschange.NewLedger(cfg)}
}

// These ID lengths match AWS's.
const (
	apiIDLength  = 10
	rootIDLength = 10
	idLength     = 6
)

// decided returns a Decision that responds with the saved object m. It adds a warning for each setting in m
// that has no effect in Postern or is probably an error.
func decided[M proto.Message](txn *statev1.Txn, m M, warnings ...string) *service.Decision[M] {
	return service.NewDecision(txn, m, slices.Concat(mark.Warnings(m), doubts.Warnings(m), warnings)...)
}

// restAPI is a REST API together with its record, the View that it was read from, and the caller.
type restAPI struct {
	*apigatewayv1.RestApi
	record *statev1.Record
	view   *state.View
	who    service.Caller
	// draft holds the records that the API will have after a pending write. If it is set, child and
	// children read from it instead of from the View.
	draft *draft
}

// findAPI looks up one of the caller's APIs. If the API does not exist, it returns the error passed in
// unknown, or a generic error if that is nil.
func findAPI(v *state.View, who service.Caller, id string, unknown error) (*restAPI, error) {
	r := v.Get(who.Key(statev1.Type_TYPE_REST_API, id))
	switch {
	case r != nil:
		return &restAPI{RestApi: r.GetRestApi(), record: r, view: v, who: who}, nil
	case unknown != nil:
		return nil, unknown
	}
	return nil, apierr.NotFound("Invalid API identifier specified %s:%s", who.Account, id)
}

// readAPI obtains a View for a read-only request and calls findAPI.
func (s *server) readAPI(ctx context.Context, id string, unknown error) (*restAPI, error) {
	v, err := service.ReadView(ctx, s.cfg)
	if err != nil {
		return nil, err
	}
	return findAPI(v, service.CallerOf(ctx), id, unknown)
}

// inAPI returns the body of a write operation on one API. The returned function looks up the API with
// findAPI and passes it to decide.
func inAPI[M proto.Message](id string, unknown error, decide func(*restAPI) (*service.Decision[M], error)) service.Decide[M] {
	return func(v *state.View, who service.Caller) (*service.Decision[M], error) {
		a, err := findAPI(v, who, id, unknown)
		if err != nil {
			return nil, err
		}
		return decide(a)
	}
}

// child returns a record that belongs to the API, or nil if there is none.
func (a *restAPI) child(t statev1.Type, id string) *statev1.Record {
	if a.draft != nil {
		return a.draft.records[childKey(a.who, t, a.GetId(), id)]
	}
	return a.view.Get(childKey(a.who, t, a.GetId(), id))
}

// children returns all records of a type that belong to the API, sorted by ID.
func (a *restAPI) children(t statev1.Type) []*statev1.Record {
	if a.draft != nil {
		return a.draft.byType[t]
	}
	return slices.Collect(a.view.List(t, a.who.Account, a.who.Region, a.GetId()+"/"))
}

// unusedID returns a random ID that is not used by any of the API's records of type t.
func (s *server) unusedID(a *restAPI, t statev1.Type) string {
	for {
		if id := s.cfg.RandomAlphanumeric(idLength); a.child(t, id) == nil {
			return id
		}
	}
}

// unusedAPIID returns an id that no API of any account has in any region. Snapshots name an API by its id alone.
func (s *server) unusedAPIID(v *state.View) string {
	for {
		if id := s.cfg.RandomAlphanumeric(apiIDLength); v.Find(statev1.Type_TYPE_REST_API, "", id) == nil {
			return id
		}
	}
}

// change returns a Txn that writes records which belong to the API. The Txn also requires the API's own
// record to be unchanged and rewrites it, so that concurrent writes to one API conflict.
func (a *restAPI) change(puts ...*statev1.Record) *statev1.Txn {
	txn := service.ReplaceTxn(a.record, a.RestApi)
	txn.Puts = append(txn.Puts, puts...)
	return txn
}

// remove is like change, for a write that deletes records.
func (a *restAPI) remove(records ...*statev1.Record) *statev1.Txn {
	txn := a.change()
	for _, r := range records {
		txn.Deletes = append(txn.Deletes, r.Key)
	}
	return txn
}

func childKey(who service.Caller, t statev1.Type, apiID, id string) state.Key {
	return who.Key(t, apiID+"/"+id)
}

// These are the page sizes of list operations.
const (
	defaultLimit = 25
	maxLimit     = 500
)

// byCreation returns a sort key that orders records by creation, oldest first. It uses the index of the
// Raft log entry that created the record.
func byCreation(r *statev1.Record) string {
	return ordinal(r.GetCreateIndex(), r.GetKey().GetId())
}

// ordinal returns fmt.Sprintf("%020d/%s", n, id). It avoids fmt, which would dominate the cost of paging
// through a long list.
func ordinal(n uint64, id string) string {
	var digits [20]byte
	for i := len(digits) - 1; i >= 0; i-- {
		digits[i], n = '0'+byte(n%10), n/10
	}
	return string(digits[:]) + "/" + id
}

// listPage returns one page of a list, and the pagination token of the next page, which is nil after the
// last page. order must return a unique sort key for each element. Tokens are based on that key, so they
// stay valid while elements are added and removed.
func listPage[T any](list []T, order func(T) string, limit *int32, position *string) (page []T, next *string, err error) {
	size := defaultLimit
	if limit != nil && *limit > 0 {
		size = min(int(*limit), maxLimit)
	}
	after := ""
	if position != nil && *position != "" {
		text, err := base64.RawURLEncoding.DecodeString(*position)
		if err != nil || !utf8.Valid(text) {
			return nil, nil, apierr.BadRequest("Invalid position parameter")
		}
		after = string(text)
	}
	page, last := service.Page(list, order, after, size)
	if last != nil {
		next = new(base64.RawURLEncoding.EncodeToString([]byte(*last)))
	}
	return page, next, nil
}

// epoch returns a time in API Gateway's format: whole Unix seconds.
func epoch(t time.Time) *float64 {
	seconds := float64(t.Unix())
	return &seconds
}
