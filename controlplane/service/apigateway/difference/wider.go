package difference

import (
	"fmt"
	"slices"
	"strings"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Widening is a way in which a new version of an API may admit requests that the old version denies.
type Widening struct {
	// Kind is WeakerAuthorization, OtherAuthorizer or WiderPolicy.
	Kind string
	// Text contains full sentences.
	Text string
}

// These are the kinds of a Widening.
const (
	WeakerAuthorization = "weaker-authorization"
	OtherAuthorizer     = "other-authorizer"
	WiderPolicy         = "wider-policy"
)

// Widenings compares who may send the requests that both versions of an API serve. An added method counts only if it takes
// requests from a method with stricter rules, such as ANY /{proxy+}.
func Widenings(before, after *statev1.Deployment, at Stage) ([]Widening, error) {
	all, err := methodWidenings(before, after)
	if err != nil {
		return nil, err
	}
	text, err := describeWiderPolicy(before, after, at)
	if text != "" {
		all = append(all, Widening{WiderPolicy, text})
	}
	return all, err
}

// methodWidenings compares the methods that serve the same requests.
func methodWidenings(before, after *statev1.Deployment) (all []Widening, err error) {
	old, changed := methodsOf(before), methodsOf(after)
	pairs, err := routedPairs(old, changed)
	if err != nil {
		return nil, err
	}
	was := byName(before.GetAuthorizers(), (*apigatewayv1.Authorizer).GetName)
	is := byName(after.GetAuthorizers(), (*apigatewayv1.Authorizer).GetName)
	found := collector{}
	for _, pair := range pairs {
		a, b := old[pair.old], changed[pair.changed]
		if a == nil || b == nil {
			continue
		}
		name := pair.changed
		if pair.old != pair.changed {
			name += " (in place of " + pair.old + ")"
		}
		found.weakening(name, a, b, was[a.GetAuthorizerId()], is[b.GetAuthorizerId()])
	}
	for key, methods := range found {
		switch Effect(key[0]) {
		case Gain:
			all = append(all, Widening{WeakerAuthorization, fmt.Sprintf("The new deployment opens %s to %s.", abbreviate(methods), key[1])})
		case Unclear:
			all = append(all, Widening{OtherAuthorizer, fmt.Sprintf("The authorizer of %s has another function or other identity sources, "+
				"so it may admit more callers.", abbreviate(methods))})
		}
	}
	slices.SortFunc(all, func(a, b Widening) int { return strings.Compare(a.Text, b.Text) })
	return all, nil
}

// weakening compares two methods and their authorizers. Unlike authorization, it reports no gain for narrower scopes or
// for a renamed authorizer.
func (c collector) weakening(name string, a, b *apigatewayv1.Method, was, is *apigatewayv1.Authorizer) {
	if a.GetApiKeyRequired() && !b.GetApiKeyRequired() {
		c.add(Gain, "callers without an API key", name)
	}
	if callers(a) == anyone {
		return
	}
	if a.GetAuthorizationType() != b.GetAuthorizationType() {
		who := callers(b)
		switch {
		case !b.GetApiKeyRequired():
		case who == anyone:
			who = "anyone with an API key"
		default:
			who += " and an API key"
		}
		c.add(Gain, who, name)
		return
	}
	c.authorizer(name, was, is)
	// A token needs only one of a method's scopes.
	required, accepted := a.GetAuthorizationScopes().GetValues(), b.GetAuthorizationScopes().GetValues()
	isNew := func(scope string) bool { return !slices.Contains(required, scope) }
	if len(required) > 0 && (len(accepted) == 0 || slices.ContainsFunc(accepted, isNew)) {
		c.add(Gain, "tokens without the scope "+strings.Join(required, " or "), name)
	}
}

// describeWiderPolicy describes how the new resource policy allows more than the old one, or returns an empty string.
func describeWiderPolicy(before, after *statev1.Deployment, at Stage) (string, error) {
	result, err := policies(before, after, at)
	const advice = " `postern policy diff` shows an example."
	switch {
	case err != nil || result == nil:
		return "", err
	case result.NewlyAllowed != nil:
		return "The new resource policy allows requests that the old one does not allow." + advice, nil
	case result.NewlySilent != nil:
		return "The new resource policy lacks a Deny, so an identity policy or an authorizer can now allow more requests." + advice, nil
	case result.MayGain():
		return "The new resource policy may allow more than the old one: " + result.Reason + ".", nil
	}
	return "", nil
}

// abbreviate lists the first few methods.
func abbreviate(methods []string) string {
	const most = 5
	if more := len(methods) - most; more > 1 {
		return fmt.Sprintf("%s and %d more", strings.Join(methods[:most], ", "), more)
	}
	return strings.Join(methods, ", ")
}
