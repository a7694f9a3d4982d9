package edge

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/internal/requestfeed"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// guarded gives GET and POST /pets and GET /pets/{id} an authorizer.
func guarded(w *world, at string, a *apigatewayv1.Authorizer) *world {
	w = functional(w, at)
	a.Id = proto.String("auth01")
	a.AuthorizerUri = proto.String("arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/" + pets + "/invocations")
	for _, s := range w.stages {
		s.Authorizers = []*apigatewayv1.Authorizer{a}
		for _, r := range s.Routes[1:4] {
			r.Method.AuthorizationType, r.Method.AuthorizerId = proto.String("CUSTOM"), a.Id
		}
	}
	return w
}

func TestTokenAuthorizer(t *testing.T) {
	b := &backend{status: 200}
	var calls atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		b.ServeHTTP(w, r)
	}))
	defer server.Close()
	allow := func(method string) string {
		return fmt.Sprintf(`{"principalId":"anna","context":{"level":3},"policyDocument":{"Version":"2012-10-17","Statement":[
			{"Effect":"Allow","Action":"execute-api:Invoke","Resource":"%[1]s/prod/%[2]s/pets"},
			{"Effect":"Deny","Action":"execute-api:Invoke","Resource":"%[1]s/prod/GET/pets/secret"}]}}`, arn(publicAPI), method)
	}
	now := time.Now()
	w := guarded(newWorld(), server.URL, &apigatewayv1.Authorizer{
		Type: proto.String("TOKEN"), IdentitySource: proto.String("method.request.header.Authorization"),
		IdentityValidationExpression: proto.String("Bearer .+"), AuthorizerResultTtlInSeconds: proto.Int32(60),
	})
	r := start(t, w, func(c *Config) { c.Now = func() time.Time { return now } })
	for _, c := range []struct {
		name         string
		method, path string
		token        string
		answer       string
		failed       bool
		// calls is the number of function calls for this request.
		calls  int32
		status int
		body   string
	}{
		{"no token", "GET", "/pets", "", "", false, 0, 401, `{"message":"Unauthorized"}`},
		{"token of another form", "GET", "/pets", "Basic a", "", false, 0, 401, `{"message":"Unauthorized"}`},
		{"allowed", "GET", "/pets", "Bearer 1", allow("GET"), false, 1, 200, `{"mock":200}`},
		{"kept answer", "GET", "/pets", "Bearer 1", "", false, 0, 200, `{"mock":200}`},
		{"kept answer for another method", "POST", "/pets", "Bearer 1", "", false, 0, 403, `{"Message":"User is not authorized to access this resource"}`},
		{"explicit deny", "GET", "/pets/secret", "Bearer 1", "", false, 0, 403,
			`{"Message":"User is not authorized to access this resource with an explicit deny in an identity-based policy"}`},
		{"another token", "POST", "/pets", "Bearer 2", allow("POST"), false, 1, 201, `{"mock":201}`},
		{"refused", "GET", "/pets", "Bearer 3", `{"errorMessage":"Unauthorized"}`, true, 1, 401, `{"message":"Unauthorized"}`},
		{"refused again", "GET", "/pets", "Bearer 3", `{"errorMessage":"Unauthorized"}`, true, 1, 401, `{"message":"Unauthorized"}`},
		{"broken", "GET", "/pets", "Bearer 4", `{"errorMessage":"oops"}`, true, 1, 500, `{"message":null}`},
		{"no policy", "GET", "/pets", "Bearer 5", `{"principalId":"anna"}`, false, 1, 500, `{"message":null}`},
		{"no principal", "GET", "/pets", "Bearer 6", `{"policyDocument":{"Statement":[]}}`, false, 1, 500, `{"message":null}`},
	} {
		b.answer, b.failed = c.answer, c.failed
		before := calls.Load()
		res := r.must(call{from: "127.0.0.1", to: "127.0.0.1", host: publicHost, method: c.method, path: "/prod" + c.path, header: http.Header{"Authorization": {c.token}}})
		if res.status != c.status || res.body != c.body || calls.Load()-before != c.calls {
			t.Errorf("%s: got %d %s, %d calls", c.name, res.status, res.body, calls.Load()-before)
		}
		if c.name == "allowed" && (b.event["type"] != "TOKEN" || b.event["authorizationToken"] != "Bearer 1" || b.event["methodArn"] != arn(publicAPI)+"/prod/GET/pets") {
			t.Errorf("the function got %v", b.event)
		}
	}
	now = now.Add(time.Minute)
	b.answer, b.failed = allow("POST"), false
	if res := r.must(call{from: "127.0.0.1", to: "127.0.0.1", host: publicHost, method: "GET", path: "/prod/pets", header: http.Header{"Authorization": {"Bearer 1"}}}); res.status != 403 {
		t.Errorf("after the TTL: got %d %s", res.status, res.body)
	}
	for _, s := range w.stages {
		s.AuthorizerFlushes++
	}
	r.install(w)
	b.answer = allow("GET")
	if res := r.must(call{from: "127.0.0.1", to: "127.0.0.1", host: publicHost, method: "GET", path: "/prod/pets", header: http.Header{"Authorization": {"Bearer 1"}}}); res.status != 200 {
		t.Errorf("after a flush: got %d %s", res.status, res.body)
	}
}

