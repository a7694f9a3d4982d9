package diff

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
)

// With an Attachment, a comparison leaves out the requests that no edge can receive. A proof relies on these rules, so unlike the
// modes private and public, they must hold for every real request, however unusual.

const (
	invalidateCache = "execute-api:InvalidateCache"
	webSocketRoute  = "$connect"
	domainNames     = "/domainnames"
)

var verbs = []string{"GET", "POST", "PUT", "DELETE", "PATCH", "HEAD", "OPTIONS"}

func (g *given) hasOnlyRealCalls() bool { return g.attachment != nil && g.scope == apiCalls }

// realResources returns the formats of the ARNs that an edge evaluates, and of the others that the policies mention.
func realResources(kind policy.Kind, mentioned string) (forms []string) {
	const prefix = "arn:{n+}:execute-api:{n*}:{n+}:"
	for _, verb := range verbs {
		forms = append(forms, prefix+"{N+}/{N+}/"+verb+"/{t*}")
	}
	if kind == policy.EndpointPolicy || strings.Contains(mentioned, domainNames) {
		forms = append(forms, prefix+domainNames+"/{t+}")
	}
	if strings.Contains(mentioned, webSocketRoute) {
		forms = append(forms, prefix+"{N+}/{N+}/"+webSocketRoute)
	}
	return forms
}

// realCallsOfIdentity returns the constraint on the requests to execute-api, for a policy that may also name other services.
func (p *problem) realCallsOfIdentity() *formula {
	forms := meaning{name: "real resources", language: func() language { return p.given.shape(p.given.realResources...) }}
	hasRealAction := p.isAction(policy.DefaultAction, invalidateCache, "execute-api:ManageConnections")
	return some(not(p.isAction(apiService+":*")), all(hasRealAction, p.text(dimResource, forms)))
}

func (p *problem) isAction(patterns ...string) *formula {
	return p.action(policy.ElementView{Values: patterns})
}

// realCalls returns the constraints on the action and the condition keys.
func (p *problem) realCalls() []*formula {
	links := slices.Clone(p.edgeLinks)
	isFree := func(key string) bool {
		_, isUsed := p.byName[key]
		_, isFixed := p.given.fixed(key)
		return isUsed && !isFixed
	}
	require := func(isPresent bool, keys ...string) {
		for _, key := range keys {
			if isFree(key) {
				links = append(links, &formula{kind: isDemand, is: demand{p.absent(key), !isPresent}})
			}
		}
	}
	require(true, currentTime, "aws:securetransport", "aws:requestedregion", "aws:resourceaccount")
	switch {
	case p.given.attachment.Kind != policy.ResourcePolicy:
		require(true, "aws:sourcevpc", "aws:sourcevpce", "aws:vpcsourceip")
	case p.old.isAbsent || p.new.isAbsent:
		// Only this comparison relies on the API being public. Any other also holds if the API is private.
		require(true, "aws:sourceip")
		require(false, "aws:sourcevpc", "aws:sourcevpce", "aws:vpcsourceip", "aws:sourcevpcarn")
	}
	for _, value := range [][2]string{{"aws:securetransport", "true"}, {"aws:sourcevpc", "?*"}, {"aws:sourcevpce", "?*"}} {
		if key, pattern := value[0], value[1]; isFree(key) {
			matches := p.exists(key, p.globMeaning([][]item{wildcards(pattern)}), false, false)
			links = append(links, some(holds(p.absent(key)), holds(matches)))
		}
	}
	if p.given.query.Action != "" {
		return links
	}
	// For the invalidation of a cache, only a Deny of the API's policy counts, and only if the call itself is not denied.
	invalidation := all(
		truth(p.given.attachment.Kind != policy.EndpointPolicy),
		p.isAction(invalidateCache),
		some(p.old.denies(), p.new.denies()),
		not(some(slices.Concat(p.old.denyOfCall, p.new.denyOfCall)...)),
	)
	return append(links, some(p.isAction(policy.DefaultAction), invalidation))
}

// coversCalls reports whether an Action or NotAction applies to execute-api:Invoke.
func coversCalls(e policy.ElementView) bool {
	return e.Negated != slices.ContainsFunc(e.Values, func(action string) bool {
		return contains(newGlobs([][]item{wildcards(strings.ToLower(action))}), strings.ToLower(policy.DefaultAction))
	})
}
