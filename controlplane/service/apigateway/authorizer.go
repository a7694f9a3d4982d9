package apigateway

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/apigateway/openapi"
	"github.com/posternhq/postern/internal/pattern"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	authorizerToken   = "TOKEN"
	authorizerRequest = "REQUEST"
	authorizerCognito = "COGNITO_USER_POOLS"
	authorizerJWT     = "JWT"

	defaultIdentitySource = "method.request.header.Authorization"

	defaultAuthorizerTTL = 300
	maxAuthorizerTTL     = 3600
)

var authorizers = collection[*apigatewayv1.Authorizer]{
	statev1.Type_TYPE_AUTHORIZER, (*statev1.Record).GetAuthorizer, (*apigatewayv1.Authorizer).GetId, byCreation,
}

func errNoAuthorizer() error { return apierr.NotFound("Invalid Authorizer identifier specified") }

func (s *server) CreateAuthorizer(ctx context.Context, req *apigatewayv1.CreateAuthorizerRequest) (*apigatewayv1.Authorizer, error) {
	discover := s.newDiscovery(ctx)
	return service.Create(ctx, s.cfg, req, inAPI(req.GetRestApiId(), apierr.Aborted(apierr.Conflict(
		"Unable to complete operation due to concurrent modification. Please try again later.")), func(
		a *restAPI,
	) (*service.Decision[*apigatewayv1.Authorizer], error) {
		made := &apigatewayv1.Authorizer{
			Id:                           new(s.unusedID(a, statev1.Type_TYPE_AUTHORIZER)),
			Name:                         req.Name,
			Type:                         req.Type,
			ProviderArns:                 distinct(req.GetProviderArns()),
			AuthType:                     given(req.AuthType),
			AuthorizerUri:                given(req.AuthorizerUri),
			AuthorizerCredentials:        given(req.AuthorizerCredentials),
			IdentitySource:               given(req.IdentitySource),
			IdentityValidationExpression: given(req.IdentityValidationExpression),
			AuthorizerResultTtlInSeconds: req.AuthorizerResultTtlInSeconds,
			JwtConfiguration:             proto.CloneOf(req.GetJwtConfiguration()),
		}
		fillAuthorizer(made)
		if made.AuthorizerResultTtlInSeconds == nil && openapi.AuthorizationType(made) == "CUSTOM" {
			made.AuthorizerResultTtlInSeconds = new(int32(defaultAuthorizerTTL))
		}
		if err := cmp.Or(checkJWTSize(made.GetJwtConfiguration()), checkAuthorizer(a, made)); err != nil {
			return nil, err
		}
		if req.GetIdentitySource() == "" && made.GetType() != authorizerRequest {
			return nil, service.ErrorWithWarnings(apierr.BadRequest("Invalid request input"),
				"identitySource is required, for example "+defaultIdentitySource)
		}
		if err := discover(a.view, made); err != nil {
			return nil, err
		}
		return decided(a.change(authorizers.record(a.who, a.GetId(), made)), made), nil
	}))
}

// fillAuthorizer sets defaults for the authorizer fields that a request or an OpenAPI definition omitted.
// It leaves a missing result TTL unset; the default TTL then applies to the authorizer's cache.
func fillAuthorizer(m *apigatewayv1.Authorizer) {
	if m.AuthType == nil {
		m.AuthType = new(openapi.DefaultAuthType(m))
	}
	if m.IdentitySource == nil && m.GetType() != authorizerRequest {
		m.IdentitySource = new(defaultIdentitySource)
	}
}

// invocation matches the URI of a function that API Gateway invokes.
var invocation = pattern.Lazy(`^arn:[^:]+:apigateway:[^:]+:lambda:path/2015-03-31/functions/.+/invocations$`)

