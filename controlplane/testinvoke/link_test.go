package testinvoke

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/mapping"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// A test invocation goes through a VPC link just as an edge's calls do.
func TestMethodWithLink(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, "hello from "+r.Host) }))
	defer server.Close()
	all := invoker(t)
	i := mapping.Compile(&apigatewayv1.Integration{
		Type: new("HTTP_PROXY"), Uri: new("http://orders.invalid/"), HttpMethod: new("GET"), ConnectionType: new("VPC_LINK"), ConnectionId: new("l1"),
	}, mapping.API{})
	invocation := invocationOf("")
	const arn = "arn:aws:elasticloadbalancing:us-west-2:123456789012:loadbalancer/net/orders/50dc6c495c0c9188"
	invocation.Link = &edgev1.VpcLink{TargetArns: []string{arn}}
	if r := all.Method(t.Context(), invocation, i); r.Status != 500 || !strings.Contains(r.Failure, "postern api balancer set orders") {
		t.Errorf("no address: %d, failure %q", r.Status, r.Failure)
	}
	invocation.Settings.LoadBalancers = map[string]string{"orders": server.Listener.Addr().String()}
	if r := all.Method(t.Context(), invocation, i); r.Status != 200 || string(r.Body) != "hello from orders.invalid" || r.Call.URI != "http://orders.invalid/" {
		t.Errorf("got %d %s, failure %q, call %+v", r.Status, r.Body, r.Failure, r.Call)
	}
	invocation.Link = nil
	if r := all.Method(t.Context(), invocation, i); r.Status != 500 || !strings.Contains(r.Failure, `no VPC link "l1"`) {
		t.Errorf("no link: %d, failure %q", r.Status, r.Failure)
	}
}
