package access

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/diagnose/internal/distinct"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/internal/aws/placeholder"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// PrivateDomain is a private domain name. Its own policy and the endpoint's policy must both allow the name's ARN before
// an authorizer or the caller's policies are asked, so no token can open what they close.
type PrivateDomain struct {
	Name, ARN, policyText string
}

// privateDomainOf returns nil for a public domain name.
func privateDomainOf(d *apigatewayv1.DomainName) *PrivateDomain {
	if d.GetDomainNameId() == "" {
		return nil
	}
	arn := strings.Replace(d.GetDomainNameArn(), ":apigateway:", ":execute-api:", 1)
	return &PrivateDomain{Name: d.GetDomainName(), ARN: arn, policyText: d.GetPolicy()}
}

// HasPlaceholder reports whether the name's policy contains a made-up value.
func (d *PrivateDomain) HasPlaceholder() bool { return placeholder.OccursIn(d.policyText) }

// openingAt returns what the policies let through to the domain name. requiresSignature says whether any of the methods in
// question does.
func (d *PrivateDomain) openingAt(e entrance, requiresSignature bool) opening {
	if d.policyText == "" {
		return opening{}
	}
	// A policy that cannot be read is nil, and may allow anything.
	own, _ := policy.Parse([]byte(d.policyText))
	bothAllow := func(anonymous bool) bool {
		s := &policySearch{entrance: e, stageARN: d.ARN}
		ownAllows, _ := s.searchResources(own, []string{d.ARN}, anonymous)
		endpointAllows, _ := s.searchResources(e.parsedEndpointPolicy(), []string{d.ARN}, anonymous)
		return ownAllows && endpointAllows
	}
	if bothAllow(true) {
		return opening{anonymous: true, withCredentials: true}
	}
	seesSigner := requiresSignature || e.endpointPolicy != ""
	return opening{withCredentials: seesSigner && bothAllow(false)}
}

// privateDomains returns the private domain names that lead to the stage.
func (s *Stage) privateDomains() (domains []PrivateDomain) {
	for _, n := range s.Names {
		if n.Domain != nil {
			domains = distinct.Append(domains, *n.Domain)
		}
	}
	return domains
}

// openingOfCustomNames returns what any of the stage's custom domain names lets through to some methods.
func (s *Stage) openingOfCustomNames(methods []DeployedMethod, e entrance) (all opening) {
	for _, n := range s.Names {
		switch {
		case n.Domain != nil:
			all.add(n.Domain.openingAt(e, slices.ContainsFunc(methods, DeployedMethod.requiresSignature)))
		case n.IsCustom:
			return opening{anonymous: true, withCredentials: true}
		}
	}
	return all
}

// isClosed reports whether a name belongs to a private domain name that refuses every request at all of the entrances.
func (o *openings) isClosed(n Name, entrances []entrance) bool {
	if n.Domain == nil || len(entrances) == 0 {
		return false
	}
	return !slices.ContainsFunc(entrances, func(e entrance) bool {
		e = e.simplifiedFor(o.stage)
		key := openingKey{entrance: e.keyFor(o.stage), domain: n.Domain.ARN}
		one, isKnown := o.known[key]
		if !isKnown {
			one = n.Domain.openingAt(e, o.stage.hasMethod(DeployedMethod.requiresSignature))
			o.known[key] = one
		}
		return !one.closed()
	})
}
