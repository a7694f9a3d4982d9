package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/model/routing"
	"github.com/posternhq/postern/dataplane/policy"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// privateDomain is a private domain name. Its own policy and the endpoint's policy must both allow the name's ARN before
// an authorizer or the caller's policies are asked, so no token can open what they close.
type privateDomain struct {
	name, arn, policyText string
}

// privateDomainOf returns nil for a public domain name.
func privateDomainOf(d *apigatewayv1.DomainName) *privateDomain {
	if d.GetDomainNameId() == "" {
		return nil
	}
	arn := strings.Replace(d.GetDomainNameArn(), ":apigateway:", ":execute-api:", 1)
	return &privateDomain{name: d.GetDomainName(), arn: arn, policyText: d.GetPolicy()}
}

// openingAt returns what the policies let through to the domain name. requiresSignature says whether any of the methods in
// question does.
func (d *privateDomain) openingAt(e entrance, requiresSignature bool) opening {
	if d.policyText == "" {
		return opening{}
	}
	// A policy that cannot be read is nil, and may allow anything.
	own, _ := policy.Parse([]byte(d.policyText))
	bothAllow := func(anonymous bool) bool {
		s := &policySearch{entrance: e, stageARN: d.arn}
		ownAllows, _ := s.searchResources(own, []string{d.arn}, anonymous)
		endpointAllows, _ := s.searchResources(e.parsedEndpointPolicy(), []string{d.arn}, anonymous)
		return ownAllows && endpointAllows
	}
	if bothAllow(true) {
		return opening{anonymous: true, withCredentials: true}
	}
	seesSigner := requiresSignature || e.endpointPolicy != ""
	return opening{withCredentials: seesSigner && bothAllow(false)}
}

// privateDomains returns the private domain names that lead to the stage.
func (s *stage) privateDomains() (domains []privateDomain) {
	for _, n := range s.names {
		if n.domain != nil {
			domains = appendDistinct(domains, *n.domain)
		}
	}
	return domains
}

// openingOfCustomNames returns what any of the stage's custom domain names lets through to some methods.
func (s *stage) openingOfCustomNames(methods []deployedMethod, e entrance) (all opening) {
	for _, n := range s.names {
		switch {
		case n.domain != nil:
			all.add(n.domain.openingAt(e, slices.ContainsFunc(methods, deployedMethod.requiresSignature)))
		case n.isCustom:
			return opening{anonymous: true, withCredentials: true}
		}
	}
	return all
}

// isClosed reports whether a name belongs to a private domain name that refuses every request at all of the entrances.
func (o *openings) isClosed(n Name, entrances []entrance) bool {
	if n.domain == nil || len(entrances) == 0 {
		return false
	}
	return !slices.ContainsFunc(entrances, func(e entrance) bool {
		e = e.simplifiedFor(o.stage)
		key := openingKey{entrance: e.keyFor(o.stage), domain: n.domain.arn}
		one, isKnown := o.known[key]
		if !isKnown {
			one = n.domain.openingAt(e, o.stage.hasMethod(deployedMethod.requiresSignature))
			o.known[key] = one
		}
		return !one.closed()
	})
}

// unmappedDomains returns a fault for each custom domain name that leads to no API.
func (s *survey) unmappedDomains() (findings []*adminv1.Finding) {
	for r := range s.View.All(statev1.Type_TYPE_DOMAIN_NAME) {
		domain := r.GetDomainName().GetDomain()
		if domain == nil || !s.isVisible(r) || len(routing.ActiveRules(s.View, r))+len(routing.ActiveMappings(s.View, r)) > 0 {
			continue
		}
		cause := "The domain name " + domain.GetDomainName() + " leads to no API, because its routing mode finds no mapping and no rule."
		findings = append(findings, brokenDomainName.about(domain.GetDomainName(), cause, "Add a base path mapping or a routing rule."))
	}
	return findings
}
