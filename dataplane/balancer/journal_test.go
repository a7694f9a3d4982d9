package balancer

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	"github.com/posternhq/postern/test/poll"
)

// wantJournal checks what the journal records while send runs. send must close its connections.
func (l *lab) wantJournal(what string, send func(), want ...string) {
	l.Helper()
	start := l.cfg.Journal.Read(nil).GetPosition()
	send()
	poll.Until(l, "all connections are closed", func() bool { return l.connections.Load() == 0 })
	var got []string
	for _, r := range l.cfg.Journal.Read(start).GetRequests() {
		got = append(got, fmt.Sprintf("%d %s reached=%t ok=%t", r.GetCount(), r.GetUrl(), r.GetReachedBackend(), r.GetSucceeded()))
	}
	if !slices.Equal(got, want) {
		l.Errorf("the journal after %s: got %q, want %q", what, got, want)
	}
}

func TestJournalOmitsHealthChecksAndAPIs(t *testing.T) {
	for protocol, url := range map[string]string{loadbalancer.HTTP: "http://shop.example/a", loadbalancer.TCP: ""} {
		l := newLab(t, protocol, backend(t, "10.0.0.1", 200))
		l.wantJournal("requests over "+protocol, func() {
			conn := l.connect()
			defer conn.Close()
			for _, header := range []string{
				"User-Agent: curl",
				"User-Agent: ELB-HealthChecker/2.0",
				"User-Agent: Amazon-Route53-Health-Check-Service (ref 1)",
				"X-Amzn-Apigateway-Api-Id: abc",
				"User-Agent: postern-chaos/1",
			} {
				conn.wantStatus(header, "GET /a?secret HTTP/1.1\r\nHost: shop.example\r\n"+header+"\r\n\r\n", 200)
			}
		}, "2 "+url+" reached=true ok=true")
	}
}

func TestJournalOfRefusingTarget(t *testing.T) {
	l := newLab(t, loadbalancer.HTTP, targetAt("10.0.0.1", &edgev1.Path{Failure: "closed", Refused: true}))
	l.wantJournal("a 502", func() { l.want("502 ") }, "1 http://shop.example:80/a%2Fb reached=false ok=false")
}

func TestJournalOmitsTLSHandshakes(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	to := &edgev1.Socket{Address: at.Addr().String(), Port: uint32(at.Port())}
	l := newLab(t, loadbalancer.TCP, targetAt("10.0.0.1", &edgev1.Path{To: to}))
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		l.wantJournal("one request over "+tls.VersionName(version), func() {
			config := &tls.Config{MaxVersion: version, InsecureSkipVerify: true}
			client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
			response, err := client.Get(strings.Replace(l.url, "http", "https", 1))
			if err != nil {
				t.Fatalf("the request failed: %v", err)
			}
			response.Body.Close()
		}, "1  reached=true ok=true")
	}
}
