package difference

import (
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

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
