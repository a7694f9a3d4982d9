package difference

import (
	"cmp"
	"slices"
	"strings"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Effect describes how a caller's access changes.
type Effect string

const (
	Gain Effect = "gain"
	Lose Effect = "lose"
	// Unclear means that it is unknown whether callers gain or lose access, because that depends on what an
	// authorizer's Lambda function decides.
	Unclear Effect = "unclear"
)

// Access describes a group of callers that gains or loses access to some methods of an API.
type Access struct {
	Effect  Effect   `json:"effect"`
	Who     string   `json:"who"`
	Methods []string `json:"methods"`
}

// String describes the change and who is affected, without listing the methods.
func (a Access) String() string {
	switch a.Effect {
	case Gain:
		return "gained by " + a.Who
	case Lose:
		return "lost by " + a.Who
	}
	return "may change for " + a.Who
}

const anyone = "anyone"

// callers describes in words who may call a method, such as "callers with a signature". It ignores the
// resource policy and API keys.
func callers(m *apigatewayv1.Method) string {
	switch {
	case m.GetAuthorizationType() == "AWS_IAM":
		return "callers with a signature"
	case m.GetAuthorizationType() == "CUSTOM":
		return "callers whom the authorizer " + m.GetAuthorizerId() + " admits"
	case takesTokens(m):
		who := "callers with a token for the authorizer " + m.GetAuthorizerId()
		if scopes := m.GetAuthorizationScopes().GetValues(); len(scopes) > 0 {
			who += " and the scope " + strings.Join(scopes, " or ")
		}
		return who
	}
	return anyone
}

// collector groups the methods whose access changes in the same way for the same callers.
type collector map[[2]string][]string

func (c collector) add(effect Effect, who, method string) {
	key := [2]string{string(effect), who}
	c[key] = append(c[key], method)
}

// AccessOf lists the callers that gain or lose access, apart from the effects of the resource policy.
func AccessOf(before, after *statev1.Deployment) []Access {
	old, changed := methodsOf(before), methodsOf(after)
	all := collector{}
	was := byName(before.GetAuthorizers(), (*apigatewayv1.Authorizer).GetName)
	is := byName(after.GetAuthorizers(), (*apigatewayv1.Authorizer).GetName)
	otherKeys := before.GetRestApi().GetApiKeySource() != after.GetRestApi().GetApiKeySource()
	for _, pair := range allPairs(old, changed) {
		a, b := old[pair.old], changed[pair.changed]
		// Report a removed method under its old name, and an added method under its new name. The pair's other name may belong
		// to a different method, such as ANY /{proxy+}, that serves the same requests in the other version.
		name := pair.changed
		if b == nil || a != nil && changed[pair.old] == nil {
			name = pair.old
		}
		switch {
		case a == nil:
			all.add(Gain, withKey(b), name)
			continue
		case b == nil:
			all.add(Lose, withKey(a), name)
			continue
		}
		from, to := was[a.GetAuthorizerId()], is[b.GetAuthorizerId()]
		isSameKind := a.GetAuthorizationType() == b.GetAuthorizationType() || takesTokens(a) && takesTokens(b)
		if isSameKind && (a.GetAuthorizerId() == b.GetAuthorizerId() || decideAlike(from, to)) {
			all.authorizer(name, from, to)
			all.invocation(name, from, to)
			all.scopes(name, a, b)
		} else {
			all.authorization(name, a, b)
		}
		switch {
		case a.GetApiKeyRequired() && !b.GetApiKeyRequired():
			all.add(Gain, "callers without an API key", name)
		case b.GetApiKeyRequired() && !a.GetApiKeyRequired():
			all.add(Lose, "callers without an API key", name)
		case b.GetApiKeyRequired() && otherKeys:
			all.add(Lose, "callers who send their API key through the previous key source", name)
		}
	}
	if after.GetRestApi().GetDisableExecuteApiEndpoint() && !before.GetRestApi().GetDisableExecuteApiEndpoint() {
		all.add(Lose, "everyone who calls the default host name", "all methods")
	} else if before.GetRestApi().GetDisableExecuteApiEndpoint() && !after.GetRestApi().GetDisableExecuteApiEndpoint() {
		all.add(Gain, "callers of the default host name", "all methods")
	}
	out := make([]Access, 0, len(all))
	for key, methods := range all {
		slices.SortFunc(methods, byPath)
		out = append(out, Access{Effect(key[0]), key[1], slices.Compact(methods)})
	}
	slices.SortFunc(out, func(a, b Access) int { return cmp.Or(cmp.Compare(a.Effect, b.Effect), cmp.Compare(a.Who, b.Who)) })
	return out
}

func withKey(m *apigatewayv1.Method) string {
	who := callers(m)
	switch {
	case !m.GetApiKeyRequired():
		return who
	case who == anyone:
		return "callers with an API key"
	}
	return who + ", with an API key"
}

// authorization compares the authorization requirements of two versions of a method.
func (c collector) authorization(name string, a, b *apigatewayv1.Method) {
	before, after := callers(a), callers(b)
	switch {
	case before == after:
	case after == anyone:
		c.add(Gain, anyone, name)
	case before == anyone:
		c.add(Lose, "everyone but "+after, name)
	default:
		c.add(Gain, after, name)
		c.add(Lose, before, name)
	}
}

// scopes compares the scopes of two versions of a method that have the same authorizer. A token needs any one of the scopes.
func (c collector) scopes(name string, a, b *apigatewayv1.Method) {
	if !takesTokens(b) {
		return
	}
	old, changed := a.GetAuthorizationScopes().GetValues(), b.GetAuthorizationScopes().GetValues()
	if (len(old) == 0) != (len(changed) == 0) {
		c.authorization(name, a, b)
		return
	}
	who := "callers with a token for the authorizer " + b.GetAuthorizerId() + " and only the scope "
	for _, scope := range onlyIn(changed, old) {
		c.add(Gain, who+scope, name)
	}
	for _, scope := range onlyIn(old, changed) {
		c.add(Lose, who+scope, name)
	}
}

func onlyIn(list, other []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(other, item) })
}

