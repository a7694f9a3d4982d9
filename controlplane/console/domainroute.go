package console

import (
	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/internal/aws/routingrule"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	apigatewayv2v1 "github.com/posternhq/postern/proto/postern/apigatewayv2/v1"
)

// domainRoutes returns the routes of the account's custom domain names.
func (v *visit) domainRoutes() ([]access.Route, error) {
	domains, err := v.domainsOf("SELF")
	if err != nil {
		return nil, v.without(err)
	}
	return v.routesOfDomains(domains)
}

// routesOfDomains returns the rules of each domain name by priority, followed by its mappings.
func (v *visit) routesOfDomains(domains []*apigatewayv1.DomainName) ([]access.Route, error) {
	found := make([]struct{ rules, mappings []access.Route }, len(domains))
	var calls []func() error
	for i, d := range domains {
		if routingrule.ModeOf(d).UsesRules() {
			calls = append(calls, listing(&found[i].rules, v.rulePages(d)))
		}
		if routingrule.ModeOf(d).UsesMappings() {
			calls = append(calls, listing(&found[i].mappings, v.mappingPages(d)))
		}
	}
	err := v.gather(calls...)
	var all []access.Route
	for _, f := range found {
		all = append(all, f.rules...)
		all = append(all, f.mappings...)
	}
	return all, err
}

// routePages reads the page of routes at a position, and returns the next position.
type routePages = func(position *string) ([]access.Route, string, error)

func (v *visit) rulePages(d *apigatewayv1.DomainName) routePages {
	return func(position *string) (routes []access.Route, next string, err error) {
		page, err := apigatewayv2v1.NewApiGatewayV2Client(v).ListRoutingRules(v.ctx, &apigatewayv2v1.ListRoutingRulesRequest{
			DomainName:   d.GetDomainName(),
			DomainNameId: d.DomainNameId,
			NextToken:    position,
		})
		if err != nil {
			return nil, "", err
		}
		rules, err := routingrule.CompileList(page.GetRoutingRules())
		for _, rule := range rules {
			routes = append(routes, access.RouteOfRule(d, rule))
		}
		return routes, page.GetNextToken(), err
	}
}

func (v *visit) mappingPages(d *apigatewayv1.DomainName) routePages {
	return func(position *string) (routes []access.Route, next string, err error) {
		page, err := v.gateway.GetBasePathMappings(v.ctx, &apigatewayv1.GetBasePathMappingsRequest{
			DomainName:   d.GetDomainName(),
			DomainNameId: d.DomainNameId,
			Limit:        mostListed,
			Position:     position,
		})
		for _, m := range page.GetItem() {
			routes = append(routes, access.RouteOfMapping(d, m))
		}
		return routes, page.GetPosition(), err
	}
}
