package integration

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/route"
	"github.com/posternhq/postern/dataplane/simpath"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/freeport"
	"github.com/posternhq/postern/internal/netx"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// linked calls a backend through a VPC link and returns the backend's response.
func linked(t *testing.T, p *Pool, uri string, at []loadbalancer.Address, servers Servers) (string, Fault, error) {
	t.Helper()
	in := integrationOf("HTTP_PROXY", uri)
	in.ConnectionType, in.ConnectionId = new("VPC_LINK"), new("${stageVariables.link}")
	r := httptest.NewRequest("GET", "https://api.example/prod/", nil)
	c := &Call{
		Request: r, Integration: mapping.Compile(in, mapping.API{Variables: map[string]string{"link": "abc"}}), Input: InputOf(r),
		Balancer: loadbalancer.Destination{Addresses: at}, Servers: servers,
		Trace: &Trace{Data: true},
	}
	c.Input.Path, c.Input.Context = &route.Params{}, contextOf{}
	if c.Integration.Link != "abc" {
		t.Fatalf("link %q, broken by %v", c.Integration.Link, c.Integration.Broken())
	}
	w := httptest.NewRecorder()
	fault, err := p.Serve(w, c)
	if fault == None && c.Trace.URI != uri {
		t.Errorf("the log shows the URI %s", c.Trace.URI)
	}
	return w.Body.String(), fault, err
}

func addressOf(server *httptest.Server) loadbalancer.Address {
	return parseAddress(server.Listener.Addr().String())
}

func parseAddress(address string) loadbalancer.Address {
	at := netip.MustParseAddrPort(address)
	return loadbalancer.Address{Host: at.Addr().String(), Port: at.Port()}
}

func named(name string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, name+" for "+r.Host) })
}

// The URI names the host of the request, and the link decides where it goes.
func TestLinkLeadsToTheBalancer(t *testing.T) {
	one, two := httptest.NewServer(named("one")), httptest.NewServer(named("two"))
	defer one.Close()
	defer two.Close()
	closed := parseAddress(freeport.Closed)
	p := New(Config{Network: netx.Host()})
	defer p.Close()
	for _, tt := range []struct {
		name, uri string
		at        []loadbalancer.Address
		want      string
		fault     Fault
	}{
		{"first", "http://orders.invalid/x", []loadbalancer.Address{addressOf(one)}, "one for orders.invalid", None},
		{"moved", "http://orders.invalid/x", []loadbalancer.Address{addressOf(two)}, "two for orders.invalid", None},
		{"back, on the connection that is kept", "http://orders.invalid/x", []loadbalancer.Address{addressOf(one)}, "one for orders.invalid", None},
		{"port of the URI", "http://orders.invalid:" + portOfServer(two) + "/x", []loadbalancer.Address{{Host: "127.0.0.1"}}, "two for orders.invalid:" + portOfServer(two), None},
		{"one address is down", "http://pay.invalid/x", []loadbalancer.Address{closed, addressOf(two), closed}, "two for pay.invalid", None},
		{"all are down", "http://orders.invalid/x", []loadbalancer.Address{closed, closed}, "", Misconfigured},
		{"none", "http://orders.invalid/x", nil, "", Misconfigured},
	} {
		got, fault, err := linked(t, p, tt.uri, tt.at, nil)
		if got != tt.want || fault != tt.fault {
			t.Errorf("%s: got %q, fault %d, %v", tt.name, got, fault, err)
		}
	}
}

func portOfServer(s *httptest.Server) string {
	_, port, _ := net.SplitHostPort(s.Listener.Addr().String())
	return port
}

// The certificate must match the URI's host. A connection that was verified for one host is not used for
// another host at the same address.
func TestLinkVerifiesTheHostOfTheURI(t *testing.T) {
	server := httptest.NewTLSServer(named("secure")) // for example.com
	defer server.Close()
	p := New(Config{Network: netx.Host(), RootCAs: server.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs})
	defer p.Close()
	at := []loadbalancer.Address{addressOf(server)}
	if got, fault, err := linked(t, p, "https://example.com/x", at, nil); got != "secure for example.com" || fault != None {
		t.Errorf("got %q, fault %d, %v", got, fault, err)
	}
	if got, fault, err := linked(t, p, "https://other.invalid/x", at, nil); fault != Misconfigured || err == nil || !strings.Contains(err.Error(), "other.invalid") {
		t.Errorf("certificate of another host: got %q, fault %d, %v", got, fault, err)
	}
}

