package healthcheck

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/netx"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
)

func TestProbe(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.UserAgent(), "Amazon-Route53-Health-Check-Service") || r.Host != "shop.example:8000" {
			t.Errorf("the probe has the agent %q and the host %q, want Route 53's and shop.example:8000", r.UserAgent(), r.Host)
		}
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/denied", http.StatusFound)
		case "/denied":
			w.WriteHeader(http.StatusForbidden)
		case "/hang":
			<-r.Context().Done()
		default:
			fmt.Fprint(w, "early", strings.Repeat(" ", searchedBytes), "late")
		}
	})
	plain := httptest.NewServer(handler)
	defer plain.Close()
	secure := httptest.NewTLSServer(handler)
	defer secure.Close()
	for _, c := range []struct {
		server             *httptest.Server
		kind, path, search string
		want               bool
	}{
		{plain, "TCP", "", "", true},
		{plain, "HTTP", "moved", "", true},
		{plain, "HTTP", "/denied", "", false},
		{plain, "HTTP", "/hang", "", false},
		{plain, "HTTPS", "", "", false},
		{plain, "HTTP_STR_MATCH", "", "late", false},
		{secure, "HTTPS_STR_MATCH", "", "early", true},
	} {
		config := &route53v1.HealthCheckConfig{
			Type:                     &c.kind,
			FullyQualifiedDomainName: new("shop.example"),
			Port:                     new(int32(8000)),
			ResourcePath:             &c.path,
			SearchString:             &c.search,
		}
		at := netip.MustParseAddrPort(c.server.Listener.Addr().String())
		p := &Probe{
			check: &dnsv1.HealthCheck{Check: &route53v1.HealthCheck{HealthCheckConfig: config}},
			path:  &edgev1.Path{To: &edgev1.Socket{Address: at.Addr().String(), Port: uint32(at.Port())}},
		}
		if got := p.Run(t.Context(), netx.Host()); got.healthy != c.want {
			t.Errorf("the probe {%v} has the result %+v, want healthy = %v", config, got, c.want)
		}
	}
}
