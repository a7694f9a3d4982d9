package edge

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/internal/freeport"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

func gatewayResponse(kind, status, template string, parameters ...string) *apigatewayv1.GatewayResponse {
	m := &apigatewayv1.GatewayResponse{
		ResponseType:       &kind,
		ResponseTemplates:  &awsv1.StringMap{Entries: map[string]string{"application/json": template}},
		ResponseParameters: &awsv1.StringMap{Entries: map[string]string{}},
	}
	if status != "" {
		m.StatusCode = &status
	}
	for i := 0; i < len(parameters); i += 2 {
		m.ResponseParameters.Entries["gatewayresponse.header."+parameters[i]] = parameters[i+1]
	}
	return m
}

// refusing adds a method for each way in which a request can be refused.
func refusing(t *testing.T, w *world) {
	slow := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		// Read the body, or the server does not notice that the client has gone.
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	t.Cleanup(slow.Close)
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := `{"errorMessage":"tired"}`
		if event, _ := io.ReadAll(r.Body); strings.Contains(string(event), "/fn/malformed") {
			answer = `{"statusCode":999}`
		}
		_, _ = io.WriteString(w, answer)
	}))
	t.Cleanup(failing.Close)
	functional(w, failing.URL)
	s := w.stages[0]
	add := func(path string, m *apigatewayv1.Method) *apigatewayv1.Method {
		s.Routes = append(s.Routes, &edgev1.Route{ResourceId: "res300", Path: path, HttpMethod: "POST", Method: m})
		return m
	}
	backendAt := func(uri string) *apigatewayv1.Method {
		return &apigatewayv1.Method{MethodIntegration: &apigatewayv1.Integration{Type: proto.String("HTTP_PROXY"), Uri: &uri}}
	}
	s.Policy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":"*","Action":"execute-api:Invoke","Resource":"*"},
		{"Effect":"Deny","Principal":"*","Action":"execute-api:Invoke","Resource":"` + arn(privateAPI) + `/prod/POST/denied"}]}`
	s.MinimumCompressionSize = proto.Int32(1 << 20)
	s.RequestValidators = []*apigatewayv1.RequestValidator{{Id: proto.String("valid1"), ValidateRequestParameters: proto.Bool(true)}}
	s.Authorizers = []*apigatewayv1.Authorizer{{
		Id: proto.String("auth01"), Type: proto.String("TOKEN"), IdentitySource: proto.String("method.request.header.Authorization"),
		AuthorizerUri: proto.String("arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/" + pets + "/invocations"),
	}}
	s.MethodSettings = map[string]*apigatewayv1.MethodSetting{"throttled/POST": {ThrottlingRateLimit: proto.Float64(0), ThrottlingBurstLimit: proto.Int32(0)}}

	add("/denied", mock(200))
	add("/throttled", mock(200))
	add("/signed", mock(200)).AuthorizationType = proto.String("AWS_IAM")
	add("/key", mock(200)).ApiKeyRequired = proto.Bool(true)
	add("/mistake", mock(200)).MethodIntegration.RequestTemplates = nullable(`{}`)
	add("/reading", mock(200)).MethodIntegration.RequestTemplates = nullable(`{"statusCode": $input.json('$.status')}`)
	add("/echo", backendAt(slow.URL)).MethodIntegration.TimeoutInMillis = proto.Int32(50)
	add("/closed", backendAt("http://"+freeport.Closed))
	add("/json", mock(200)).MethodIntegration.PassthroughBehavior = proto.String("NEVER")
	guarded := add("/guarded", mock(200))
	guarded.AuthorizationType, guarded.AuthorizerId = proto.String("CUSTOM"), proto.String("auth01")
	add("/unguarded", mock(200)).AuthorizationType = proto.String("CUSTOM")
	valid := add("/valid", mock(200))
	valid.RequestValidatorId, valid.RequestParameters = proto.String("valid1"), &awsv1.BoolMap{Entries: map[string]bool{"method.request.querystring.q": true}}
}

// TestGatewayResponses checks every type of gateway response that an edge can send, with and without
// customization.
func TestGatewayResponses(t *testing.T) {
	w := newWorld()
	refusing(t, w)
	bob := w.user(account, "bob", document("Allow", ""))
	over := w.role(account, "over", &edgev1.AccessSession{ExpiresAt: time.Now().Unix() - 1}, document("Allow", ""))
	plain := w.edge(t)
	for _, kind := range responseTypes {
		w.stages[0].GatewayResponses = append(w.stages[0].GatewayResponses,
			gatewayResponse(kind, "499", `$context.error.responseType $context.error.messageString`, "X-Stage", "context.stage"))
	}
	own := w.edge(t)

	tested := map[string]bool{"REQUEST_TOO_LARGE": true}
	for _, c := range []struct {
		kind, path string
		header     http.Header
		by         *signer
		status     int
		message    string
	}{
		{"ACCESS_DENIED", "/denied", nil, nil, 403, `"User: anonymous is not authorized to perform: execute-api:Invoke on resource: `},
		{"API_CONFIGURATION_ERROR", "/mistake", nil, nil, 500, `"Internal server error"`},
		{"AUTHORIZER_CONFIGURATION_ERROR", "/unguarded", nil, nil, 500, `null`},
		{"AUTHORIZER_FAILURE", "/guarded", http.Header{"Authorization": {"x"}}, nil, 500, `null`},
		{"BAD_REQUEST_BODY", "/echo", http.Header{"Content-Encoding": {"gzip"}}, nil, 400, `"Invalid request body"`},
		{"BAD_REQUEST_PARAMETERS", "/valid", nil, nil, 400, `"Missing required request parameters: [q]"`},
		{"DEFAULT_4XX", "/signed", nil, &signer{id: "AKIANOBODY", secret: "x"}, 403, `"The security token included in the request is invalid."`},
		{"DEFAULT_4XX", "/reading", http.Header{"Content-Type": {"application/json"}}, nil, 400, `"Could not process payload"`},
		{"INTEGRATION_FAILURE", "/fn/1", nil, nil, 502, `"Internal server error"`},
		{"DEFAULT_5XX", "/fn/malformed", nil, nil, 502, `"Internal server error"`},
		{"EXPIRED_TOKEN", "/signed", nil, &over, 403, `"The security token included in the request is expired"`},
		{"INTEGRATION_FAILURE", "/closed", nil, nil, 504, `"Network error communicating with endpoint"`},
		{"INTEGRATION_TIMEOUT", "/echo", nil, nil, 504, `"Endpoint request timed out"`},
		{"INVALID_API_KEY", "/key", nil, nil, 403, `"Forbidden"`},
		{"INVALID_SIGNATURE", "/signed", nil, &signer{id: bob.id, secret: "other"}, 403, `"The request signature we calculated does not match`},
		{"MISSING_AUTHENTICATION_TOKEN", "/nowhere/at/all", nil, nil, 403, `"Missing Authentication Token"`},
		{"THROTTLED", "/throttled", nil, nil, 429, `"Too Many Requests"`},
		{"UNAUTHORIZED", "/guarded", nil, nil, 401, `"Unauthorized"`},
		{"UNSUPPORTED_MEDIA_TYPE", "/json", http.Header{"Content-Type": {"text/plain"}}, nil, 415, `"Unsupported Media Type"`},
	} {
		t.Run(c.kind, func(t *testing.T) {
			tested[c.kind] = true
			// Sign only once, because the message about a wrong signature quotes the time of signing.
			var signed *http.Request
			if c.by != nil {
				signed = c.by.request(t, "POST", "https://"+privateHost+"/prod"+c.path, "body")
			}
			request := func() *http.Request {
				if signed != nil {
					r := signed.Clone(t.Context())
					r.Body = io.NopCloser(strings.NewReader("body"))
					return r
				}
				r := httptest.NewRequest("POST", "https://"+privateHost+"/prod"+c.path, strings.NewReader(`{"status":`))
				for name, values := range c.header {
					r.Header[name] = values
				}
				return r
			}
			res := serveFrom(plain, viaA, request())
			// $context.error.messageString is exactly what the default body has after the colon.
			got := strings.NewReplacer(`{"Message":`, "", `{"message":`, "", "}", "").Replace(res.Body.String())
			if res.Code != c.status || !strings.HasPrefix(strings.TrimSpace(got), c.message) {
				t.Errorf("by default: %d %s", res.Code, res.Body)
			}
			res = serveFrom(own, viaA, request())
			if res.Code != 499 || !strings.HasPrefix(res.Body.String(), c.kind+" "+got) || res.Header().Get("X-Stage") != "prod" {
				t.Errorf("customized: %d %s %v", res.Code, res.Body, res.Header())
			}
		})
	}
	// The control plane counts quotas, and there is none here.
	_, q, r := decision(t, w)
	w2 := httptest.NewRecorder()
	q.httpRequest, q.out = r, responseRecorder{ResponseWriter: w2, server: own.listen}
	if v := own.routeAndAuthorize(q, r); v != allowed {
		t.Fatalf("verdict %d", v)
	}
	q.refused = quotaExceeded
	if own.refuse(q, r, quotaExceeded); w2.Code != 499 || w2.Body.String() != `QUOTA_EXCEEDED "Limit Exceeded"` {
		t.Errorf("quota: %d %s", w2.Code, w2.Body)
	}
	tested["QUOTA_EXCEEDED"] = true

	for v := allowed + 1; v < numVerdicts; v++ {
		if kind := refusals[v].kind; kind != "" && !tested[kind] {
			t.Errorf("%s is not tested", kind)
		}
	}
	// AWS ignores an API's customized response for requests that are too large.
	r = httptest.NewRequest("POST", petsURL, strings.NewReader(""))
	r.ContentLength = integration.MaxBody + 1
	if res := serveFrom(own, viaA, r); res.Code != 413 || res.Body.String() != "HTTP content length exceeded 10485760 bytes." {
		t.Errorf("too large: %d %s", res.Code, res.Body)
	}
}