// An authorizer whose function cannot run stops a dry run, unless the edge has a cached result for the caller.
func TestProbeOfFailingAuthorizer(t *testing.T) {
	const policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"execute-api:Invoke","Resource":"*"}]}`
	server := httptest.NewServer(&backend{status: 200, answer: `{"principalId":"anna","policyDocument":` + policy + `}`})
	defer server.Close()
	w := guarded(newWorld(), server.URL, &apigatewayv1.Authorizer{
		Type:                         proto.String("TOKEN"),
		IdentitySource:               proto.String("method.request.header.Authorization"),
		AuthorizerResultTtlInSeconds: proto.Int32(60),
	})
	now := time.Now()
	r := start(t, w, func(c *Config) { c.Now = func() time.Time { return now } })
	c := call{from: "127.0.0.1", to: "127.0.0.1", host: publicHost, method: "GET", path: "/prod/pets"}
	c.header = http.Header{"Authorization": {"token"}}
	if got := r.predict(c).GetAuthorizerFunctionArn(); got != pets {
		t.Fatalf("the dry run names the function %q, want %q", got, pets)
	}
	want := func(when string, status uint32) {
		t.Helper()
		m := r.probeOf(c)
		m.FailingAuthorizers = map[string]string{pets: "the function does not exist"}
		got, err := r.Probe(m)
		if err != nil || got.GetStatus() != status {
			t.Errorf("%s: got status %d and error %v, want %d", when, got.GetStatus(), err, status)
		}
	}
	want("without a cached result", 500)
	r.must(c)
	want("with a cached result", 200)
	now = now.Add(time.Minute)
	want("after the TTL", 500)
}

// The resource policy of a private API is sufficient if the authorizer's policy is silent, and the
// authorizer's output reaches the backend.
func TestRequestAuthorizer(t *testing.T) {
	var asked, event map[string]any
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		got := map[string]any{}
		if err := json.NewDecoder(r.Body).Decode(&got); err != nil {
			t.Error(err)
		}
		if got["type"] == nil {
			event = got
			_, _ = io.WriteString(w, `{"body":"done"}`)
			return
		}
		asked = got
		_, _ = io.WriteString(w, `{"principalId":"anna","context":{"level":3,"vip":true},"policyDocument":{"Version":"2012-10-17","Statement":[
			{"Effect":"Allow","Action":"execute-api:Invoke","Resource":"arn:aws:execute-api:*:*:other/*"}]}}`)
	}))
	defer server.Close()
	w := guarded(newWorld(), server.URL, &apigatewayv1.Authorizer{
		Type: proto.String("REQUEST"), IdentitySource: proto.String("method.request.querystring.key, context.httpMethod"),
	})
	m := w.route(0, "ANY", "/fn/{id}").Method
	m.AuthorizationType, m.AuthorizerId = proto.String("CUSTOM"), proto.String("auth01")
	r := start(t, w, nil)
	c := privateCall()
	c.path = "/prod/fn/7"
	if res := r.must(c); res.status != 401 || asked != nil {
		t.Errorf("without the query parameter: got %d, the function %v", res.status, asked)
	}
	c.path += "?key=1"
	if res := r.must(c); res.status != 200 || res.body != "done" {
		t.Fatalf("got %d %s", res.status, res.body)
	}
	if asked["type"] != "REQUEST" || asked["resource"] != "/fn/{id}" || asked["queryStringParameters"].(map[string]any)["key"] != "1" {
		t.Errorf("the authorizer got %v", asked)
	}
	if _, there := asked["body"]; there {
		t.Error("an authorizer gets no body")
	}
	got := event["requestContext"].(map[string]any)["authorizer"].(map[string]any)
	if got["principalId"] != "anna" || got["level"] != "3" || got["vip"] != "true" {
		t.Errorf("the backend got %v", got)
	}
	if _, isNumber := got["integrationLatency"].(float64); !isNumber {
		t.Errorf("integrationLatency is %v", got["integrationLatency"])
	}
	if f := event["headers"].(map[string]any)["X-Forwarded-For"]; f != "10.61.0.50" {
		t.Errorf("X-Forwarded-For is %v", f)
	}
}

// TestCacheCheckOfSilentAuthorizer covers a request that only the resource policy allows, because the authorizer's result
// names another method.
func TestCacheCheckOfSilentAuthorizer(t *testing.T) {
	b := &backend{status: 200, answer: `{"principalId":"u","policyDocument":{"Version":"2012-10-17","Statement":[
		{"Effect":"Allow","Action":"execute-api:Invoke","Resource":"` + arn(privateAPI) + `/prod/POST/pets"}]}}`}
	server := httptest.NewServer(b)
	defer server.Close()
	e := guarded(newWorld(), server.URL, &apigatewayv1.Authorizer{
		Type: new("TOKEN"), IdentitySource: new("method.request.header.Authorization"), AuthorizerResultTtlInSeconds: new(int32(60)),
	}).edge(t)
	journal := &requestfeed.Journal{}
	e.cfg.Journal = journal
	position := journal.Read(nil).GetPosition()
	for i, step := range []struct {
		check          string
		broken, cached bool
		errorStatus    uint32
		failedWithout  string
	}{
		{check: "a"},
		{check: "a"},
		{check: "a", cached: true},
		{check: "b", broken: true, errorStatus: 500, failedWithout: requestclass.DoubtAuthorizerCache},
	} {
		b.failed = step.broken
		journal.CheckCaches(&edgev1.CacheCheck{Id: step.check, Stages: []string{privateAPI + "/prod"}})
		r := httptest.NewRequest(http.MethodGet, "https://"+privateHost+"/prod/pets", nil)
		r.Header.Set("Authorization", "token")
		serveFrom(e, viaA, r)
		page := journal.Read(position)
		position = page.GetPosition()
		got := page.GetRequests()[0]
		if got.GetAuthorizerCached() != step.cached || got.GetErrorStatus() != step.errorStatus || got.GetFailedWithout() != step.failedWithout {
			t.Errorf("request %d was recorded as %v, want %+v", i, got, step)
		}
	}
}