// checkAuthorizer validates a complete authorizer before it is stored.
func checkAuthorizer(a *restAPI, m *apigatewayv1.Authorizer) error {
	for _, r := range a.children(statev1.Type_TYPE_AUTHORIZER) {
		if other := r.GetAuthorizer(); other.GetName() == m.GetName() && other.GetId() != m.GetId() {
			return apierr.AlreadyExists(apierr.BadRequest(
				"Authorizer name must be unique. Authorizer %s already exists in this RestApi.", m.GetName()))
		}
	}
	switch m.GetType() {
	case authorizerToken, authorizerRequest:
		if m.AuthorizerUri == nil {
			return apierr.BadRequest("URI is a required field in an Authorizer")
		}
		if !invocation().MatchString(m.GetAuthorizerUri()) {
			return apierr.BadRequest(
				"Invalid Authorizer URI: %s. Authorizer URI should be a valid API Gateway ARN that represents a Lambda function invocation.",
				m.GetAuthorizerUri())
		}
	case authorizerCognito:
		if len(m.GetProviderArns()) == 0 {
			return apierr.BadRequest("ProviderARNs is a required field in an Authorizer of type %s", authorizerCognito)
		}
		for _, arn := range m.GetProviderArns() {
			if !strings.HasPrefix(arn, "arn:") || !strings.Contains(arn, ":cognito-idp:") {
				return apierr.BadRequest("Invalid ARN specified in providerARNs: %s. It must be that of a user pool", arn)
			}
		}
	case authorizerJWT:
		if err := checkJWTAuthorizer(m); err != nil {
			return err
		}
	default:
		return apierr.BadRequest("Invalid AuthorizerType specified.")
	}
	if m.JwtConfiguration != nil && m.GetType() != authorizerJWT {
		return apierr.BadRequest("jwtConfiguration can be set only for an authorizer of type JWT.")
	}
	if ttl := m.GetAuthorizerResultTtlInSeconds(); ttl < 0 || ttl > maxAuthorizerTTL {
		return errAuthorizerTTL()
	}
	return checkIdentitySources(m)
}

func errAuthorizerTTL() error {
	return apierr.BadRequest("Authorizer result TTL outside allowable range. TTL must be between 0 and %d seconds.", maxAuthorizerTTL)
}

// checkIdentitySources validates an authorizer's identity source, which is a single header or, for the type
// REQUEST, a list of sources.
func checkIdentitySources(m *apigatewayv1.Authorizer) error {
	sources := []string{m.GetIdentitySource()}
	if m.GetType() == authorizerRequest {
		if m.IdentitySource == nil {
			if m.AuthorizerResultTtlInSeconds == nil || m.GetAuthorizerResultTtlInSeconds() > 0 {
				return apierr.BadRequest("Identity source must be set if authorizer caching is enabled (TTL is greater than 0)")
			}
			return nil
		}
		sources = strings.Split(m.GetIdentitySource(), ",")
	}
	for _, source := range sources {
		source = strings.TrimSpace(source)
		_, _, ok := cutParameter(source, "method.request.", "header")
		if m.GetType() == authorizerRequest && !ok {
			_, _, ok = cutParameter(source, "method.request.", "querystring")
			ok = ok || !strings.HasPrefix(source, "'") && isGeneralSource(source)
		}
		if !ok {
			return apierr.BadRequest(
				"Invalid mapping expression specified: Validation Result: warnings : [], errors : [Invalid mapping expression specified: %s]",
				source)
		}
	}
	return nil
}

func (s *server) GetAuthorizer(ctx context.Context, req *apigatewayv1.GetAuthorizerRequest) (*apigatewayv1.Authorizer, error) {
	return authorizers.get(ctx, s, req.GetRestApiId(), req.GetAuthorizerId(), errNoAuthorizer())
}

func (s *server) GetAuthorizers(
	ctx context.Context, req *apigatewayv1.GetAuthorizersRequest,
) (*apigatewayv1.GetAuthorizersResponse, error) {
	page, next, err := authorizers.list(ctx, s, req.GetRestApiId(), req.Limit, req.Position, nil)
	return &apigatewayv1.GetAuthorizersResponse{Item: page, Position: next}, err
}

