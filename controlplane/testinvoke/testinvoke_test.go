package testinvoke

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/internal/freeport"
	"github.com/posternhq/postern/internal/netx"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type noContext struct{}

func (noContext) ContextValue(string) (string, bool) { return "", false }

const pets = "arn:aws:lambda:us-west-2:123456789012:function:pets"

func uri(arn string) string {
	return "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/" + arn + "/invocations"
}

func invoker(t *testing.T) *Invoker {
	all := New(Config{Network: netx.Host(), Backends: netx.Host(), Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(all.Close)
	return all
}

func invocationOf(functions string) service.TestInvocation {
	return service.TestInvocation{
		ID: "id", APIID: "api0000001", SourceARN: "arn:x", TraceID: "Root=1", Time: time.Now(),
		Input:    mapping.Input{Method: "POST", Header: map[string][]string{"Authorization": {"token"}}, Body: []byte(`{"a":1}`), Path: &route.Params{}, Context: noContext{}},
		Settings: &statev1.Settings{Functions: map[string]string{"*": functions}},
	}
}

func TestMethod(t *testing.T) {
	var received atomic.Value // the call may end before the backend does
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		received.Store(r.Method + " " + r.URL.Path + " " + string(body))
		switch {
		case strings.HasSuffix(r.URL.Path, "/invocations"):
			_, _ = io.WriteString(w, `{"statusCode":201,"body":"made"}`)
		case r.URL.Path == "/slow":
			<-r.Context().Done()
		default:
			w.Header().Set("X-Pet", "cat")
			w.WriteHeader(http.StatusTeapot)
			_, _ = io.WriteString(w, "tea")
		}
	}))
	defer server.Close()
	all := invoker(t)
	for _, c := range []struct {
		name, kind, uri, functions string
		status                     int
		body, sent, failure        string
	}{
		{"HTTP_PROXY", "HTTP_PROXY", server.URL + "/pets", "", 418, "tea", `POST /pets {"a":1}`, ""},
		{"function", "AWS_PROXY", uri(pets), server.URL, 201, "made", "POST /2015-03-31/functions/" + pets + "/invocations", ""},
		{"function nobody knows", "AWS_PROXY", uri(pets), "", 500, `{"message": "Internal server error"}`, "", "postern function"},
		{"unreachable", "HTTP_PROXY", "http://" + freeport.Closed, "", 504, `{"message": "Network error communicating with endpoint"}`, "", "network error"},
		{"too slow", "HTTP_PROXY", server.URL + "/slow", "", 504, `{"message": "Endpoint request timed out"}`, "POST /slow", "timeout"},
	} {
		invocation := invocationOf(c.functions)
		received.Store("")
		i := mapping.Compile(&apigatewayv1.Integration{Type: &c.kind, Uri: &c.uri, HttpMethod: new("POST")}, mapping.API{})
		timesOut := c.failure == "timeout"
		if timesOut {
			i.Timeout = 300 * time.Millisecond
		}
		r := all.Method(t.Context(), invocation, i)
		// On a busy machine, the time can be up before the request is sent.
		for timesOut && received.Load() == "" && i.Timeout < 30*time.Second {
			i.Timeout *= 2
			r = all.Method(t.Context(), invocation, i)
		}
		got := received.Load().(string)
		if r.Status != c.status || string(r.Body) != c.body || !strings.HasPrefix(got, c.sent) || !strings.Contains(r.Failure, c.failure) || (r.Failure == "") != (c.failure == "") {
			t.Errorf("%s: got %d %s, failure %q, the backend got %q", c.name, r.Status, r.Body, r.Failure, got)
		}
		if c.failure == "" && (r.Call == nil || r.Call.Status == 0 || !strings.HasPrefix(r.Call.URI, server.URL) || len(r.Call.ResponseBody) == 0) {
			t.Errorf("%s: call %+v", c.name, r.Call)
		}
		if r.Call != nil && c.kind == "AWS_PROXY" && !strings.HasPrefix(r.Call.Request["Authorization"][0], "****") {
			t.Errorf("%s: the log shows the signature %v", c.name, r.Call.Request["Authorization"])
		}
	}
}