// oneServer is a server that listens on port 8080.
type oneServer struct{ is Server }

func (s oneServer) FindServer(host string, port uint16) (Server, bool, error) {
	switch {
	case host != s.is.Name:
		return Server{}, false, nil
	case port != 8080:
		return Server{}, true, ErrNotListening
	}
	return s.is, true, nil
}

// A program with an address in a VPC can stand in for the load balancer.
func TestLinkToServerInVPC(t *testing.T) {
	server := httptest.NewServer(named("program"))
	defer server.Close()
	p := New(Config{Network: netx.Host()})
	defer p.Close()
	servers := oneServer{Server{Name: "orders.internal", At: netip.MustParseAddrPort(server.Listener.Addr().String())}}
	got, fault, err := linked(t, p, "http://balancer.invalid/x", []loadbalancer.Address{{Host: "orders.internal", Port: 8080}}, servers)
	if got != "program for balancer.invalid" || fault != None {
		t.Errorf("got %q, fault %d, %v", got, fault, err)
	}
	if _, fault, _ = linked(t, p, "http://balancer.invalid/x", []loadbalancer.Address{{Host: "orders.internal", Port: 80}}, servers); fault != Misconfigured {
		t.Errorf("a port on which it does not listen: fault %d", fault)
	}
}

func TestBrokenLinks(t *testing.T) {
	for connection, want := range map[string]string{
		"":                     "connectionId is not set",
		"${stageVariables.no}": `connectionId requires stage variable "no"`,
	} {
		in := &apigatewayv1.Integration{Type: new("HTTP"), Uri: new("http://x/"), ConnectionType: new("VPC_LINK"), ConnectionId: &connection}
		if err := mapping.Compile(in, mapping.API{}).Broken(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", connection, err, want)
		}
	}
}

// An unreachable target is a configuration error, unlike a target that closes the connection without a response.
func TestLinkWithoutTarget(t *testing.T) {
	secured := httptest.NewTLSServer(nil)
	defer secured.Close()
	roots := x509.NewCertPool()
	roots.AddCert(secured.Certificate())
	refuse := func(conn net.Conn) { simpath.Refuse(conn, errors.New("sg-1 blocks it")) }
	for name, c := range map[string]struct {
		scheme string
		serve  func(net.Conn)
		want   Fault
	}{
		"HTTP":              {"http", refuse, Misconfigured},
		"TLS to the target": {"https", refuse, Misconfigured},
		"TLS to the listener": {"https", func(conn net.Conn) {
			if server := tls.Server(conn, secured.TLS); server.Handshake() == nil {
				refuse(server)
			}
		}, Misconfigured},
		"the target closes": {"http", func(net.Conn) {}, Network},
	} {
		t.Run(name, func(t *testing.T) {
			listener, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer listener.Close()
			go func() {
				if conn, err := listener.Accept(); err == nil {
					defer conn.Close()
					c.serve(conn)
				}
			}()
			p := New(Config{Network: netx.Host(), RootCAs: roots})
			defer p.Close()
			at := []loadbalancer.Address{parseAddress(listener.Addr().String())}
			_, fault, err := linked(t, p, c.scheme+"://example.com/", at, nil)
			if fault != c.want || fault == Misconfigured && !strings.Contains(err.Error(), "sg-1 blocks it") {
				t.Errorf("got the fault %v (%v), want %v", fault, err, c.want)
			}
		})
	}
}

// A load balancer learns only from a reset that a call was abandoned.
func TestLinkResetsOnlyUnfinishedCalls(t *testing.T) {
	for response, want := range map[string]error{
		"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok":                      nil,
		"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok": nil,
		"HTTP/1.1 200 OK\r\nContent-Length: 99999999\r\n\r\n":                 syscall.ECONNRESET,
		"no response\r\n\r\n": syscall.ECONNRESET,
	} {
		ended := make(chan error, 1)
		balancer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			_, _ = io.WriteString(conn, response)
			_, err := io.ReadAll(conn)
			ended <- err
		}))
		p := New(Config{Network: netx.Host()})
		_, _, _ = linked(t, p, "http://orders.invalid/x", []loadbalancer.Address{addressOf(balancer)}, nil)
		p.Close()
		if err := <-ended; !errors.Is(err, want) {
			t.Errorf("after %q, the connection ended with %v, want %v", response, err, want)
		}
		balancer.Close()
	}
}
