package difference

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// parameterName matches the name of a path parameter, which no request contains.
var parameterName = pattern.Lazy(`/\{[^{}/+]+`)

func shapeOf(path string) string { return parameterName().ReplaceAllString(path, "/{") }

// withOldPaths returns the changed methods under the old names of their paths, if only the names of parameters differ.
func withOldPaths(old, changed map[string]*apigatewayv1.Method) map[string]*apigatewayv1.Method {
	oldPaths := map[string]string{}
	for name := range old {
		_, path, _ := strings.Cut(name, " ")
		oldPaths[shapeOf(path)] = path
	}
	renamed := make(map[string]*apigatewayv1.Method, len(changed))
	for name, method := range changed {
		verb, path, _ := strings.Cut(name, " ")
		if oldPath, ok := oldPaths[shapeOf(path)]; ok && old[name] == nil {
			name = verb + " " + oldPath
		}
		renamed[name] = method
	}
	return renamed
}

// servedBy returns the method of a name, or the method ANY that takes its place. It returns nil if the path has neither.
func servedBy(methods map[string]*apigatewayv1.Method, name string) *apigatewayv1.Method {
	if method := methods[name]; method != nil {
		return method
	}
	_, path, _ := strings.Cut(name, " ")
	return methods["ANY "+path]
}

func takesTokens(m *apigatewayv1.Method) bool {
	return m.GetAuthorizationType() == "COGNITO_USER_POOLS" || m.GetAuthorizationType() == "JWT"
}

// A decider holds the settings that determine which function an authorizer calls, and for which requests.
type decider struct {
	kind, uri, sources, validation string
}

func deciderOf(m *apigatewayv1.Authorizer) decider {
	var sources []string
	for source := range strings.SplitSeq(m.GetIdentitySource(), ",") {
		if source = strings.TrimSpace(source); strings.HasPrefix(source, "method.request.header.") {
			source = strings.ToLower(source)
		}
		sources = append(sources, source)
	}
	slices.Sort(sources)
	return decider{
		kind:       m.GetType(),
		uri:        m.GetAuthorizerUri(),
		sources:    strings.Join(sources, ","),
		validation: m.GetIdentityValidationExpression(),
	}
}

// isCached reports whether the policy that an authorizer's function returns also decides later calls.
func isCached(m *apigatewayv1.Authorizer) bool {
	return openapi.AuthorizationType(m) == "CUSTOM" && (m.AuthorizerResultTtlInSeconds == nil || m.GetAuthorizerResultTtlInSeconds() > 0)
}
