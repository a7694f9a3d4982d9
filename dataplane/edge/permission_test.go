package edge

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// A function of another account gets no event unless its policy allows the method or the authorizer.
func TestPermissionOfFunction(t *testing.T) {
	var calls atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	defer server.Close()
	for _, c := range []struct {
		authorizer bool
		source     string
		calls      int32
	}{
		{false, "/prod/GET/custom", 1},
		{false, "/prod/POST/custom", 0},
		{true, "/authorizers/auth01", 1},
		{true, "/prod/GET/pets", 0},
	} {
		permission := `{"Statement":{"Effect":"Allow","Principal":"*","Action":"lambda:InvokeFunction","Resource":"*",` +
			`"Condition":{"ArnLike":{"AWS:SourceArn":"` + arn(publicAPI) + c.source + `"}}}}`
		w := functional(newWorld(), server.URL)
		path := "/prod/custom"
		if c.authorizer {
			path = "/prod/pets"
			w = guarded(newWorld(), server.URL, &apigatewayv1.Authorizer{Type: new("TOKEN"), IdentitySource: new("method.request.header.Authorization")})
		}
		for _, s := range w.stages {
			for _, route := range s.Routes {
				route.IntegrationPermission = permission
				route.AuthorizerPermission = permission
			}
		}
		calls.Store(0)
		res := start(t, w, nil).must(call{
			from: "127.0.0.1", to: "127.0.0.1", host: publicHost, method: "GET", path: path,
			header: http.Header{"Authorization": {"Bearer 1"}},
		})
		if calls.Load() != c.calls || c.calls == 0 && res.status != http.StatusInternalServerError {
			t.Errorf("%+v: %d calls, status %d", c, calls.Load(), res.status)
		}
	}
}