func TestAuthorizer(t *testing.T) {
	answer := ""
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, answer) }))
	defer server.Close()
	a := &apigatewayv1.Authorizer{Id: new("a"), Type: new("TOKEN"), IdentitySource: new("method.request.header.Authorization"), AuthorizerUri: new(uri(pets))}
	all := invoker(t)
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`
	for _, c := range []struct {
		name, answer string
		status       int
		failure      string
	}{
		{"allowed", `{"principalId":"anna","policyDocument":` + policy + `}`, 0, ""},
		{"refused", `{"errorMessage":"Unauthorized"}`, 401, "Unauthorized"},
		{"nonsense", `{}`, 500, "principalId"},
	} {
		answer = c.answer
		r := all.Authorizer(t.Context(), invocationOf(server.URL), a)
		if r.Status != c.status || !strings.Contains(r.Failure, c.failure) || r.Identity != "token" || r.Call == nil {
			t.Errorf("%s: got %+v", c.name, r)
		}
		if c.status == 0 && (r.Principal != "anna" || r.Policy != policy) {
			t.Errorf("%s: principal %q, policy %s", c.name, r.Principal, r.Policy)
		}
	}
	pool := &apigatewayv1.Authorizer{Id: new("a"), Type: new("COGNITO_USER_POOLS"), IdentitySource: a.IdentitySource, ProviderArns: []string{"arn:aws:cognito-idp:eu-west-1:1:userpool/p"}}
	if r := all.Authorizer(t.Context(), invocationOf(server.URL), pool); r.Status != 500 || !strings.Contains(r.Failure, "postern issuer set") {
		t.Errorf("a user pool without an issuer: got %+v", r)
	}
}

func TestRefuse(t *testing.T) {
	stage := &edgev1.Stage{
		ApiId: "api0000001", Region: "us-west-2", Account: "123456789012", Name: "test-invoke-stage",
		RequestValidators: []*apigatewayv1.RequestValidator{{Id: new("v"), ValidateRequestBody: new(true), ValidateRequestParameters: new(true)}},
		Models:            []*apigatewayv1.Model{{Name: new("Pet"), Schema: new(`{"type":"object","required":["name"]}`)}},
		Routes: []*edgev1.Route{{ResourceId: "r", Path: "/pets/{id}", HttpMethod: "ANY", Method: &apigatewayv1.Method{
			HttpMethod: new("ANY"), RequestValidatorId: new("v"), RequestModels: &awsv1.StringMap{Entries: map[string]string{"application/json": "Pet"}},
			RequestParameters: &awsv1.BoolMap{Entries: map[string]bool{"method.request.querystring.x": true}},
		}}},
	}
	for _, c := range []struct {
		query, body string
		status      int
		failure     string
	}{
		{"", `{"name":"a"}`, 400, "Missing required request parameters: [x]"},
		{"x=1", `{}`, 400, "Request body does not match model schema for content type application/json: ["},
		{"x=1", `{"name":"a"}`, 0, ""},
	} {
		invocation := invocationOf("")
		invocation.Input.RawQuery, invocation.Input.Body = c.query, []byte(c.body)
		r := invoker(t).Refuse(invocation, stage)
		if r == nil && c.status == 0 {
			continue
		}
		if r == nil || r.Status != c.status || !strings.HasPrefix(r.Failure, c.failure) {
			t.Errorf("%q %s: got %+v", c.query, c.body, r)
		}
	}
}

// recorder is a network that opens nothing.
type recorder struct {
	netx.Network
	dialled []string
}

var errRecorded = errors.New("recorded")

func (r *recorder) Dial(_ context.Context, _, address string, _ ...netx.Option) (net.Conn, error) {
	r.dialled = append(r.dialled, address)
	return nil, errRecorded
}

func TestNetworkRefusesTheNode(t *testing.T) {
	names := map[string]string{"backend.example": "10.1.2.3", "self.example": "10.0.0.9", "loop.example": "127.0.0.1"}
	for address, refused := range map[string]bool{
		"10.1.2.3:80": false, "backend.example:443": false, "[2001:db8::7]:80": false,
		"127.0.0.1:80": true, "[::1]:80": true, "[::ffff:127.0.0.1]:80": true, "0.0.0.0:80": true, "169.254.7.7:80": true, "[fe80::7%eth0]:80": true,
		"10.0.0.9:80": true, "self.example:80": true, "loop.example:80": true,
	} {
		r := &recorder{}
		n := Network{
			Network: r,
			Resolve: func(_ context.Context, name string) ([]netip.Addr, error) {
				return []netip.Addr{netip.MustParseAddr(names[name])}, nil
			},
			Own: func() ([]net.Addr, error) {
				return []net.Addr{&net.IPNet{IP: net.IPv4(10, 0, 0, 9), Mask: net.CIDRMask(8, 32)}}, nil
			},
		}
		_, err := n.Dial(t.Context(), "tcp", address)
		if errors.Is(err, errOwn) != refused || (len(r.dialled) == 0) != refused {
			t.Errorf("%s: %v, dialled %v", address, err, r.dialled)
		}
	}
}
