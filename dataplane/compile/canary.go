package compile

import (
	"maps"

	"google.golang.org/protobuf/proto"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// MethodAdded is the reason for a method that only the canary has.
const MethodAdded = "it was added"

// MethodRemoved is the reason for a method that the canary lacks.
const MethodRemoved = "it was removed"

// changedMethods returns the methods that a canary may serve differently than its stage, each with the reason. The
// keys have the form "GET /pets/{id}". A rollout requires requests to each of these methods.
func changedMethods(stage, canary *edgev1.Stage) map[string]string {
	before := routesByName(stage)
	after := routesByName(canary)
	shared := sharedChange(stage, canary)
	sameModels := maps.Equal(schemasOf(stage), schemasOf(canary))
	changed := map[string]string{}
	for name := range before {
		if after[name] == nil {
			changed[name] = MethodRemoved
		}
	}
	for name, route := range after {
		old := before[name]
		switch {
		case old == nil:
			changed[name] = MethodAdded
		case !proto.Equal(withoutIDs(old), withoutIDs(route)):
			changed[name] = "its definition changed"
		case !proto.Equal(authorizerSettings(stage, old), authorizerSettings(canary, route)):
			changed[name] = "its authorizer changed"
		case !proto.Equal(validatorSettings(stage, old), validatorSettings(canary, route)):
			changed[name] = "its request validator changed"
		case !sameModels && len(route.GetMethod().GetRequestModels().GetEntries()) > 0:
			// Models can refer to each other, so a change of any model may affect the method.
			changed[name] = "the models changed"
		case shared != "":
			changed[name] = shared
		}
	}
	return changed
}

func routesByName(stage *edgev1.Stage) map[string]*edgev1.Route {
	routes := map[string]*edgev1.Route{}
	for _, route := range stage.GetRoutes() {
		if route.GetHttpMethod() != "" {
			routes[route.GetHttpMethod()+" "+route.GetPath()] = route
		}
	}
	return routes
}

// sharedChange describes a difference that can affect every method. It returns "" if there is none.
func sharedChange(stage, canary *edgev1.Stage) string {
	switch {
	case stage.GetPolicy() != canary.GetPolicy():
		return "the resource policy changed"
	case !proto.Equal(sharedSettings(stage), sharedSettings(canary)):
		return "the API's gateway responses or settings changed"
	}
	return ""
}

// sharedSettings returns the parts of a deployment that apply to every method. It clears the other fields instead of
// copying the known ones, so that a field which is added later counts as a change by default.
func sharedSettings(stage *edgev1.Stage) *edgev1.Stage {
	s := proto.CloneOf(stage)
	// These fields are compared for each method that uses them.
	s.Routes = nil
	s.Authorizers = nil
	s.RequestValidators = nil
	s.Models = nil
	// These fields differ between a stage and its canary even if the deployments have the same content.
	s.DeploymentId = ""
	s.Canary = nil
	s.Variables = nil
	s.CacheClusterSize = ""
	s.CacheFlushes = 0
	return s
}

// withoutIDs returns a copy of a route without its labels, and without the IDs that an import assigns anew.
func withoutIDs(route *edgev1.Route) *edgev1.Route {
	r := proto.CloneOf(route)
	r.ResourceId = ""
	if r.Method == nil {
		return r
	}
	r.Method.AuthorizerId = nil
	r.Method.RequestValidatorId = nil
	r.Method.OperationName = nil
	if integration := r.Method.MethodIntegration; integration != nil {
		integration.CacheNamespace = nil
	}
	return r
}

// authorizerSettings returns a route's authorizer without its ID and name, or nil if the route has none.
func authorizerSettings(stage *edgev1.Stage, route *edgev1.Route) *apigatewayv1.Authorizer {
	for _, authorizer := range stage.GetAuthorizers() {
		if authorizer.GetId() == route.GetMethod().GetAuthorizerId() {
			a := proto.CloneOf(authorizer)
			a.Id = nil
			a.Name = nil
			return a
		}
	}
	return nil
}

// validatorSettings returns a route's request validator without its ID and name, or nil if the route has none.
func validatorSettings(stage *edgev1.Stage, route *edgev1.Route) *apigatewayv1.RequestValidator {
	for _, validator := range stage.GetRequestValidators() {
		if validator.GetId() == route.GetMethod().GetRequestValidatorId() {
			v := proto.CloneOf(validator)
			v.Id = nil
			v.Name = nil
			return v
		}
	}
	return nil
}

// schemasOf returns the schemas of a deployment's models by name.
func schemasOf(stage *edgev1.Stage) map[string]string {
	schemas := map[string]string{}
	for _, model := range stage.GetModels() {
		schemas[model.GetName()] = model.GetSchema()
	}
	return schemas
}
