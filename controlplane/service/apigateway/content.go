package apigateway

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// In this file, an API's content is everything that a deployment captures: resources, models, request
// validators, authorizers and gateway responses. Content is held in a statev1.Deployment even if it is not
// being deployed, so that deploying, cloning and deleting an API all cover the same records.

// part copies one type of object, such as models, between an API's records and a statev1.Deployment.
type part struct {
	kind statev1.Type
	// take appends the object stored in r to the matching list in c.
	take func(c *statev1.Deployment, r *statev1.Record)
	// records converts the objects of this type in c to records of the API apiID.
	records func(c *statev1.Deployment, who service.Caller, apiID string) []*statev1.Record
}

// parts has one entry for each type of object that a deployment captures, such as resources and models.
// Package snapshot copies the objects that edges need.
var parts = []part{
	partOf(resources,
		func(c *statev1.Deployment) *[]*apigatewayv1.Resource { return &c.Resources }),
	partOf(models,
		func(c *statev1.Deployment) *[]*apigatewayv1.Model { return &c.Models }),
	partOf(requestValidators,
		func(c *statev1.Deployment) *[]*apigatewayv1.RequestValidator { return &c.RequestValidators }),
	partOf(authorizers,
		func(c *statev1.Deployment) *[]*apigatewayv1.Authorizer { return &c.Authorizers }),
	partOf(gatewayResponses,
		func(c *statev1.Deployment) *[]*apigatewayv1.GatewayResponse { return &c.GatewayResponses }),
}

func partOf[M proto.Message](of collection[M], list func(*statev1.Deployment) *[]M) part {
	return part{
		kind: of.kind,
		take: func(c *statev1.Deployment, r *statev1.Record) { *list(c) = append(*list(c), of.value(r)) },
		records: func(c *statev1.Deployment, who service.Caller, apiID string) []*statev1.Record {
			var out []*statev1.Record
			for _, m := range *list(c) {
				out = append(out, of.record(who, apiID, m))
			}
			return out
		},
	}
}

// content returns the current content of the API. The result shares memory with the View, so its values
// must not be modified.
func (a *restAPI) content() *statev1.Deployment {
	c := &statev1.Deployment{RestApi: a.RestApi}
	for _, p := range parts {
		for _, r := range a.children(p.kind) {
			p.take(c, r)
		}
	}
	slices.SortFunc(c.Resources, func(x, y *apigatewayv1.Resource) int { return strings.Compare(x.GetPath(), y.GetPath()) })
	return c
}

// recordsOf converts the objects in c, such as resources and models, to records of the API apiID. The
// result excludes the API's own record.
func recordsOf(c *statev1.Deployment, who service.Caller, apiID string) []*statev1.Record {
	var out []*statev1.Record
	for _, p := range parts {
		out = append(out, p.records(c, who, apiID)...)
	}
	return out
}

// editable returns the records of everything in the API that users edit before they deploy or
// publish it: its content and its documentation.
func (a *restAPI) editable() []*statev1.Record {
	out := a.children(statev1.Type_TYPE_DOCUMENTATION_PART)
	for _, p := range parts {
		out = append(out, a.children(p.kind)...)
	}
	return out
}

// belongings returns all records that belong to the API.
func (a *restAPI) belongings() []*statev1.Record {
	return slices.Concat(
		a.editable(),
		a.children(statev1.Type_TYPE_DEPLOYMENT),
		a.children(statev1.Type_TYPE_STAGE),
		a.children(statev1.Type_TYPE_DOCUMENTATION_VERSION),
	)
}

// copyContent returns a copy of the content of the API from, with new IDs, for use in the API to.
func (s *server) copyContent(from *restAPI, to *apigatewayv1.RestApi) *statev1.Deployment {
	if len(to.BinaryMediaTypes) == 0 {
		to.BinaryMediaTypes = slices.Clone(from.BinaryMediaTypes)
	}
	if to.MinimumCompressionSize == nil {
		to.MinimumCompressionSize = from.MinimumCompressionSize
	}
	c := proto.CloneOf(from.content())
	c.RestApi = nil
	ids := &newIDs{s: s, ids: make(map[string]string), used: make(map[string]bool)}
	for _, m := range c.GetModels() {
		ids.renew(&m.Id)
	}
	for _, rv := range c.GetRequestValidators() {
		ids.renew(&rv.Id)
	}
	for _, m := range c.GetAuthorizers() {
		ids.renew(&m.Id)
	}
	ids.ids[from.GetRootResourceId()] = s.cfg.RandomAlphanumeric(rootIDLength)
	for _, r := range c.GetResources() {
		before := r.GetId()
		ids.renew(&r.Id)
		for _, m := range r.GetResourceMethods() {
			ids.renew(&m.RequestValidatorId)
			ids.renew(&m.AuthorizerId)
			if in := m.GetMethodIntegration(); in.GetCacheNamespace() == before {
				ids.renew(&in.CacheNamespace)
			}
		}
		ids.renew(&r.ParentId)
	}
	to.RootResourceId = new(ids.ids[from.GetRootResourceId()])
	return c
}

// newIDs assigns new IDs while content is copied. It always maps the same old ID to the same new ID.
type newIDs struct {
	s    *server
	ids  map[string]string
	used map[string]bool
}

func (n *newIDs) renew(id **string) {
	if *id == nil {
		return
	}
	if n.ids[**id] == "" {
		n.ids[**id] = n.s.newID(n.used)
	}
	*id = new(n.ids[**id])
}

// newID returns an ID that is not in used, and adds it to used.
func (s *server) newID(used map[string]bool) string {
	for {
		if id := s.cfg.RandomAlphanumeric(idLength); !used[id] {
			used[id] = true
			return id
		}
	}
}