// If an API defines no response of a type, it uses the response of the type's family. The status is the
// type's own, unless the family's response sets one.
func TestGatewayResponseOfTheFamily(t *testing.T) {
	w := newWorld()
	refusing(t, w)
	w.stages[0].GatewayResponses = []*apigatewayv1.GatewayResponse{
		gatewayResponse("DEFAULT_4XX", "", `{"message":$context.error.messageString}`, "Access-Control-Allow-Origin", "'*'", "X-Origin", "method.request.header.Origin"),
		gatewayResponse("DEFAULT_5XX", "503", `{"at":"$context.resourcePath", "costs":"$5 #if"}`),
		gatewayResponse("UNAUTHORIZED", "", `{"who":"$method.request.querystring.name", "fn":"$stageVariables.fn.", "no":"$context.authorizer.none"}`, "WWW-Authenticate", "'Basic'", "X-None", "method.request.header.None"),
		gatewayResponse("INVALID_API_KEY", "204", `never`),
	}
	w.stages[0].GatewayResponses[0].ResponseTemplates.Entries["text/html"] = "<p>$context.error.message</p>"
	e := w.edge(t)
	for _, c := range []struct {
		path, accept string
		status       int
		kind, body   string
		header       map[string]string
	}{
		{"/nowhere", "", 403, "application/json", `{"message":"Missing Authentication Token"}`, map[string]string{"Access-Control-Allow-Origin": "*", "X-Origin": "https://shop.example"}},
		{"/nowhere", "text/html, */*", 403, "text/html", `<p>Missing Authentication Token</p>`, map[string]string{"Access-Control-Allow-Origin": "*"}},
		{"/nowhere", "image/png", 403, "application/json", `{"message":"Missing Authentication Token"}`, nil},
		{"/mistake", "", 503, "application/json", `{"at":"/mistake", "costs":"$5 #if"}`, map[string]string{"Access-Control-Allow-Origin": ""}},
		{"/guarded?name=Ada", "", 401, "application/json", `{"who":"Ada", "fn":"pets.", "no":""}`, map[string]string{"Access-Control-Allow-Origin": "", "WWW-Authenticate": "Basic", "X-None": ""}},
		{"/key", "", 204, "", "", nil},
	} {
		r := httptest.NewRequest("POST", "https://"+privateHost+"/prod"+c.path, nil)
		r.Header.Set("Origin", "https://shop.example")
		if c.accept != "" {
			r.Header.Set("Accept", c.accept)
		}
		res := serveFrom(e, viaA, r)
		if res.Code != c.status || res.Body.String() != c.body || res.Header().Get("Content-Type") != c.kind {
			t.Errorf("%s, Accept %s: response = %d %s %s, want %d %s %s",
				c.path, c.accept, res.Code, res.Header().Get("Content-Type"), res.Body, c.status, c.kind, c.body)
		}
		for name, want := range c.header {
			if got := strings.Join(res.Header()[name], ""); got != want {
				t.Errorf("%s: %s is %q, want %q", c.path, name, got, want)
			}
		}
		if n := res.Header().Get("Content-Length"); c.body != "" && n != fmt.Sprint(len(c.body)) {
			t.Errorf("%s: Content-Length is %s", c.path, n)
		}
	}
}
