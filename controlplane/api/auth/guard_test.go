package auth

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/api/grpcsig"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/identity"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	apigatewayv2v1 "github.com/posternhq/postern/proto/postern/apigatewayv2/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	stsv1 "github.com/posternhq/postern/proto/postern/sts/v1"
)

const (
	account = "111122223333"
	userARN = "arn:aws:iam::111122223333:user/team/dev"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

// world is the state that a guard reads.
type world struct {
	t       *testing.T
	ca      *pki.CA
	keyring *pki.Keyring
	store   *state.Store
	index   uint64
}

func newWorld(t *testing.T) *world {
	ca, err := pki.LoadOrCreateCA(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, ca: ca, store: state.New()}
	if w.keyring, err = ca.Keyring(); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *world) put(records ...*statev1.Record) {
	w.t.Helper()
	w.index++
	if r := w.store.Apply(w.index, []*statev1.Txn{{Puts: records}}); r[0].Refused != nil {
		w.t.Fatalf("the transaction was refused, want it applied: %v", r[0].Refused)
	}
}

func (w *world) guard() *Guard {
	return New(Config{
		View: func(context.Context) (*state.View, error) { return w.store.View(), nil }, Latest: w.store.View, Keyring: w.keyring, Now: func() time.Time { return now },
	})
}

// user adds the user dev with inline policies and the access key AKIADEV.
func (w *world) user(policies ...string) {
	w.t.Helper()
	u := &statev1.User{Name: "dev", Path: "/team/", Id: "AIDADEV", Permissions: &statev1.Permissions{}, Tags: []*statev1.IamTag{{Key: "Team", Value: "a"}}}
	for _, text := range policies {
		u.Permissions.Inline = append(u.Permissions.Inline, &statev1.InlinePolicy{Name: "p", Document: text})
	}
	w.put(&statev1.Record{Key: identity.NamedKey(statev1.Type_TYPE_USER, account, "dev").Proto(), Value: &statev1.Record_User{User: u}},
		&statev1.Record{Key: identity.AccessKeyKey("AKIADEV").Proto(), Value: &statev1.Record_AccessKey{AccessKey: &statev1.AccessKey{
			Id: "AKIADEV", Account: account, User: "dev", Secret: identity.Seal(w.keyring, account, "AKIADEV", "secret"),
		}}})
}

// session adds a session of the user: ASIADEV with the token "token".
func (w *world) session(s *statev1.Session) {
	s.Id, s.Account, s.User, s.PrincipalId = "ASIADEV", account, "dev", "AIDADEV"
	s.Secret, s.TokenHash = identity.Seal(w.keyring, account, "ASIADEV", "secret"), identity.HashToken("token")
	w.put(&statev1.Record{Key: identity.SessionKey("ASIADEV").Proto(), Value: &statev1.Record_Session{Session: s}})
}

// bound gives the user a permissions boundary.
func (w *world) bound(document string) {
	w.put(&statev1.Record{Key: identity.NamedKey(statev1.Type_TYPE_MANAGED_POLICY, account, "bound").Proto(), Value: &statev1.Record_ManagedPolicy{ManagedPolicy: &statev1.ManagedPolicy{
		Name: "bound", Path: "/", DefaultVersion: 1, Versions: []*statev1.PolicyVersion{{Number: 1, Document: document}},
	}}})
	u, r := identity.User(w.store.View(), account, "dev")
	u = proto.CloneOf(u)
	u.Permissions.Boundary = identity.PolicyARN(account, "/", "bound")
	w.put(&statev1.Record{Key: r.GetKey(), Value: &statev1.Record_User{User: u}})
}

// group adds a group that contains the user.
func (w *world) group(name string, policies ...string) {
	g := &statev1.Group{Name: name, Path: "/all/", Permissions: &statev1.Permissions{}}
	for _, text := range policies {
		g.Permissions.Inline = append(g.Permissions.Inline, &statev1.InlinePolicy{Name: "p", Document: text})
	}
	u, r := identity.User(w.store.View(), account, "dev")
	u = proto.CloneOf(u)
	u.Groups = append(u.Groups, name)
	w.put(&statev1.Record{Key: r.GetKey(), Value: &statev1.Record_User{User: u}},
		&statev1.Record{Key: identity.NamedKey(statev1.Type_TYPE_GROUP, account, name).Proto(), Value: &statev1.Record_Group{Group: g}})
}

// caller returns the owner of an access key; "" stands for the root user.
func (w *world) caller(g *Guard, id string) *Caller {
	w.t.Helper()
	v := w.store.View()
	h := identity.Root(account)
	if id != "" {
		var status identity.Status
		if h, status = identity.Find(v, id, now); status != identity.Active {
			w.t.Fatalf("status of key %s = %v, want active", id, status)
		}
	}
	held, err := h.Held(v, &g.policies)
	if err != nil {
		w.t.Fatal(err)
	}
	return &Caller{Holder: h, held: held, view: v}
}

func (w *world) account(id string) {
	w.put(&statev1.Record{Key: identity.AccountKey(id).Proto(), Value: &statev1.Record_IamAccount{IamAccount: &statev1.IamAccount{}}})
}

func signedRequest(t *testing.T, key, secret, token, service string, at time.Time) *http.Request {
	t.Helper()
	r := httptest.NewRequest("POST", "http://127.0.0.1:4780/restapis?x=1", nil)
	hash := sha256.Sum256([]byte("body"))
	if err := v4.NewSigner().SignHTTP(context.Background(), aws.Credentials{AccessKeyID: key, SecretAccessKey: secret, SessionToken: token}, r, hex.EncodeToString(hash[:]), service, "eu-west-1", at); err != nil {
		t.Fatal(err)
	}
	return r
}

func body(text string) func(string) ([]byte, *apierr.Error) {
	return func(string) ([]byte, *apierr.Error) { return []byte(text), nil }
}

func TestAuthenticate(t *testing.T) {
	w := newWorld(t)
	w.user()
	w.session(&statev1.Session{ExpiresAt: now.Unix() + 1})
	g := w.guard()
	unsigned := httptest.NewRequest("GET", "/", nil)
	bearer := httptest.NewRequest("GET", "/", nil)
	bearer.Header.Set("Authorization", "Bearer x")
	good := signedRequest(t, "AKIADEV", "secret", "", "apigateway", now)
	for _, c := range []struct {
		name    string
		request *http.Request
		body    string
		service string
		// codes holds the error codes for REST-JSON, EC2, query and REST-XML. It is empty if the request is
		// accepted.
		codes [4]string
	}{
		{"signed", good, "body", "apigateway", [4]string{}},
		{"whatever service", good, "body", "", [4]string{}},
		{"a session", signedRequest(t, "ASIADEV", "secret", "token", "apigateway", now), "body", "", [4]string{}},
		{"not signed", unsigned, "", "", [4]string{"MissingAuthenticationTokenException", "MissingParameter", "MissingAuthenticationToken", "MissingAuthenticationToken"}},
		{"no signature", bearer, "", "", [4]string{"IncompleteSignatureException", "IncompleteSignature", "IncompleteSignature", "IncompleteSignature"}},
		{"another body", good, "bodies", "", [4]string{"InvalidSignatureException", "SignatureDoesNotMatch", "SignatureDoesNotMatch", "SignatureDoesNotMatch"}},
		{"another service", good, "body", "ec2", [4]string{"InvalidSignatureException", "SignatureDoesNotMatch", "SignatureDoesNotMatch", "SignatureDoesNotMatch"}},
		{"another secret", signedRequest(t, "AKIADEV", "sesame", "", "ec2", now), "body", "", [4]string{"InvalidSignatureException", "SignatureDoesNotMatch", "SignatureDoesNotMatch", "SignatureDoesNotMatch"}},
		{"too old", signedRequest(t, "AKIADEV", "secret", "", "ec2", now.Add(-6*time.Minute)), "body", "", [4]string{"InvalidSignatureException", "SignatureDoesNotMatch", "SignatureDoesNotMatch", "SignatureDoesNotMatch"}},
		{"unknown key", signedRequest(t, "AKINOBODY", "secret", "", "ec2", now), "body", "", [4]string{"UnrecognizedClientException", "AuthFailure", "InvalidClientTokenId", "InvalidClientTokenId"}},
		{"another token", signedRequest(t, "ASIADEV", "secret", "tokens", "ec2", now), "body", "", [4]string{"UnrecognizedClientException", "AuthFailure", "InvalidClientTokenId", "InvalidClientTokenId"}},
		{"no token", signedRequest(t, "ASIADEV", "secret", "", "ec2", now), "body", "", [4]string{"UnrecognizedClientException", "AuthFailure", "InvalidClientTokenId", "InvalidClientTokenId"}},
		{"a token too many", signedRequest(t, "AKIADEV", "secret", "token", "ec2", now), "body", "", [4]string{"UnrecognizedClientException", "AuthFailure", "InvalidClientTokenId", "InvalidClientTokenId"}},
	} {
		for i, protocol := range []awsv1.Protocol_Kind{awsv1.Protocol_KIND_REST_JSON, awsv1.Protocol_KIND_EC2_QUERY, awsv1.Protocol_KIND_QUERY, awsv1.Protocol_KIND_REST_XML} {
			who, scope, refused := g.Authenticate(t.Context(), Request{Request: c.request, Body: body(c.body), Protocol: protocol, Service: c.service})
			switch {
			case c.codes[i] == "":
				if refused != nil || who.ARN() != userARN || scope.Region != "eu-west-1" || scope.Service != "apigateway" {
					t.Errorf("%s: Authenticate = %v, %+v, %v; want the user, for apigateway in eu-west-1", c.name, who, scope, refused)
				}
			case refused == nil || who != nil || refused.Code != c.codes[i] || refused.Kind != apierr.KindUnauthenticated:
				t.Errorf("%s, %v: %v, want %s", c.name, protocol, refused, c.codes[i])
			}
		}
	}
	unread := func(string) ([]byte, *apierr.Error) {
		t.Error("the body is read of whoever has no key")
		return nil, nil
	}
	if _, _, refused := g.Authenticate(t.Context(), Request{Request: signedRequest(t, "AKIANOBODY", "secret", "", "ec2", now), Body: unread, Protocol: awsv1.Protocol_KIND_QUERY}); refused == nil {
		t.Error("a key that nobody has is taken")
	}
	w.session(&statev1.Session{ExpiresAt: now.Unix()})
	if _, _, refused := g.Authenticate(t.Context(), Request{Request: signedRequest(t, "ASIADEV", "secret", "token", "ec2", now), Body: body("body"), Protocol: awsv1.Protocol_KIND_QUERY}); refused == nil || refused.Code != "ExpiredToken" {
		t.Errorf("a session that is over: %v", refused)
	}
}

// imported is an API definition with methods of two authorization types and an authorizer.
const imported = `openapi: 3.0.1
info: {title: Shop}
paths: {/: {get: {responses: {200: {}}}, post: {security: [{signed: []}], responses: {200: {}}}}}
components:
  securitySchemes:
    signed: {type: apiKey, name: Authorization, in: header, x-amazon-apigateway-authtype: awsSigv4}
    who: {type: apiKey, name: Token, in: header, x-amazon-apigateway-authtype: custom, x-amazon-apigateway-authorizer: {type: token, authorizerUri: 'arn:other'}}
`

func statement(effect, action, resource, condition string) string {
	if condition != "" {
		condition = `,"Condition":` + condition
	}
	return `{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Action":"` + action + `","Resource":"` + resource + `"` + condition + `}]}`
}

// came returns the context of an unencrypted call from 127.0.0.1 for eu-west-1.
func came(t *testing.T, more ...string) context.Context {
	return metadata.NewIncomingContext(t.Context(), metadata.Pairs(append([]string{envelope.Source, "127.0.0.1:5000", envelope.Region, "eu-west-1"}, more...)...))
}

func TestAuthorize(t *testing.T) {
	get := &apigatewayv1.GetRestApiRequest{RestApiId: "a1"}
	allow := func(action string) string { return statement("Allow", action, "*", "") }
	only := func(condition string) []string { return []string{statement("Allow", "*", "*", condition)} }
	for _, c := range []struct {
		name     string
		policies []string
		boundary string
		session  string // a session policy; the call then uses the session
		root     bool
		operator bool // the caller's account runs the cluster
		req      proto.Message
		want     string // part of the refusal
	}{
		{name: "nothing allows", req: get, want: "User: " + userARN + " is not authorized to perform: apigateway:GET on resource: arn:aws:apigateway:eu-west-1::/restapis/a1 because no identity-based policy allows the apigateway:GET action"},
		{name: "allowed", policies: []string{allow("apigateway:GET")}, req: get},
		{name: "by another policy", policies: []string{allow("ec2:*"), allow("apigateway:*")}, req: get},
		{name: "of another API", policies: []string{statement("Allow", "apigateway:GET", "arn:aws:apigateway:*::/restapis/b1", "")}, req: get, want: "no identity-based policy"},
		{name: "denied by one", policies: []string{allow("apigateway:*"), statement("Deny", "apigateway:*", "*", "")}, req: get, want: "with an explicit deny in an identity-based policy"},
		{name: "beyond the boundary", policies: []string{allow("*")}, boundary: allow("ec2:*"), req: get, want: "because no permissions boundary allows the apigateway:GET action"},
		{name: "beyond the session", policies: []string{allow("*")}, session: allow("ec2:*"), req: get, want: "because no session policy allows the apigateway:GET action"},
		{name: "root", root: true, req: get},
		{name: "in that region", policies: only(`{"StringEquals":{"aws:RequestedRegion":"eu-west-1"}}`), req: get},
		{name: "in another region", policies: only(`{"StringEquals":{"aws:RequestedRegion":"us-east-1"}}`), req: get, want: "no identity-based policy"},
		{name: "from there", policies: only(`{"IpAddress":{"aws:SourceIp":"127.0.0.0/8"}}`), req: get},
		{name: "from elsewhere", policies: only(`{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}`), req: get, want: "no identity-based policy"},
		{name: "in the clear", policies: only(`{"Bool":{"aws:SecureTransport":"true"}}`), req: get, want: "no identity-based policy"},
		{name: "by tags of the caller", policies: only(`{"StringEquals":{"aws:PrincipalTag/team":"a"}}`), req: get},
		{name: "sessions of before", policies: []string{allow("*"), statement("Deny", "*", "*", `{"DateLessThan":{"aws:TokenIssueTime":"2026-01-02T03:04:05Z"}}`)},
			session: allow("*"), req: get, want: "with an explicit deny"},
		{name: "what is attached", policies: []string{allow("*"), statement("Deny", "iam:AttachUserPolicy", "*", `{"ArnEquals":{"iam:PolicyARN":"arn:aws:iam::aws:policy/AdministratorAccess"}}`)},
			req: &iamv1.AttachUserPolicyRequest{UserName: new("dev"), PolicyArn: new("arn:aws:iam::aws:policy/AdministratorAccess")}, want: "with an explicit deny"},
		{name: "users without a boundary", policies: []string{allow("*"), statement("Deny", "iam:CreateUser", "*", `{"StringNotEquals":{"iam:PermissionsBoundary":"arn:aws:iam::111122223333:policy/bound"}}`)},
			req: &iamv1.CreateUserRequest{UserName: new("new")}, want: "with an explicit deny"},
		{name: "users with a boundary", policies: []string{allow("*"), statement("Deny", "iam:CreateUser", "*", `{"StringNotEquals":{"iam:PermissionsBoundary":"arn:aws:iam::111122223333:policy/bound"}}`)},
			req: &iamv1.CreateUserRequest{UserName: new("new"), PermissionsBoundary: new("arn:aws:iam::111122223333:policy/bound")}},
		{name: "tags of the request", policies: only(`{"StringEquals":{"aws:RequestTag/env":"test"},"ForAllValues:StringEquals":{"aws:TagKeys":["env"]}}`),
			req: &apigatewayv1.CreateRestApiRequest{Name: new("a"), Tags: &awsv1.StringMap{Entries: map[string]string{"env": "test"}}}},
		{name: "other tags of the request", policies: only(`{"ForAllValues:StringEquals":{"aws:TagKeys":["env"]}}`),
			req: &ec2v1.CreateVpcRequest{TagSpecifications: []*ec2v1.TagSpecification{{ResourceType: new("vpc"), Tags: []*ec2v1.Tag{{Key: new("owner"), Value: new("me")}}}}}, want: "no identity-based policy"},
		{name: "tags of a hosted zone, which no policy sees", policies: only(`{"StringEquals":{"aws:RequestTag/env":"test"}}`),
			req: &route53v1.ChangeTagsForResourceRequest{ResourceType: "hostedzone", ResourceId: "Z1", AddTags: []*route53v1.Tag{{Key: new("env"), Value: new("test")}}}, want: "no identity-based policy"},
		{name: "tags without leave to tag", policies: []string{allow("ec2:CreateVpc")},
			req:  &ec2v1.CreateVpcRequest{TagSpecifications: []*ec2v1.TagSpecification{{ResourceType: new("vpc"), Tags: []*ec2v1.Tag{{Key: new("owner"), Value: new("me")}}}}},
			want: "perform: ec2:CreateTags on resource: arn:aws:ec2:eu-west-1:111122223333:vpc/*"},
		{name: "tags on what is made only", policies: []string{allow("ec2:CreateVpc"), statement("Allow", "ec2:CreateTags", "*", `{"StringEquals":{"ec2:CreateAction":"CreateVpc"}}`)},
			req: &ec2v1.CreateVpcRequest{TagSpecifications: []*ec2v1.TagSpecification{{ResourceType: new("vpc"), Tags: []*ec2v1.Tag{{Key: new("owner"), Value: new("me")}}}}}},
		{name: "tags on what is there", policies: []string{statement("Allow", "ec2:CreateTags", "*", `{"StringEquals":{"ec2:CreateAction":"CreateVpc"}}`)},
			req: &ec2v1.CreateTagsRequest{ResourceIds: []string{"vpc-0a"}, Tags: []*ec2v1.Tag{{Key: new("owner"), Value: new("me")}}}, want: "no identity-based policy"},
		{name: "endpoints of one's own", policies: only(`{"StringEquals":{"aws:ResourceTag/owner":"me"}}`), req: &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{"vpce-0a"}}},
		{name: "endpoints of others, too", policies: only(`{"StringEquals":{"ec2:ResourceTag/owner":"me"}}`), req: &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{"vpce-0a", "vpce-0b"}},
			want: "perform: ec2:DeleteVpcEndpoints on resource: arn:aws:ec2:eu-west-1:111122223333:vpc-endpoint/vpce-0b"},
		{name: "endpoints that must say whose they are", policies: []string{
			statement("Allow", "ec2:*", "arn:aws:ec2:*:*:vpc/*", ""), statement("Allow", "ec2:*", "arn:aws:ec2:*:*:vpc-endpoint/*", `{"StringEquals":{"aws:RequestTag/owner":"me"}}`)},
			req: &ec2v1.CreateVpcEndpointRequest{VpcId: new("vpc-0a"), TagSpecifications: []*ec2v1.TagSpecification{{ResourceType: new("vpc-endpoint"), Tags: []*ec2v1.Tag{{Key: new("owner"), Value: new("me")}}}}}},
		{name: "the VPC has none of the endpoint's tags", policies: only(`{"StringEquals":{"aws:RequestTag/owner":"me"}}`),
			req:  &ec2v1.CreateVpcEndpointRequest{VpcId: new("vpc-0a"), TagSpecifications: []*ec2v1.TagSpecification{{ResourceType: new("vpc-endpoint"), Tags: []*ec2v1.Tag{{Key: new("owner"), Value: new("me")}}}}},
			want: "on resource: arn:aws:ec2:eu-west-1:111122223333:vpc/vpc-0a"},
		{name: "APIs that are not private", policies: []string{allow("*"), statement("Deny", "apigateway:POST", "*", `{"ForAnyValue:StringNotEquals":{"apigateway:Request/EndpointType":"PRIVATE"}}`)},
			req: &apigatewayv1.CreateRestApiRequest{Name: new("a")}, want: "with an explicit deny"},
		{name: "imported APIs that are not private", policies: []string{allow("*"), statement("Deny", "apigateway:POST", "*", `{"ForAnyValue:StringNotEquals":{"apigateway:Request/EndpointType":"PRIVATE"}}`)},
			req: &apigatewayv1.ImportRestApiRequest{Body: []byte(imported)}, want: "with an explicit deny"},
		{name: "imported private APIs", policies: []string{allow("*"), statement("Deny", "apigateway:POST", "*", `{"ForAnyValue:StringNotEquals":{"apigateway:Request/EndpointType":"PRIVATE"}}`)},
			req: &apigatewayv1.ImportRestApiRequest{Body: []byte(imported), EndpointConfigurationTypes: new("PRIVATE")}},
		{name: "imported methods that ask nobody", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"ForAnyValue:StringEquals":{"apigateway:Request/RouteAuthorizationType":"NONE"}}`)},
			req: &apigatewayv1.PutRestApiRequest{RestApiId: "a1", Body: []byte(imported)}, want: "with an explicit deny"},
		{name: "imported methods that ask for a signature, too", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"ForAllValues:StringEquals":{"apigateway:Request/RouteAuthorizationType":"NONE"}}`)},
			req: &apigatewayv1.PutRestApiRequest{RestApiId: "a1", Body: []byte(imported)}},
		{name: "imported authorizers", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"ForAnyValue:StringNotLike":{"apigateway:Request/AuthorizerUri":"*:function:approved/*"}}`)},
			req: &apigatewayv1.PutRestApiRequest{RestApiId: "a1", Body: []byte(imported)}, want: "with an explicit deny"},
		{name: "domain names that are not private", policies: []string{allow("*"), statement("Deny", "apigateway:POST", "*", `{"ForAnyValue:StringNotEquals":{"apigateway:Request/EndpointType":"PRIVATE"}}`)},
			req: &apigatewayv1.CreateDomainNameRequest{DomainName: new("a.example.com")}, want: "with an explicit deny"},
		{name: "routing rules with a low priority",
			policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"NumericLessThan":{"apigateway:Request/Priority":100}}`)},
			req:      &apigatewayv2v1.CreateRoutingRuleRequest{DomainName: "a.example.com", Priority: new(int32(5))}, want: "with an explicit deny"},
		{name: "a routing mode in another spelling",
			policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringLike":{"apigateway:Request/RoutingMode":"*THEN_BASE*"}}`)},
			req:      &apigatewayv1.CreateDomainNameRequest{RoutingMode: new("ROUTING_RULE_THEN_API_MAPPING")}, want: "with an explicit deny"},
		{name: "methods that ask nobody", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringEquals":{"apigateway:Request/RouteAuthorizationType":"NONE"}}`)},
			req: &apigatewayv1.UpdateMethodRequest{RestApiId: "a1", PatchOperations: []*awsv1.PatchOperation{{Op: new("replace"), Path: new("/authorizationType"), Value: new("NONE")}}}, want: "with an explicit deny"},
		{name: "methods that ask nobody, in other letters", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringEquals":{"apigateway:Request/RouteAuthorizationType":"NONE"}}`)},
			req: &apigatewayv1.UpdateMethodRequest{RestApiId: "a1", PatchOperations: []*awsv1.PatchOperation{{Op: new("replace"), Path: new("/authorizationType"), Value: new("none")}}}, want: "with an explicit deny"},
		{name: "new methods that ask nobody, in other letters", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringEquals":{"apigateway:Request/RouteAuthorizationType":"NONE"}}`)},
			req: &apigatewayv1.PutMethodRequest{RestApiId: "a1", AuthorizationType: new("None")}, want: "with an explicit deny"},
		{name: "methods that ask nobody in the end", policies: only(`{"StringEquals":{"apigateway:Request/RouteAuthorizationType":"AWS_IAM"}}`),
			req: &apigatewayv1.UpdateMethodRequest{RestApiId: "a1", PatchOperations: []*awsv1.PatchOperation{
				{Op: new("replace"), Path: new("/authorizationType"), Value: new("AWS_IAM")}, {Op: new("replace"), Path: new("/authorizationType"), Value: new("NONE")},
			}}, want: "no identity-based policy"},
		{name: "whatever is not true is false", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"Bool":{"apigateway:Request/DisableExecuteApiEndpoint":"false"}}`)},
			req: &apigatewayv1.UpdateRestApiRequest{RestApiId: "a1", PatchOperations: []*awsv1.PatchOperation{{Op: new("replace"), Path: new("/disableExecuteApiEndpoint"), Value: new("no")}}}, want: "with an explicit deny"},
		{name: "tags of what is locked by one", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringEquals":{"aws:ResourceTag/lock":"yes"}}`)},
			req: &apigatewayv1.UntagResourceRequest{ResourceArn: "arn:aws:apigateway:eu-west-1::/restapis/locked/stages/s", TagKeys: []string{"lock"}}, want: "with an explicit deny"},
		{name: "tags of an MFA device", policies: []string{allow("*"), statement("Deny", "iam:DeleteVirtualMFADevice", "*", `{"StringEquals":{"aws:ResourceTag/keep":"yes"}}`)},
			req: &iamv1.DeleteVirtualMFADeviceRequest{SerialNumber: new("arn:aws:iam::111122223333:mfa/phone")}, want: "with an explicit deny"},
		{name: "tags of one under the name of another", policies: only(`{"StringEquals":{"aws:ResourceTag/lock":"no"}}`),
			req: &apigatewayv1.TagResourceRequest{ResourceArn: "arn:/restapis/open/:apigateway:eu-west-1::/restapis/locked"}, want: "no identity-based policy"},
		{name: "a locked stage", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringEquals":{"aws:ResourceTag/lock":"yes"}}`)},
			req: &apigatewayv1.DeleteStageRequest{RestApiId: "open", StageName: "prod"}, want: "with an explicit deny"},
		{name: "tags of a locked stage", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringEquals":{"aws:ResourceTag/lock":"yes"}}`)},
			req: &apigatewayv1.UntagResourceRequest{ResourceArn: "arn:aws:apigateway:eu-west-1::/restapis/open/stages/prod", TagKeys: []string{"lock"}}, want: "with an explicit deny"},
		{name: "an open stage", policies: only(`{"StringEquals":{"aws:ResourceTag/lock":"no"}}`), req: &apigatewayv1.DeleteStageRequest{RestApiId: "open", StageName: "test"}},
		{name: "a locked API key", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringEquals":{"aws:ResourceTag/lock":"yes"}}`)},
			req: &apigatewayv1.DeleteApiKeyRequest{ApiKey: "locked"}, want: "with an explicit deny"},
		{name: "the functions of authorizers", policies: []string{allow("*"), statement("Deny", "apigateway:*", "*", `{"StringNotLike":{"apigateway:Request/AuthorizerUri":"*:function:approved/*"}}`)},
			req: &apigatewayv1.UpdateAuthorizerRequest{RestApiId: "a1", AuthorizerId: "b", PatchOperations: []*awsv1.PatchOperation{{Op: new("replace"), Path: new("/authorizerUri"), Value: new("arn:other")}}}, want: "with an explicit deny"},
		{name: "a copy of what is locked", policies: []string{allow("*"), statement("Deny", "apigateway:GET", "*", `{"StringEquals":{"aws:ResourceTag/lock":"yes"}}`)},
			req: &apigatewayv1.CreateRestApiRequest{Name: new("a"), CloneFrom: new("locked")}, want: "with an explicit deny"},
		{name: "locked, and open in other letters", policies: []string{allow("*"), statement("Deny", "*", "*", `{"StringEquals":{"aws:ResourceTag/lock":"yes"}}`)},
			req: &apigatewayv1.DeleteRestApiRequest{RestApiId: "both"}, want: "with an explicit deny"},
		{name: "an endpoint with an owner in other letters", policies: []string{allow("*"), statement("Deny", "*", "*", `{"StringEquals":{"ec2:ResourceTag/owner":"you"}}`)},
			req: &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{"vpce-0c"}}, want: "with an explicit deny"},
		{name: "a tag in other letters", policies: []string{allow("*"), statement("Deny", "*", "*", `{"StringEquals":{"aws:RequestTag/env":"prod"}}`)},
			req: &apigatewayv1.CreateRestApiRequest{Name: new("a"), Tags: &awsv1.StringMap{Entries: map[string]string{"env": "test", "ENV": "prod", "Env": "test"}}}, want: "with an explicit deny"},
		{name: "endpoints of other services", policies: only(`{"StringLike":{"ec2:VpceServiceName":"*.execute-api"}}`), req: &ec2v1.CreateVpcEndpointRequest{ServiceName: new("com.amazonaws.eu-west-1.s3")}, want: "no identity-based policy"},
		{name: "one of two resources", policies: []string{statement("Allow", "ec2:*", "arn:aws:ec2:*:*:vpc-endpoint/*", "")}, req: &ec2v1.CreateVpcEndpointRequest{VpcId: new("vpc-0a")},
			want: "You are not authorized to perform this operation. User: " + userARN + " is not authorized to perform: ec2:CreateVpcEndpoint on resource: arn:aws:ec2:eu-west-1:111122223333:vpc/vpc-0a"},
		{name: "a policy of an API, too", policies: []string{allow("apigateway:POST")}, req: &apigatewayv1.CreateRestApiRequest{Policy: new("{}")}, want: "perform: apigateway:UpdateRestApiPolicy on"},
		{name: "whose am I", req: &stsv1.GetCallerIdentityRequest{}},
		{name: "the cluster's, by another account", root: true, req: &adminv1.SetDnsFaultRequest{}, want: "affects all accounts"},
		{name: "the status of all, by another account", root: true, req: &adminv1.StatusRequest{}, want: "affects all accounts"},
		{name: "a wait, by another account", root: true, req: &adminv1.WaitRequest{}},
		{name: "a client, by another account's policy", policies: []string{allow("postern:EnsureClient")}, req: &adminv1.EnsureClientRequest{}},
		{name: "the settings, by no policy of another account", req: &adminv1.GetSettingsRequest{}, want: "perform: postern:GetSettings on resource: *"},
		{name: "the cluster's, by its root", root: true, operator: true, req: &adminv1.SetDnsFaultRequest{}},
		{name: "the cluster's, by a policy", operator: true, policies: []string{allow("postern:SetDnsFault")}, req: &adminv1.SetDnsFaultRequest{}},
		{name: "the cluster's, by none", operator: true, req: &adminv1.SetDnsFaultRequest{}, want: "perform: postern:SetDnsFault on resource: *"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(t)
			if !c.operator {
				w.account("999999999999")
			}
			w.account(account)
			w.user(c.policies...)
			for id, lock := range map[string]string{"locked": "yes", "open": "no"} {
				w.put(&statev1.Record{
					Key:   &statev1.Key{Type: statev1.Type_TYPE_REST_API, Account: account, Region: "eu-west-1", Id: id},
					Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{Id: new(id), Tags: &awsv1.StringMap{Entries: map[string]string{"lock": lock}}}},
				})
			}
			w.put(&statev1.Record{
				Key:   &statev1.Key{Type: statev1.Type_TYPE_STAGE, Account: account, Region: "eu-west-1", Id: "open/prod"},
				Value: &statev1.Record_Stage{Stage: &apigatewayv1.Stage{StageName: new("prod"), Tags: &awsv1.StringMap{Entries: map[string]string{"lock": "yes"}}}},
			})
			w.put(&statev1.Record{
				Key:   &statev1.Key{Type: statev1.Type_TYPE_API_KEY, Account: account, Region: "eu-west-1", Id: "locked"},
				Value: &statev1.Record_ApiKey{ApiKey: &statev1.ApiKey{Key: &apigatewayv1.ApiKey{Tags: &awsv1.StringMap{Entries: map[string]string{"lock": "yes"}}}}},
			})
			w.put(&statev1.Record{Key: identity.MFADeviceKey(account, "/", "phone").Proto(), Value: &statev1.Record_MfaDevice{MfaDevice: &statev1.MfaDevice{
				Name: "phone", Path: "/", Tags: []*statev1.IamTag{{Key: "keep", Value: "yes"}},
			}}})
			w.put(&statev1.Record{
				Key: &statev1.Key{Type: statev1.Type_TYPE_REST_API, Account: account, Region: "eu-west-1", Id: "both"},
				Value: &statev1.Record_RestApi{RestApi: &apigatewayv1.RestApi{
					Id: new("both"), Tags: &awsv1.StringMap{Entries: map[string]string{"lock": "yes", "Lock": "no", "LOCK": "no"}},
				}},
			}, &statev1.Record{
				Key: &statev1.Key{Type: statev1.Type_TYPE_VPC_ENDPOINT, Account: account, Region: "eu-west-1", Id: "vpce-0c"},
				Value: &statev1.Record_VpcEndpoint{VpcEndpoint: &statev1.VpcEndpoint{Endpoint: &ec2v1.VpcEndpoint{
					VpcEndpointId: new("vpce-0c"), Tags: []*ec2v1.Tag{{Key: new("Owner"), Value: new("you")}, {Key: new("owner"), Value: new("me")}},
				}}},
			})
			for id, owner := range map[string]string{"vpce-0a": "me", "vpce-0b": "you"} {
				w.put(&statev1.Record{
					Key: &statev1.Key{Type: statev1.Type_TYPE_VPC_ENDPOINT, Account: account, Region: "eu-west-1", Id: id},
					Value: &statev1.Record_VpcEndpoint{VpcEndpoint: &statev1.VpcEndpoint{
						Endpoint: &ec2v1.VpcEndpoint{VpcEndpointId: new(id), Tags: []*ec2v1.Tag{{Key: new("owner"), Value: new(owner)}}},
					}},
				})
			}
			if c.boundary != "" {
				w.bound(c.boundary)
			}
			key := "AKIADEV"
			if c.session != "" {
				w.session(&statev1.Session{CreatedAt: now.Unix() - 1, ExpiresAt: now.Unix() + 1, Policies: []string{c.session}})
				key = "ASIADEV"
			}
			if c.root {
				key = ""
			}
			g := w.guard()
			refused := g.judge(came(t), w.caller(g, key), operation(t, c.req), c.req)
			if (refused == nil) != (c.want == "") || refused != nil && (!strings.Contains(refused.Message, c.want) || refused.Kind != apierr.KindAccessDenied) {
				t.Errorf("%v, want %q", refused, c.want)
			}
		})
	}
}