func (s *server) DeleteAuthorizer(ctx context.Context, req *apigatewayv1.DeleteAuthorizerRequest) (*apigatewayv1.Empty, error) {
	return authorizers.delete(ctx, s, req, req.GetRestApiId(), req.GetAuthorizerId(), errNoAuthorizer(), func(
		a *restAPI, by *apigatewayv1.Authorizer,
	) error {
		for method, m := range a.methods() {
			if m.GetAuthorizerId() == by.GetId() {
				at := strings.LastIndexByte(method, '/')
				return apierr.FailedPrecondition(apierr.Conflict("Cannot delete authorizer '%s', is referenced in method: %s/%s",
					by.GetName(), method[at+1:], method[:at]))
			}
		}
		return nil
	})
}

func (s *server) UpdateAuthorizer(ctx context.Context, req *apigatewayv1.UpdateAuthorizerRequest) (*apigatewayv1.Authorizer, error) {
	discover := s.newDiscovery(ctx)
	return authorizers.update(ctx, s, req, req.GetRestApiId(), req.GetAuthorizerId(), errNoAuthorizer(), func(
		a *restAPI, before *apigatewayv1.Authorizer,
	) (*apigatewayv1.Authorizer, error) {
		after, err := authorizerPatch.apply(before, req.GetPatchOperations())
		if err != nil {
			return nil, err
		}
		if err := checkAuthorizer(a, after); err != nil {
			return nil, err
		}
		if after.GetType() == authorizerJWT {
			// After a conversion to JWT, the methods change in later requests. See checkConvertedMethods.
			return after, discover(a.view, after)
		}
		for _, m := range a.methods() {
			if m.GetAuthorizerId() == after.GetId() && !authorizes(after, m) {
				return nil, errAuthorizer()
			}
		}
		return after, nil
	})
}

// authorizes reports whether the authorizer's type matches the authorization type of method m.
func authorizes(by *apigatewayv1.Authorizer, m *apigatewayv1.Method) bool {
	return by != nil && openapi.AuthorizationType(by) == m.GetAuthorizationType()
}

var authorizerPatch = modernTable([]patchRow[*apigatewayv1.Authorizer]{
	{"/name", opsReplace, func(m *apigatewayv1.Authorizer, p *patch) error {
		if p.value == "" {
			return apierr.BadRequest("Authorizer name cannot be blank")
		}
		m.Name = new(p.value)
		return nil
	}},
	{"/type", opsReplace, replaceAuthorizerType},
	{"/authType", opsReplace, setString(func(m *apigatewayv1.Authorizer) **string { return &m.AuthType })},
	{"/authorizerUri", opsReplace, setString(func(m *apigatewayv1.Authorizer) **string { return &m.AuthorizerUri })},
	{"/authorizerCredentials", opsReplace, setString(func(m *apigatewayv1.Authorizer) **string { return &m.AuthorizerCredentials })},
	{"/providerARNs", opsAddRemove, func(m *apigatewayv1.Authorizer, p *patch) error {
		m.ProviderArns = slices.DeleteFunc(m.ProviderArns, func(arn string) bool { return arn == p.value })
		if p.op == "add" {
			m.ProviderArns = append(m.ProviderArns, p.value)
		}
		return nil
	}},
	{"/identitySource", opsAddReplace, func(m *apigatewayv1.Authorizer, p *patch) error {
		sources := p.value
		if p.op == "add" && m.GetIdentitySource() != "" {
			sources = m.GetIdentitySource() + "," + p.value
		}
		m.IdentitySource = given(&sources)
		return nil
	}},
	{"/identityValidationExpression", opsReplace, setString(func(m *apigatewayv1.Authorizer) **string {
		return &m.IdentityValidationExpression
	})},
	{"/authorizerResultTtlInSeconds", opsReplace, func(m *apigatewayv1.Authorizer, p *patch) error {
		if p.value == "" {
			m.AuthorizerResultTtlInSeconds = nil
			return nil
		}
		n, err := strconv.ParseInt(p.value, 10, 32)
		if err != nil {
			return errAuthorizerTTL()
		}
		m.AuthorizerResultTtlInSeconds = new(int32(n))
		return nil
	}},
	{"/jwtConfiguration", opsReplace, replaceJWTConfiguration},
})
