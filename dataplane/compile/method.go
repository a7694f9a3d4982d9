package compile

import (
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/dataplane/authorizer"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/permission"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/dataplane/stagelog"
	"github.com/posternhq/postern/dataplane/usage"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Method holds everything that an edge needs to serve requests to one API method. It is computed when the
// stage is compiled, and is immutable. State that changes, such as rate limit counters, is stored elsewhere
// under Key.
type Method struct {
	// Key identifies the method as api/stage/resource/verb. It stays the same across configuration updates,
	// and a stage and its canary share it.
	Key string

	ResourceID   string
	ResourcePath string
	// HTTPMethod is a verb or ANY.
	HTTPMethod string

	// Auth is how callers are authorized. Unknown types become AuthCustom, so that an edge that does not
	// understand a method's authorization denies every request.
	Auth policy.Auth
	// Authorizer is nil if the method needs no authorizer, or if its authorizer is missing.
	Authorizer *authorizer.Plan
	// Scopes lists the scopes of which an access token needs at least one. If it is empty, an identity
	// token is sufficient.
	Scopes []string
	// NeedsKey means that an API key is required.
	NeedsKey bool
	// Limit is nil if only the account's limit applies.
	Limit *usage.Limit
	// Required are the parameters that a request must have, sorted by their full names.
	Required []Parameter
	// Bodies are the models that the body has to match, nil for none.
	Bodies      Bodies
	Integration *mapping.Integration
	// IntegrationPermission and AuthorizerPermission hold the permission policies of the integration's and
	// the authorizer's Lambda functions. Each is nil unless that function belongs to another account than
	// the API.
	IntegrationPermission, AuthorizerPermission *permission.Function
	// Cache is nil if the method does not use the stage's cache.
	Cache *Cache
	// LogLevel selects which lines the method writes to the execution log. LogsData is true if the log
	// includes headers and bodies.
	LogLevel stagelog.Level
	LogsData bool
}

// Parameter is a parameter of a request.
type Parameter struct {
	In   string // header, querystring, path
	Name string
}

func compileMethod(m *edgev1.Stage, r *edgev1.Route, limits limits, models *models) *Method {
	required, checksBody := validation(m, r.GetMethod())
	var bodies Bodies
	if checksBody {
		bodies = models.bodies(r.GetMethod())
	}
	level, data := limits.logging(r)
	return &Method{
		Cache:        limits.cache(m, r),
		LogLevel:     level,
		LogsData:     data,
		Key:          strings.Join([]string{m.GetApiId(), m.GetName(), r.GetResourceId(), r.GetHttpMethod()}, "/"),
		ResourceID:   r.GetResourceId(),
		ResourcePath: r.GetPath(),
		HTTPMethod:   r.GetHttpMethod(),
		Auth:         policy.AuthOf(r.GetMethod().GetAuthorizationType()),
		Authorizer:   authorizerOf(m, r.GetMethod()),
		Scopes:       r.GetMethod().GetAuthorizationScopes().GetValues(),
		NeedsKey:     r.GetMethod().GetApiKeyRequired(),
		Limit:        limits.of(r),
		Required:     required,
		Bodies:       bodies,
		Integration: mapping.Compile(r.GetMethod().GetMethodIntegration(), mapping.API{
			MethodResponses: r.GetMethod().GetMethodResponses(),
			Variables:       m.GetVariables().GetEntries(),
			BinaryTypes:     m.GetBinaryMediaTypes(),
		}),
		IntegrationPermission: permission.Compile(r.GetIntegrationPermission(), r.GetMethod().GetMethodIntegration().GetCredentials()),
		AuthorizerPermission:  permission.Compile(r.GetAuthorizerPermission(), authorizerCredentials(m, r.GetMethod())),
	}
}

// authorizerCredentials returns the role with which API Gateway invokes a method's authorizer, or "".
func authorizerCredentials(stage *edgev1.Stage, m *apigatewayv1.Method) string {
	for _, a := range stage.GetAuthorizers() {
		if a.GetId() == m.GetAuthorizerId() {
			return a.GetAuthorizerCredentials()
		}
	}
	return ""
}

func authorizerOf(stage *edgev1.Stage, m *apigatewayv1.Method) *authorizer.Plan {
	auth := policy.AuthOf(m.GetAuthorizationType())
	for _, a := range stage.GetAuthorizers() {
		// The types TOKEN and REQUEST yield AuthCustom. An authorizer of the wrong type counts as missing.
		if a.GetId() == m.GetAuthorizerId() && auth == policy.AuthOf(a.GetType()) {
			// The key includes the stage's count of authorizer cache flushes, so a flush invalidates the
			// results that edges have cached.
			key := stage.GetApiId() + "/" + stage.GetName() + "/" + strconv.FormatUint(stage.GetAuthorizerFlushes(), 10)
			return authorizer.Compile(a, key, stage.GetVariables().GetEntries())
		}
	}
	return nil
}

// limits holds the method settings of a stage, keyed by path/VERB without the leading slash.
type limits map[string]*apigatewayv1.MethodSetting

// limitsOf returns the method settings of a stage by their normalized keys.
func limitsOf(m *edgev1.Stage) limits {
	l := make(limits, len(m.GetMethodSettings()))
	for key, s := range m.GetMethodSettings() {
		l[route.SettingKey(key)] = s
	}
	return l
}

// of returns a method's rate limit, from its own settings or else from the stage's.
func (l limits) of(r *edgev1.Route) *usage.Limit {
	var rate, burst float64 = -1, -1
	for _, key := range []string{"*/*", pathAndVerb(r.GetPath(), r.GetHttpMethod())} {
		s := l[key]
		if s == nil {
			continue
		}
		if s.ThrottlingRateLimit != nil {
			rate = *s.ThrottlingRateLimit
		}
		if s.ThrottlingBurstLimit != nil {
			burst = float64(*s.ThrottlingBurstLimit)
		}
	}
	if rate < 0 || burst < 0 {
		// A rate or burst of -1 means that the method has no limit of its own, so only the account's limit
		// applies.
		return nil
	}
	return &usage.Limit{Rate: rate, Burst: int(burst)}
}

// validation returns what a method's validator requires.
func validation(stage *edgev1.Stage, m *apigatewayv1.Method) (required []Parameter, body bool) {
	i := slices.IndexFunc(stage.GetRequestValidators(), func(v *apigatewayv1.RequestValidator) bool {
		return m.GetRequestValidatorId() != "" && v.GetId() == m.GetRequestValidatorId()
	})
	if i < 0 {
		return nil, false
	}
	v := stage.GetRequestValidators()[i]
	body = v.GetValidateRequestBody() && len(m.GetRequestModels().GetEntries()) > 0
	if !v.GetValidateRequestParameters() {
		return nil, body
	}
	for key, needed := range m.GetRequestParameters().GetEntries() {
		rest, ok := strings.CutPrefix(key, "method.request.")
		in, name, found := strings.Cut(rest, ".")
		if needed && ok && found {
			required = append(required, Parameter{In: in, Name: name})
		}
	}
	slices.SortFunc(required, func(a, b Parameter) int {
		return strings.Compare(a.In+"."+a.Name, b.In+"."+b.Name)
	})
	return required, body
}
