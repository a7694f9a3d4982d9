package openapi

import (
	"cmp"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

const (
	apiKeyHeader = "x-api-key"
	headerSource = "method.request.header."
)

// scheme is the authorization that an OpenAPI security scheme requires: an API key, an IAM signature or an
// authorizer.
type scheme struct {
	apiKey, iam bool
	authorizer  *apigatewayv1.Authorizer
}

func (r *reader) readSchemes() {
	schemes, place := r.d.root.Get("securityDefinitions"), "securityDefinitions."
	if !r.d.old {
		schemes, place = r.d.root.Get("components").Get("securitySchemes"), "components.securitySchemes."
	}
	for f := range r.fields(schemes) {
		v := r.structure(f.Value, "the security scheme "+f.Key)
		kind := r.text(v.Get("type"))
		name := r.text(v.Get("name"))
		authType := r.text(v.Get(extAuthType))
		r.expect(v, expectedScheme, place+f.Key)
		s := &scheme{}
		switch {
		case r.definesAuthorizer(f, v, authType):
			s.authorizer = r.authorizer(f, v, name, authType)
		case strings.HasPrefix(strings.ToLower(authType), "aws"):
			s.iam = true
		case kind == "apiKey" && strings.EqualFold(name, apiKeyHeader):
			s.apiKey = true
		case kind != "apiKey":
			r.warn("Unsupported security definition type '%s' for '%s'. Ignoring.", kind, f.Key)
		}
		r.schemes[f.Key] = s
	}
}

// definesAuthorizer reports whether a security scheme becomes an authorizer. AWS ignores an authorizer whose scheme
// has no authtype. That does not apply to JWT authorizers, which AWS's REST APIs lack.
func (r *reader) definesAuthorizer(f document.Field, v *document.Value, authType string) bool {
	own := v.Get(extAuthorizer)
	if own.IsNull() {
		return false
	}
	if authType != "" {
		return true
	}
	kind := strings.ToUpper(r.text(r.part(own).Get("type")))
	if kind == jwt {
		return true
	}
	r.note("the authorizer %s is ignored, as on AWS, so it protects no method: add %s: %s to its security scheme (line %d)",
		f.Key, extAuthType, DefaultAuthType(&apigatewayv1.Authorizer{Type: &kind}), f.At.Line)
	return false
}

func (r *reader) authorizer(f document.Field, v *document.Value, header, authType string) *apigatewayv1.Authorizer {
	m := &apigatewayv1.Authorizer{Id: new(f.Key), Name: new(f.Key)}
	own := r.structure(v.Get(extAuthorizer), "the authorizer "+f.Key)
	authorizerMembers.read(r, own, m)
	if m.GetType() == jwt {
		authorizerMembers.closed(r, own, "the authorizer "+f.Key)
	} else {
		authorizerMembers.own(r, own, "the authorizer "+f.Key)
	}
	if m.Type == nil && own.Get("type").IsNull() {
		r.wrong(own, "the authorizer needs a type: token, request, cognito_user_pools or jwt")
	}
	if m.GetType() != "REQUEST" {
		m.IdentitySource = new(headerSource + cmp.Or(header, "Authorization"))
	}
	if authType != "" {
		m.AuthType = &authType
	}
	r.out.at[m] = f.At
	r.out.Content.Authorizers = append(r.out.Content.Authorizers, m)
	return m
}

// authorize sets a method's authorization from the operation's security requirements.
func (r *reader) authorize(m *apigatewayv1.Method, op *document.Value) {
	security := r.security
	if own := op.Get("security"); own != nil {
		security = own
	}
	listed, usable := false, false
	if r.options.OnlyAccess {
		name := "the security of " + r.verb + " " + r.path
		for _, v := range append([]*document.Value{security, op.Get(extAuth)}, cmp.Or(security, &document.Value{}).Items...) {
			r.structure(v, name)
		}
	}
	for requirement := range r.items(security) {
		for f := range r.fields(requirement) {
			listed = true
			s := r.schemes[f.Key]
			if s == nil || !s.apiKey && !s.iam && s.authorizer == nil {
				r.noteUnknownSecurity(f.Key + f.Value.Canonical())
			}
			switch {
			case s == nil:
				r.note("%s %s requires the security scheme %s, which is not defined: ignored (line %d)", r.verb, r.path, f.Key, f.At.Line)
			case s.apiKey:
				m.ApiKeyRequired, usable = new(true), true
			case m.GetAuthorizationType() != "NONE" && (s.iam || s.authorizer != nil):
				if m.GetAuthorizerId() != s.authorizer.GetId() {
					r.warn("'%s %s' has more than one authorizer. Ignoring '%s'.", r.verb, r.path, f.Key)
				}
			case s.iam:
				m.AuthorizationType, usable = new("AWS_IAM"), true
			case s.authorizer != nil:
				usable = true
				r.useAuthorizer(m, s.authorizer, f.Value)
			}
		}
	}
	if auth := op.Get(extAuth); !auth.IsNull() && auth.Get("type") == nil {
		r.note("%s of %s %s has no type: ignored (line %d)", extAuth, r.verb, r.path, auth.Line)
		r.noteUnknownSecurity(auth.Canonical())
	}
	if v := op.Get(extAuth).Get("type"); v != nil {
		switch kind := strings.ToUpper(r.text(v)); kind {
		case "NONE", "AWS_IAM":
			m.AuthorizationType = &kind
			m.AuthorizerId = nil
			m.AuthorizationScopes = nil
			usable = true
		default:
			r.wrong(v, "%s.type is %q: it must be NONE or AWS_IAM", extAuth, v.Text)
		}
	}
	if listed && !usable {
		r.warn("Method '%s' on resource '%s' specified security, but no custom authorizers were created and the "+
			"extension x-amazon-apigateway-auth was not properly set. This method will be not be secured.", r.verb, r.path)
	}
}

func (r *reader) noteUnknownSecurity(text string) {
	if !r.options.OnlyAccess {
		return
	}
	if r.out.UnknownSecurity == nil {
		r.out.UnknownSecurity = map[string][]string{}
	}
	method := r.verb + " " + r.path
	r.out.UnknownSecurity[method] = append(r.out.UnknownSecurity[method], text)
}

// AuthorizationType returns the authorization type of the methods that use an authorizer.
func AuthorizationType(by *apigatewayv1.Authorizer) string {
	if by.GetType() == cognito || by.GetType() == jwt {
		return by.GetType()
	}
	return "CUSTOM"
}

// DefaultAuthType returns the usual authType of an authorizer.
func DefaultAuthType(m *apigatewayv1.Authorizer) string { return strings.ToLower(AuthorizationType(m)) }

func (r *reader) useAuthorizer(m *apigatewayv1.Method, by *apigatewayv1.Authorizer, scopes *document.Value) {
	m.AuthorizationType = new(AuthorizationType(by))
	m.AuthorizerId = by.Id
	var list []string
	for scope := range r.items(scopes) {
		list = append(list, r.text(scope))
	}
	if len(list) > 0 {
		m.AuthorizationScopes = &awsv1.StringList{Values: list}
	}
}
