package cause

import (
	"fmt"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/dataplane/route"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Refusal returns the causes of an edge's refusal. The fields that the edge has filled in show how far the request got.
func (f Finder) Refusal(d *edgev1.Decision) []string {
	if d.GetApiId() == "" {
		return f.noAPI(d)
	}
	api := f.find(statev1.Type_TYPE_REST_API, d.GetApiId())
	switch {
	case d.GetResult() == "outage":
		// The request was stopped before the edge looked for its method.
		return nil
	case api == nil:
		return f.policies(d, nil)
	case isPrivate(api.GetRestApi()) != (d.GetEndpoint() != ""):
		return []string{f.wrongWay(d, api)}
	case d.GetStage() == "":
		return f.noStage(d, api)
	}
	deployed := f.child(api, statev1.Type_TYPE_DEPLOYMENT, d.GetDeploymentId()).GetDeployment()
	if d.GetResourcePath() == "" {
		return append(f.noMethod(d, api, deployed), pathOfRule(d)...)
	}
	causes := f.undeployed(d, api, deployed, deciding(d, "resource") != nil)
	return append(causes, f.policies(d, methodIn(deployed.GetResources(), d.GetResourcePath(), d.GetMethod()))...)
}

// deploy returns the sentence that tells the user to deploy the API of a refusal.
func deploy(d *edgev1.Decision) string {
	return fmt.Sprintf("To deploy, run: aws apigateway create-deployment --rest-api-id %s --stage-name %s", d.GetApiId(), d.GetStage())
}

// noAPI explains a request for which the edge found no API.
func (f Finder) noAPI(d *edgev1.Decision) []string {
	name := route.Name(d.GetHost())
	switch host := route.ParseHost(name); host.Kind {
	case route.HostEndpoint:
		return []string{"The endpoint's own name does not identify an API. Send the id of an existing API in the header x-apigw-api-id."}
	case route.HostAPI, route.HostAlias:
		if f.View.Find(statev1.Type_TYPE_REST_API, "", host.API) == nil {
			return []string{fmt.Sprintf("There is no API with the id %q.", host.API)}
		}
		return nil
	}
	var causes []string
	for _, domain := range f.domains(name) {
		causes = append(causes, f.ofDomain(d, domain)...)
	}
	if len(causes) == 0 && len(f.domains(name)) == 0 && f.Account == "" {
		return []string{fmt.Sprintf("The Host header is %q, which is neither the name of an API nor a custom domain name. "+
			"Create that domain name and map it to the API, or send the header x-apigw-api-id.", name)}
	}
	return causes
}

// ofDomain explains why a request for a custom domain name did not reach an API.
func (f Finder) ofDomain(d *edgev1.Decision, r *statev1.Record) []string {
	domain, k := r.GetDomainName().GetDomain(), r.GetKey()
	if domain.DomainNameId != nil {
		if d.GetEndpoint() == "" {
			return []string{domain.GetDomainName() + " is a private domain name, and the request did not come through a VPC endpoint."}
		}
		if f.View.Find(statev1.Type_TYPE_DOMAIN_NAME_ACCESS_ASSOCIATION, k.GetRegion(), k.GetId()+"/"+d.GetEndpoint()) == nil {
			return []string{fmt.Sprintf("The private domain name %s has no access association with the endpoint %s. To create one, run: "+
				"aws apigateway create-domain-name-access-association --domain-name-arn %s --access-association-source-type VPCE "+
				"--access-association-source %s", domain.GetDomainName(), d.GetEndpoint(), domain.GetDomainNameArn(), d.GetEndpoint())}
		}
	}
	active := routing.ActiveMappings(f.View, r)
	mappings := route.NewMappings(active)
	if _, _, ok := mappings.Match(route.OneSlash(d.GetPath())); ok {
		return nil
	}
	var paths []string
	for _, m := range active {
		paths = append(paths, "/"+m.GetBasePath())
	}
	causes := f.noRule(d, r)
	name := domain.GetDomainName()
	switch {
	case len(paths) > 0:
		return append(causes, fmt.Sprintf("The domain name %s maps only these base paths: %s.", name, strings.Join(paths, ", ")))
	case routing.Mode(r).UsesRules():
		return causes
	}
	return append(causes, "The domain name "+name+" is not mapped to any API. Create a base path mapping.")
}

// wrongWay explains a request that reached a private API from outside, or a public API through an endpoint.
func (f Finder) wrongWay(d *edgev1.Decision, api *statev1.Record) string {
	if isPrivate(api.GetRestApi()) {
		return fmt.Sprintf("API %s is private, and the request did not come through a VPC endpoint.", d.GetApiId())
	}
	cause := fmt.Sprintf("API %s is public, and %s serves only private APIs.", d.GetApiId(), d.GetEndpoint())
	if f.find(statev1.Type_TYPE_VPC_ENDPOINT, d.GetEndpoint()).GetVpcEndpoint().GetEndpoint().GetPrivateDnsEnabled() {
		cause += " The endpoint's private DNS captures the names of all APIs. Disable it, or call the API by a custom domain name."
	}
	return cause
}

// noStage explains a request whose path names no stage.
func (f Finder) noStage(d *edgev1.Decision, api *statev1.Record) []string {
	region := api.GetKey().GetRegion()
	if e := f.find(statev1.Type_TYPE_VPC_ENDPOINT, d.GetEndpoint()); e != nil && e.GetKey().GetRegion() != region {
		return []string{fmt.Sprintf("API %s is in %s, and %s serves only the APIs of %s.", d.GetApiId(), region, d.GetEndpoint(), e.GetKey().GetRegion())}
	}
	var stages []string
	for _, r := range f.children(api, statev1.Type_TYPE_STAGE) {
		stages = append(stages, r.GetStage().GetStageName())
	}
	first, _ := route.SplitStage(route.OneSlash(d.GetPath()))
	switch {
	case len(stages) == 0:
		return []string{fmt.Sprintf("API %s has no stage, because it was never deployed to one. To deploy, run: "+
			"aws apigateway create-deployment --rest-api-id %s --stage-name NAME", d.GetApiId(), d.GetApiId())}
	case slices.Contains(stages, first):
		return nil
	}
	return []string{fmt.Sprintf("The path must name a stage before the resource. The stages of API %s are: %s.", d.GetApiId(), strings.Join(stages, ", "))}
}

// noMethod explains a request that matches no method of the stage's deployment.
func (f Finder) noMethod(d *edgev1.Decision, api *statev1.Record, deployed *statev1.Deployment) []string {
	if d.GetResult() == "forbidden" {
		if deployed.GetRestApi().GetDisableExecuteApiEndpoint() && !api.GetRestApi().GetDisableExecuteApiEndpoint() {
			return []string{"The API's default endpoint was enabled again, but that change is not deployed. " + deploy(d)}
		}
		return nil
	}
	if upper := strings.ToUpper(d.GetMethod()); upper != d.GetMethod() {
		return []string{fmt.Sprintf("HTTP methods are case-sensitive, so %q matches no method of an API. Send %s.", d.GetMethod(), upper)}
	}
	path := route.OneSlash(d.GetPath())
	first, rest := route.SplitStage(path)
	paths := []string{rest}
	if d.GetRoutingRuleId() != "" {
		rest = d.GetRoutedPath()
		paths = []string{rest}
	} else if route.ParseHost(d.GetHost()).Kind == route.HostOther {
		// Whether the path of a custom domain name begins with a base path depends on the mapping.
		paths = append(paths, path)
		if first == d.GetStage() && len(f.domains(route.Name(d.GetHost()))) > 0 && matches(deployed.GetResources(), rest, d.GetMethod()) {
			return []string{"The domain name's mapping already selects the stage. Leave /" + first + " out of the path."}
		}
	}
	for _, path := range paths {
		if matches(f.savedResources(api), path, d.GetMethod()) && !matches(deployed.GetResources(), path, d.GetMethod()) {
			return []string{fmt.Sprintf("The API has a method for this request, but the method is not deployed to stage %s. %s", d.GetStage(), deploy(d))}
		}
	}
	for _, verb := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
		if verb != d.GetMethod() && matches(deployed.GetResources(), rest, verb) {
			return []string{fmt.Sprintf("The resource exists, but has no method %q. It does have the method %s.", d.GetMethod(), verb)}
		}
	}
	return nil
}

