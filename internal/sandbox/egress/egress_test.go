package egress

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/pki/memoryca"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newGuard returns a Guard, and the user's proxy, which leads every host to one local server.
func newGuard(t *testing.T) (*Guard, *url.URL) {
	t.Helper()
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead && r.URL.Path != "/deployed" {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, "cluster")
	}))
	t.Cleanup(cluster.Close)
	ca := must(memoryca.New("internet"))
	origin := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "internet") }))
	origin.TLS = &tls.Config{GetCertificate: func(h *tls.ClientHelloInfo) (*tls.Certificate, error) { return ca.Issue(h.ServerName) }}
	origin.StartTLS()
	t.Cleanup(origin.Close)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Proxy-Authorization") != "Basic YTpi":
			w.WriteHeader(http.StatusProxyAuthRequired)
		case r.Method != http.MethodConnect:
			fmt.Fprint(w, "internet")
		default:
			client, _, _ := http.NewResponseController(w).Hijack()
			fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
			join(t.Context(), client, must(net.Dial("tcp", origin.Listener.Addr().String())))
		}
	}))
	t.Cleanup(proxy.Close)
	via := must(url.Parse(proxy.URL))
	via.User = url.UserPassword("a", "b")
	bundle := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(bundle, ca.PEM(), 0o600); err != nil {
		t.Fatal(err)
	}
	g := must(Listen(Config{
		Endpoint:     cluster.URL,
		Environment:  []string{"ALL_PROXY=" + via.String(), "SSL_CERT_FILE=" + bundle},
		AllowedHosts: []string{"Mirror.execute-api.us-east-1.amazonaws.com"},
		Log:          io.Discard,
	}))
	t.Cleanup(func() { g.Close() })
	return g, via
}

// dialIntercepted connects as an intercepted program does.
func dialIntercepted(t *testing.T, g *Guard, to netip.AddrPort) (net.Conn, error) {
	route, redirected, err := g.route(t.Context(), to)
	if !redirected {
		return nil, fmt.Errorf("%s was not redirected: %v", to, err)
	}
	return net.Dial("tcp", route.To.String())
}

// destination sends a request, which is a method, a URL and optionally an Authorization header.
func destination(g *Guard, transport *http.Transport, request string) string {
	defer transport.CloseIdleConnections()
	transport.TLSClientConfig = &tls.Config{RootCAs: g.internet.TLSClientConfig.RootCAs}
	words := append(strings.Fields(request), "")
	r := must(http.NewRequest(words[0], words[1], nil))
	r.Header.Set("Authorization", words[2])
	response, err := transport.RoundTrip(r)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusForbidden {
		return "refused"
	}
	return cmp.Or(string(must(io.ReadAll(response.Body))), response.Status)
}

func TestProxy(t *testing.T) {
	g, _ := newGuard(t)
	transport := &http.Transport{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: g.address})}
	for want, requests := range map[string][]string{
		"cluster": {
			"POST https://apigateway.us-west-2.amazonaws.com/restapis",
			"GET http://sts.amazonaws.com/",
			"GET https://IAM.us-gov.amazonaws.com.:8443/",
			"GET https://ec2.cn-north-1.amazonaws.com.cn/",
			"GET https://lambda-fips.us-east-1.api.aws/",
			"GET https://sts.eusc-de-east-1.api.amazonwebservices.eu/",
			"GET https://portal.sso.us-east-1.amazonaws.com/federation/credentials",
			"GET https://123456789012.s3-control.us-east-1.amazonaws.com/",
			"GET http://123456789012." + g.endpoint.Host,
			"PUT https://tools.s3.amazonaws.com/a",
			"GET https://tools.s3.amazonaws.com/a AWS4-HMAC-SHA256",
			"GET https://tools.s3.amazonaws.com/a?X-Amz-Credential=test",
			"GET https://deployed.s3.amazonaws.com/a",
			"GET https://s3.amazonaws.com/deployed/a",
		},
		"internet": {
			"POST https://registry.example/",
			"GET http://registry.example/",
			"GET https://d1.cloudfront.net/a",
			"GET https://checkip.amazonaws.com/",
			"GET https://s3-eu-west-1.amazonaws.com/tools/a",
			"GET https://tools.s3.dualstack.us-east-1.amazonaws.com/a?X-Amz-Credential=ASIAREGISTRY",
			"GET https://a-1.d.codeartifact.us-east-1.amazonaws.com/npm/a Bearer",
			"POST https://mirror.execute-api.us-east-1.amazonaws.com/",
		},
		"refused": {
			"PUT https://1.dkr.ecr.us-east-1.amazonaws.com/v2/a",
			"GET https://real.execute-api.us-east-1.amazonaws.com/prod",
		},
	} {
		for _, request := range requests {
			if got := destination(g, transport, request); got != want {
				t.Errorf("%s: got %s, want %s", request, got, want)
			}
		}
	}
	if err := g.Problem(); err != nil {
		t.Error(err)
	}
}

func TestInterceptedConnections(t *testing.T) {
	g, via := newGuard(t)
	leadingTo := func(to netip.AddrPort) *http.Transport {
		return &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return dialIntercepted(t, g, to) }}
	}
	direct := leadingTo(netip.AddrPortFrom(vpcclient.ServicesAddress, portHTTPS))
	if got := destination(g, direct, "POST https://sts.amazonaws.com/"); got != "cluster" {
		t.Errorf("without a proxy: got %s", got)
	}
	g.internet.usersProxy = func(*url.URL) (*url.URL, error) { return nil, errors.New("the wrong proxy") }
	ownProxy := leadingTo(netip.MustParseAddrPort(via.Host))
	ownProxy.Proxy = http.ProxyURL(via)
	for request, want := range map[string]string{
		"POST https://sts.amazonaws.com/":      "cluster",
		"GET https://tools.s3.amazonaws.com/a": "internet",
		"POST http://sts.amazonaws.com/":       "cluster",
		"GET https://registry.example/":        "internet",
	} {
		if got := destination(g, ownProxy, request); got != want {
			t.Errorf("%s through the program's own proxy: got %s, want %s", request, got, want)
		}
	}
}

func TestServerSpeaksFirst(t *testing.T) {
	g, _ := newGuard(t)
	listener := must(listenOnLoopback())
	defer listener.Close()
	client := must(dialIntercepted(t, g, netip.MustParseAddrPort(listener.Addr().String())))
	defer client.Close()
	server := must(listener.Accept())
	fmt.Fprint(server, "greeting")
	server.Close()
	if got, err := io.ReadAll(client); string(got) != "greeting" {
		t.Errorf("got %q (%v)", got, err)
	}
}

func TestRejectedCertificateIsAProblem(t *testing.T) {
	g, _ := newGuard(t)
	listener := must(listenOnLoopback())
	defer listener.Close()
	const host = "sts.amazonaws.com"
	client := tls.Client(must(net.Dial("tcp", listener.Addr().String())), &tls.Config{ServerName: host, RootCAs: x509.NewCertPool()})
	defer client.Close()
	go func() { _ = client.Handshake() }()
	g.terminate(t.Context(), newStream(must(listener.Accept())), host)
	if err := g.Problem(); err == nil || !strings.Contains(err.Error(), host) {
		t.Errorf("got %v", err)
	}
}
