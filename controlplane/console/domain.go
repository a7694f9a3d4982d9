package console

import (
	"fmt"
	"slices"

	"github.com/posternhq/postern/controlplane/diagnose/access"
	"github.com/posternhq/postern/internal/aws/routingrule"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// domainsOf returns the custom domain names of an owner, which is SELF or OTHER_ACCOUNTS.
func (v *visit) domainsOf(owner string) ([]*apigatewayv1.DomainName, error) {
	return pages(func(position *string) ([]*apigatewayv1.DomainName, string, error) {
		request := &apigatewayv1.GetDomainNamesRequest{Limit: mostListed, Position: position, ResourceOwner: &owner}
		answer, err := v.gateway.GetDomainNames(v.ctx, request)
		return answer.GetItem(), answer.GetPosition(), err
	})
}

// domainNames lists the custom domain names of the account and region, and those that other accounts share with it.
func (v *visit) domainNames() error {
	own, err := v.domainsOf("SELF")
	if err != nil {
		return err
	}
	shared, err := v.domainsOf("OTHER_ACCOUNTS")
	if err != nil {
		return err
	}
	var rows [][]cell
	for i, d := range slices.Concat(own, shared) {
		owner := "This account"
		if i >= len(own) {
			owner = "Another account"
		}
		rows = append(rows, []cell{
			{Ref: ref{Label: d.GetDomainName(), ID: d.GetDomainNameId()}},
			{Text: owner},
			{Text: endpointTypeName(d.GetEndpointConfiguration())},
			{Text: routingModeNames[routingrule.ModeOf(d)]},
			{Text: d.GetSecurityPolicy(), Class: "id"},
			{Text: d.GetRegionalDomainName() + d.GetDistributionDomainName(), Class: "id"},
		})
	}
	if len(rows) == 0 {
		ownDomains := func(other *visit) ([]*apigatewayv1.DomainName, error) { return other.domainsOf("SELF") }
		lookElsewhere(v, "domain names", ownDomains, statev1.Type_TYPE_DOMAIN_NAME)
	}
	const empty = "There are no custom domain names yet. Create one with aws apigateway create-domain-name, or in a stack."
	columns := []string{"Domain name", "Owner", "Endpoint type", "Routing mode", "Security policy", "API Gateway domain name"}
	routes, err := v.routesOfDomains(own)
	if err != nil {
		return err
	}
	page := struct{ Names, Routes list }{v.newList("", columns, sortByName(rows), empty), v.routeList(routes)}
	return v.show("domains", frame{Title: "Domain names", Live: "domain-name", Data: page})
}

var routingModeNames = map[routingrule.Mode]string{
	routingrule.MappingsOnly:      "Mappings only",
	routingrule.RulesOnly:         "Rules only",
	routingrule.RulesThenMappings: "Rules, then mappings",
}

func (v *visit) routeList(routes []access.Route) list {
	var rows [][]cell
	for _, r := range routes {
		kind := "Mapping"
		matches := "other requests"
		switch {
		case r.Rule != nil:
			kind = fmt.Sprintf("Rule %s, priority %d", r.Rule.ID, r.Rule.Priority)
			matches = r.Rule.DescribeConditions()
		case r.StrippedPath != "":
			matches = "base path " + r.StrippedPath
		}
		stage := cell{Text: "Named in the path"}
		if r.Stage != "" {
			stage = cell{Ref: stageRef(r.API, r.Stage)}
		}
		rows = append(rows, []cell{
			{Ref: ref{Label: r.Domain.GetDomainName(), ID: r.Domain.GetDomainNameId()}},
			{Text: kind},
			{Text: matches, Class: "prose"},
			{Text: r.StrippedPath, Class: "id"},
			{Ref: apiRef(r.API, "")},
			stage,
		})
	}
	columns := []string{"Domain name", "Route", "Matches", "Strips", "API", "Stage"}
	return v.newList("routes", columns, rows, "No routing rule or base path mapping is in effect.")
}