// undeployed reports the saved changes that bear on a decision, but are not deployed.
func (f Finder) undeployed(d *edgev1.Decision, api *statev1.Record, deployed *statev1.Deployment, policyMatters bool) []string {
	if deployed == nil {
		return nil
	}
	var causes []string
	if policyMatters && api.GetRestApi().GetPolicy() != deployed.GetRestApi().GetPolicy() {
		causes = append(causes, fmt.Sprintf("The API's resource policy was changed, but the change is not deployed: "+
			"stage %s still uses the policy of deployment %s. %s", d.GetStage(), d.GetDeploymentId(), deploy(d)))
	}
	was := methodIn(deployed.GetResources(), d.GetResourcePath(), d.GetMethod())
	saved := methodIn(f.savedResources(api), d.GetResourcePath(), d.GetMethod())
	if saved != nil && (saved.GetAuthorizationType() != was.GetAuthorizationType() || saved.GetApiKeyRequired() != was.GetApiKeyRequired()) {
		causes = append(causes, "The method's authorization or API key setting was changed, but the change is not deployed. "+deploy(d))
	}
	return causes
}

func (f Finder) savedResources(api *statev1.Record) []*apigatewayv1.Resource {
	var all []*apigatewayv1.Resource
	for _, r := range f.children(api, statev1.Type_TYPE_RESOURCE) {
		all = append(all, r.GetResource())
	}
	return all
}

// methodIn returns the method that serves a verb on the resource with a path, or nil.
func methodIn(resources []*apigatewayv1.Resource, path, verb string) *apigatewayv1.Method {
	for _, r := range resources {
		if r.GetPath() != path {
			continue
		}
		if m := r.GetResourceMethods()[verb]; m != nil {
			return m
		}
		return r.GetResourceMethods()["ANY"]
	}
	return nil
}

// matches reports whether an edge would route a request to one of the resources' methods.
func matches(resources []*apigatewayv1.Resource, path, verb string) bool {
	var routes []route.Route[bool]
	for _, r := range resources {
		if len(r.GetResourceMethods()) == 0 {
			routes = append(routes, route.Route[bool]{Path: r.GetPath()})
		}
		for method := range r.GetResourceMethods() {
			routes = append(routes, route.Route[bool]{Path: r.GetPath(), Method: method, Value: true})
		}
	}
	router, err := route.NewRouter(routes)
	if err != nil {
		return false
	}
	found, ok := router.Match(route.OneSlash(path), verb, &route.Params{})
	return ok && found
}