// Users may do what their groups allow, and may not do what their groups deny.
func TestGroupsAreJudged(t *testing.T) {
	w := newWorld(t)
	w.account(account)
	w.user()
	g, get := w.guard(), &apigatewayv1.GetRestApiRequest{RestApiId: "a1"}
	for _, step := range []struct{ name, document, want string }{
		{"readers", statement("Allow", "apigateway:GET", "*", ""), ""},
		{"nobodies", statement("Deny", "*", "*", ""), "with an explicit deny in an identity-based policy"},
	} {
		w.group(step.name, step.document)
		if refused := g.judge(came(t), w.caller(g, "AKIADEV"), operation(t, get), get); (refused == nil) != (step.want == "") || refused != nil && !strings.Contains(refused.Message, step.want) {
			t.Errorf("in %s: %v, want %q", step.name, refused, step.want)
		}
	}
}

// Temporary credentials that users obtain for themselves are accepted for IAM only
// if they were obtained with MFA. Policies can require MFA for any action.
func TestSecondFactor(t *testing.T) {
	users, apis := &iamv1.ListUsersRequest{}, &apigatewayv1.GetRestApisRequest{}
	lately := statement("Allow", "*", "*", `{"Bool":{"aws:MultiFactorAuthPresent":"true"},"NumericLessThan":{"aws:MultiFactorAuthAge":"60"}}`)
	for _, c := range []struct {
		name, policy string
		mfaAt        int64
		req          proto.Message
		want         string
	}{
		{"none, IAM", statement("Allow", "*", "*", ""), 0, users, "InvalidClientTokenId"},
		{"none, another service", statement("Allow", "*", "*", ""), 0, apis, ""},
		{"none, a root key", statement("Allow", "*", "*", ""), 0, &adminv1.CreateAccountRequest{}, "UnrecognizedClientException"},
		{"none, whose am I", lately, 0, &stsv1.GetCallerIdentityRequest{}, ""},
		{"shown, IAM", statement("Allow", "*", "*", ""), now.Unix() - 5000, users, ""},
		{"none, and a policy asks for one", lately, 0, apis, "AccessDenied"},
		{"shown lately", lately, now.Unix() - 59, apis, ""},
		{"shown long ago", lately, now.Unix() - 60, apis, "AccessDenied"},
	} {
		w := newWorld(t)
		w.account(account)
		w.user(c.policy)
		w.session(&statev1.Session{ExpiresAt: now.Unix() + 1, MfaAt: c.mfaAt})
		g, code := w.guard(), ""
		if refused := g.judge(came(t), w.caller(g, "ASIADEV"), operation(t, c.req), c.req); refused != nil {
			if code = refused.Code; code == "" {
				code = "AccessDenied"
			}
		}
		if code != c.want {
			t.Errorf("%s: %q, want %q", c.name, code, c.want)
		}
	}
}

