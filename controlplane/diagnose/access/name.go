package access

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/aws/routingrule"
	"github.com/posternhq/postern/internal/headerlines"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// These descriptions stand for the host names that contain IDs.
const (
	// DefaultName describes the name that every API has.
	DefaultName    = "default name"
	aliasName      = "alias name"
	endpointName   = "endpoint's name"
	balancerName   = "load balancer's name"
	unverifiedName = "load balancer's name without a certificate check"
)

// Name is a host name, with the path and the headers that lead to a stage under that name.
type Name struct {
	Host string
	// Description is the same on every cluster.
	Description string
	base        string
	headers     map[string]string
	plainHTTP   bool
	IsCustom    bool
	// isShared is set if the host serves any private API, so that a header must name the API.
	isShared bool
	// isUnverified is set if the client accepts any certificate.
	isUnverified bool
	// failsOver is set if health checks decide where the name leads.
	failsOver bool
	// Domain is nil unless the name leads through a private domain name.
	Domain *PrivateDomain
	// targets holds the host names to which the records of a custom domain name are meant to point.
	targets []string
	// intendedStage is set if the host uses routing rules or rewrites, which may send a request to another stage.
	intendedStage string
	// keptPath is the base path of a routing rule that does not strip it. Only paths below it reach the stage.
	keptPath string
}

// EndpointName returns the name of a stage at an endpoint's own host name.
func EndpointName(host, api, stage string) Name {
	return Name{Host: host, Description: endpointName}.withAPIHeader(api, stage)
}

func (n Name) equals(other Name) bool {
	return n.Host == other.Host && n.Description == other.Description && n.base == other.base && maps.Equal(n.headers, other.headers)
}

// withAPIHeader returns the name of a stage at a host that serves any private API.
func (n Name) withAPIHeader(api, stage string) Name {
	n.base = "/" + stage
	n.isShared = true
	n.headers = map[string]string{"x-apigw-api-id": api}
	return n
}

// Route is a routing rule or a base path mapping that the routing mode of its domain name uses.
type Route struct {
	Domain *apigatewayv1.DomainName
	// Stage is empty if the request's path names the stage.
	API, Stage string
	// StrippedPath is the base path that the API does not see. It is empty or begins with a slash.
	StrippedPath string
	// Rule is nil for a mapping.
	Rule *routingrule.Rule
}

// RouteOfRule returns the route of a domain name's routing rule.
func RouteOfRule(d *apigatewayv1.DomainName, rule *routingrule.Rule) Route {
	r := Route{Domain: d, API: rule.API, Stage: rule.Stage, Rule: rule}
	if rule.StripBasePath {
		r.StrippedPath = rule.BasePath
	}
	return r
}

// RouteOfMapping returns the route of a domain name's base path mapping.
func RouteOfMapping(d *apigatewayv1.DomainName, m *apigatewayv1.BasePathMapping) Route {
	r := Route{Domain: d, API: m.GetRestApiId(), Stage: m.GetStage()}
	if base := m.GetBasePath(); base != "" && base != "(none)" {
		r.StrippedPath = "/" + base
	}
	return r
}

// Names lists a stage's default name, its custom domain names, and the aliases of the API's endpoints.
func Names(api *apigatewayv1.RestApi, stage, region string, routes []Route) []Name {
	id := api.GetId()
	domain := partition.APIDomain(region)
	names := []Name{{Host: id + "." + domain, Description: DefaultName, base: "/" + stage}}
	for _, r := range routes {
		if r.API == id && (r.Stage == "" || r.Stage == stage) {
			names = append(names, r.name(stage))
		}
	}
	for _, endpoint := range api.GetEndpointConfiguration().GetVpcEndpointIds() {
		names = append(names, Name{Host: id + "-" + endpoint + "." + domain, Description: aliasName, base: "/" + stage})
	}
	return names
}

// name returns the way in which the route leads to a stage. A wildcard is replaced by a label.
func (r Route) name(stage string) Name {
	domain := r.Domain.GetDomainName()
	name := Name{Host: strings.Replace(domain, "*", "any", 1), base: r.StrippedPath, IsCustom: true, Domain: privateDomainOf(r.Domain)}
	name.targets = []string{r.Domain.GetRegionalDomainName(), r.Domain.GetDistributionDomainName()}
	if r.Stage == "" {
		name.base += "/" + stage
	}
	if routingrule.ModeOf(r.Domain).UsesRules() {
		name.intendedStage = stage
	}
	if r.Rule != nil {
		name.headers = headerlines.Join(r.Rule.ExampleHeaders(domain, name.Host))
		name.Host = cmp.Or(name.headers["Host"], name.Host)
		delete(name.headers, "Host")
		name.keptPath = strings.TrimPrefix(r.Rule.BasePath, r.StrippedPath)
	}
	name.Description = domain + name.base + name.keptPath
	return name
}

// PathFor returns the path of a request under the name. It chooses the path parameters of the request's method so
// that the path begins with n.keptPath, if that is possible.
func (n Name) PathFor(r Request) string {
	if n.keptPath == "" || r.Method.Path == "" || strings.HasPrefix(r.path, n.keptPath+"/") {
		return n.base + r.path
	}
	wanted := strings.Split(n.keptPath, "/")
	segments := strings.Split(r.Method.Path, "/")
	for i := range min(len(wanted), len(segments)) {
		if strings.HasSuffix(segments[i], "+}") {
			segments[i] = strings.Join(wanted[i:], "/")
		} else if strings.HasPrefix(segments[i], "{") {
			segments[i] = wanted[i]
		}
	}
	return pathParameter().ReplaceAllString(strings.Join(segments, "/"), "1")
}

// isDiverted reports whether the domain name's rules have led a request to another API or stage than the intended one.
func (n Name) isDiverted(api string, path *adminv1.ConnectionPath) bool {
	reachesOther := func(kind, intended string) bool {
		hops := path.GetHops()
		i := slices.IndexFunc(hops, func(h *adminv1.Hop) bool { return h.GetKind() == kind })
		return i >= 0 && hops[i].GetPasses() && hops[i].GetSubject() != intended
	}
	return n.intendedStage != "" && (reachesOther(hopkind.API, api) || reachesOther(hopkind.Stage, n.intendedStage))
}