// decideAlike reports whether two authorizers admit the same callers, whatever their names.
func decideAlike(a, b *apigatewayv1.Authorizer) bool {
	changes := collector{}
	changes.authorizer("", a, b)
	return a != nil && b != nil && len(changes) == 0
}

// authorizer compares two versions of a method's authorizer.
func (c collector) authorizer(name string, a, b *apigatewayv1.Authorizer) {
	if a == nil || b == nil {
		return
	}
	for _, pool := range onlyIn(b.GetProviderArns(), a.GetProviderArns()) {
		c.add(Gain, "users of "+pool, name)
	}
	for _, pool := range onlyIn(a.GetProviderArns(), b.GetProviderArns()) {
		c.add(Lose, "users of "+pool, name)
	}
	c.jwtConfiguration(name, a.GetJwtConfiguration(), b.GetJwtConfiguration())
	if deciderOf(a) != deciderOf(b) {
		c.add(Unclear, decidedBy(b)+"it has changed", name)
	}
}

// invocation compares when and how an edge invokes two versions of a method's authorizer.
func (c collector) invocation(name string, a, b *apigatewayv1.Authorizer) {
	switch {
	case a == nil || b == nil:
	case a.GetAuthorizerCredentials() != b.GetAuthorizerCredentials():
		c.add(Unclear, decidedBy(b)+"another role invokes it", name)
	case isCached(a) && !isCached(b):
		c.add(Unclear, decidedBy(b)+"its results are no longer cached", name)
	case !isCached(a) && isCached(b):
		c.add(Unclear, decidedBy(b)+"its result for one request is now cached, and applied to other requests", name)
	}
}

func decidedBy(m *apigatewayv1.Authorizer) string {
	return "callers about whom the authorizer " + m.GetName() + " decides: "
}

// Authorizations returns the authorization types of a deployment's methods.
func Authorizations(d *statev1.Deployment) (all []policy.Auth) {
	for _, m := range methodsOf(d) {
		all = append(all, policy.AuthOf(m.GetAuthorizationType()))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// policies compares who may call the methods of the new version under the old and the new resource policy.
func policies(before, after *statev1.Deployment, at Stage) (*diff.Result, error) {
	texts := []string{before.GetRestApi().GetPolicy(), after.GetRestApi().GetPolicy()}
	if before.GetRestApi() == nil || texts[0] == texts[1] {
		return nil, nil
	}
	var docs [2]*policy.Document
	for i, text := range texts {
		if text == "" {
			continue
		}
		plain, err := policy.Unwrap(text)
		if err != nil {
			return nil, err
		}
		if docs[i], err = policy.Parse([]byte(plain)); err != nil {
			return nil, err
		}
	}
	r, err := diff.Compare(docs[0], docs[1], diff.Options{Under: at.ARN, Attachment: diff.ToAPI(at.Private, Authorizations(after)...)})
	return &r, err
}
