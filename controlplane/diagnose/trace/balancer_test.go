package trace

import (
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestRequestAtListener(t *testing.T) {
	fixed := func(status string) []*elbv2v1.Action {
		config := &elbv2v1.FixedResponseActionConfig{StatusCode: &status}
		return []*elbv2v1.Action{{Type: new(loadbalancer.FixedResponse), FixedResponseConfig: config}}
	}
	onlyGET := &elbv2v1.RuleCondition{
		Field:                   new("http-request-method"),
		HttpRequestMethodConfig: &elbv2v1.HttpRequestMethodConditionConfig{Values: []string{"GET"}},
	}
	rule := &elbv2v1.Rule{Priority: new("1"), Conditions: []*elbv2v1.RuleCondition{onlyGET}, Actions: fixed("200")}
	listener := &statev1.Listener{
		Listener: &elbv2v1.Listener{Protocol: new(loadbalancer.HTTP), DefaultActions: fixed("404")},
		Rules:    []*statev1.ListenerRule{{Rule: rule}},
	}
	proxies := func(n int) map[string]string {
		return map[string]string{"x-forwarded-for": "192.0.2.1" + strings.Repeat(", 192.0.2.1", n-1)}
	}
	long := strings.Repeat("a", 17<<10)
	for _, row := range []struct {
		name, method, path string
		headers            map[string]string
		status             uint32
		summary, detail    string
	}{
		{"plain", "GET", "/", nil, 200, "Reached. Every hop was checked.", "fixed status 200"},
		{"lower case", "get", "/", nil, 404, "Not reached.", "case-sensitive"},
		{"TRACE", "TRACE", "/", nil, 405, "Not reached. Stopped at: method.", "TRACE"},
		{"long path", "GET", "/" + long, nil, 414, "Not reached. Stopped at: size.", "request line"},
		{"long header", "GET", "/", map[string]string{"x-long": long}, 400, "Not reached. Stopped at: size.", "X-Long"},
		{"30 proxies", "GET", "/", proxies(30), 200, "Reached. Every hop was checked.", "fixed status 200"},
		{"31 proxies", "GET", "/", proxies(31), 463, "Not reached. Stopped at: size.", "31 addresses"},
		{"Expect", "GET", "/", map[string]string{"expect": "x"}, 200, "Reached, as far as it was checked.", "fixed status 200"},
	} {
		traced := &trace{
			req:      &adminv1.ExplainConnectionRequest{Method: row.method, Headers: row.headers},
			target:   target{host: "shop.example.com", url: &url.URL{Path: row.path}},
			response: &adminv1.ExplainConnectionResponse{},
		}
		p := traced.newPath("10.1.0.4")
		arrived := &forwarding{trace: traced, source: netip.MustParseAddr("10.1.0.9")}
		ok(arrived.chooseRule(p, listener))
		Conclude(traced.response)
		summary := traced.response.GetSummary()
		detail := p.GetHops()[len(p.GetHops())-1].GetDetail()
		if p.GetStatus() != row.status || !strings.HasPrefix(summary, row.summary) || !strings.Contains(detail, row.detail) {
			t.Errorf("%s: got %d, %q and %q, want %d, %q and %q",
				row.name, p.GetStatus(), summary, detail, row.status, row.summary, row.detail)
		}
	}
}
