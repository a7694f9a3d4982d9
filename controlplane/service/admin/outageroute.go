package admin

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/outage"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxListedRoutes limits the routes that an error lists.
const maxListedRoutes = 30

// checkSelectsRoute returns an error if no route of an API can serve the selector's method and path. The selector may be nil.
func checkSelectsRoute(v *state.View, api *statev1.Key, f fault.Fault, s *outagev1.Selector) error {
	if s.GetMethod() == "" && s.GetPath() == "" {
		return nil
	}
	var routes []string
	for _, resource := range resourcesOf(v, api, s.GetStage()) {
		for method := range resource.GetResourceMethods() {
			if outage.SelectsFromRoute(s, method, resource.GetPath()) {
				return nil
			}
			routes = append(routes, method+" "+resource.GetPath())
		}
	}
	if len(routes) == 0 {
		return apierr.NotFound("the API %s has no routes; import its definition first", f.On)
	}
	slices.Sort(routes)
	if routes = slices.Compact(routes); len(routes) > maxListedRoutes {
		routes = append(routes[:maxListedRoutes], "and more")
	}
	return apierr.NotFound("no route of %s serves %s below the stage; it has %s",
		f.On, strings.TrimSpace(s.GetMethod()+" "+s.GetPath()), strings.Join(routes, ", "))
}

// resourcesOf returns the resources that an API's stages serve, and those of its next deployment. If stage is not "", it
// ignores the other stages.
func resourcesOf(v *state.View, api *statev1.Key, stage string) (resources []*apigatewayv1.Resource) {
	id := api.GetId()
	for r := range v.List(statev1.Type_TYPE_RESOURCE, api.GetAccount(), api.GetRegion(), id+"/") {
		resources = append(resources, r.GetResource())
	}
	for r := range v.List(statev1.Type_TYPE_STAGE, api.GetAccount(), api.GetRegion(), id+"/") {
		if stage != "" && r.GetStage().GetStageName() != stage {
			continue
		}
		for _, deployment := range []string{r.GetStage().GetDeploymentId(), r.GetStage().GetCanarySettings().GetDeploymentId()} {
			key := state.KeyOf(api)
			key.Type = statev1.Type_TYPE_DEPLOYMENT
			key.ID = id + "/" + deployment
			resources = append(resources, v.Get(key).GetDeployment().GetResources()...)
		}
	}
	return resources
}