// call makes a gRPC call through the interceptors of the network and of the chain.
func call(ctx context.Context, g *Guard, method string, req any) (context.Context, error) {
	info := &grpc.UnaryServerInfo{FullMethod: method}
	var reached context.Context
	_, err := g.Unary(ctx, req, info, func(ctx context.Context, req any) (any, error) {
		return g.Authorize(ctx, req, info, func(ctx context.Context, _ any) (any, error) {
			reached = ctx
			return nil, nil
		})
	})
	return reached, err
}

func TestGRPC(t *testing.T) {
	w := newWorld(t)
	w.account(account)
	w.user(statement("Allow", "postern:Status", "*", ""))
	g := w.guard()
	sign := func(method string, at time.Time) context.Context {
		md := metadata.Pairs(envelope.Account, "999999999999", envelope.AccessKey, "AKIAOTHER")
		md, err := grpcsig.Sign(t.Context(), aws.Credentials{AccessKeyID: "AKIADEV", SecretAccessKey: "secret"}, method, md, nil, at)
		if err != nil {
			t.Fatal(err)
		}
		received := context.WithValue(t.Context(), hashedMessageKey{}, &hashedMessage{hash: fmt.Sprintf("%x", sha256.Sum256(nil))})
		return metadata.NewIncomingContext(received, md)
	}
	ctx, err := call(sign(adminv1.Admin_Status_FullMethodName, now), g, adminv1.Admin_Status_FullMethodName, &adminv1.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{envelope.Account: account, envelope.AccessKey: "AKIADEV", envelope.Principal: userARN, envelope.UserID: "AIDADEV"} {
		if got := envelope.Get(ctx, name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	before := testutil.ToFloat64(g.refusals.WithLabelValues("denied"))
	for name, c := range map[string]struct {
		ctx    context.Context
		method string
		req    any
		want   codes.Code
	}{
		"not signed":     {t.Context(), adminv1.Admin_Status_FullMethodName, &adminv1.StatusRequest{}, codes.Unauthenticated},
		"another method": {sign(adminv1.Admin_Status_FullMethodName, now), adminv1.Admin_Reset_FullMethodName, &adminv1.ResetRequest{}, codes.Unauthenticated},
		"too old":        {sign(adminv1.Admin_Status_FullMethodName, now.Add(-time.Hour)), adminv1.Admin_Status_FullMethodName, &adminv1.StatusRequest{}, codes.Unauthenticated},
		"not allowed":    {sign(adminv1.Admin_Reset_FullMethodName, now), adminv1.Admin_Reset_FullMethodName, &adminv1.ResetRequest{}, codes.PermissionDenied},
	} {
		if reached, err := call(c.ctx, g, c.method, c.req); status.Code(err) != c.want || reached != nil {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
	if n := testutil.ToFloat64(g.refusals.WithLabelValues("denied")) - before; n != 1 {
		t.Errorf("%v calls are counted as denied, want 1", n)
	}
	if n := testutil.ToFloat64(g.refusals.WithLabelValues("unsigned")); n != 1 {
		t.Errorf("%v calls are counted as unsigned, want 1", n)
	}
	if _, err := call(t.Context(), g, "/grpc.health.v1.Health/Check", nil); err != nil {
		t.Errorf("health needs a signature: %v", err)
	}
}
