package rpc

import (
	"io"
	"net"
	"os"
	"os/exec"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/posternhq/postern/internal/channel"
)

// The connection to a node is shared. No user may close it, or the other users could never reach the node
// again.
func TestPeersConnectionIsNotTheUsersToClose(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(channel.AllowPings())
	healthv1.RegisterHealthServer(server, health.NewServer())
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
	peers := NewPeers(insecure.NewCredentials())
	t.Cleanup(func() { _ = peers.Close() })
	for range 2 {
		conn, err := peers.Conn(ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{}); err != nil {
			t.Fatal(err)
		}
		if closer, ok := conn.(io.Closer); ok {
			_ = closer.Close()
		}
	}
}

// proxyTest is the environment variable that passes the proxy's address to the test below, which runs in
// its own process because net/http reads the proxy variables only once per process.
const proxyTest = "POSTERN_TEST_PROXY"

// Nodes, edges and DNS servers call nodes directly, even if HTTPS_PROXY is set for other programs.
func TestPeersUseNoProxy(t *testing.T) {
	if os.Getenv(proxyTest) != "" {
		peers := NewPeers(insecure.NewCredentials())
		defer peers.Close()
		// The proxy variables do not apply to loopback addresses, so the node gets an unresolvable name.
		conn, err := peers.Conn("node.invalid:4781")
		if err != nil {
			t.Fatal(err)
		}
		if _, err := healthv1.NewHealthClient(conn).Check(t.Context(), &healthv1.HealthCheckRequest{}); err == nil {
			t.Error("a node without an address answered")
		}
		return
	}
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestPeersUseNoProxy$")
	url := "http://" + proxy.Addr().String()
	child.Env = append(os.Environ(), proxyTest+"=1", "HTTPS_PROXY="+url, "HTTP_PROXY="+url, "ALL_PROXY="+url, "NO_PROXY=")
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("the test failed in a child process: %v\n%s", err, out)
	}
	// The call has ended, so a connection to the proxy would be waiting here.
	if err := proxy.(*net.TCPListener).SetDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
	if conn, err := proxy.Accept(); err == nil {
		conn.Close()
		t.Error("the node was called through the proxy")
	}
}
