package bench

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/freeport"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// BenchmarkEdgeProxied compares an HTTP_PROXY integration with proxies that only forward:
// net/http's, and HAProxy with one thread, if it is installed. All have the same TLS
// settings, the same backend, and take turns.
func BenchmarkEdgeProxied(b *testing.B) {
	needsProc(b)
	_, backend := startBare(b, bareBehind)
	c := cluster(b, 1, 1)
	t, err := tenant.New(soon(b), c)
	if err != nil {
		b.Fatal(err)
	}
	deploy(b, c, t, "proxied", call{"PUT", "/methods/GET/integration", map[string]any{"type": "HTTP_PROXY", "httpMethod": "GET", "uri": "http://" + backend + "/"}})

	edge := atEdge(b, c, t, "GET /proxied", "User-Agent: bench\r\n\r\n")
	pid, address := startBare(b, "http://"+backend)
	plain := atAddress(b, pid, address)
	sides := map[string]*side{"edge": edge, "net-http": plain}
	if program, err := exec.LookPath("haproxy"); err == nil {
		pid, address := startHAProxy(b, program, backend)
		sides["haproxy"] = atAddress(b, pid, address)
	}
	profile(b, c.Edges[0], "10")
	for b.Loop() {
		for _, s := range sides {
			s.round(b)
		}
	}
	b.ReportMetric(0, "ns/op")
	for name, s := range sides {
		b.ReportMetric(s.rate(), name+"-req/s")
		b.ReportMetric(s.cost(), name+"-µs-cpu/req")
		b.ReportMetric(s.perRequest(b, s.threadSwitches), name+"-thread-switches/req")
		s.reportSystemCalls(b, name)
	}
	for statistic, unit := range map[string]string{"Mallocs": "edge-allocs/req", "TotalAlloc": "edge-B/req"} {
		b.ReportMetric(edge.perRequest(b, func() float64 { return memoryStatistic(b, c.Edges[0], statistic) }), unit)
	}
}

// cost returns the CPU time per request, in microseconds.
func (s *side) cost() float64 {
	return float64(s.used.Microseconds()) / float64(len(s.rates)*s.roundSize())
}

// call is a request that modifies the root resource of the tenant's API.
type call struct {
	verb, path string
	in         any
}

// deploy changes the tenant's API and deploys it as another stage.
func deploy(b *testing.B, c *clusters.Cluster, t *tenant.Tenant, stage string, changes ...call) {
	b.Helper()
	do := func(verb, path string, in, out any) {
		b.Helper()
		if _, err := tenant.AWS(soon(b), http.DefaultClient, c.Nodes[0].API, verb, "/restapis/"+t.API+path, in, out); err != nil {
			b.Fatalf("request %s %s: got %v, want success", verb, path, err)
		}
	}
	var resources struct {
		Items []struct{ ID string } `json:"item"`
	}
	do("GET", "/resources", nil, &resources)
	for _, change := range changes {
		do(change.verb, "/resources/"+resources.Items[0].ID+change.path, change.in, nil)
	}
	do("POST", "/deployments", map[string]any{"stageName": stage}, nil)
	if r, err := c.Command(soon(b), "wait", "--latest", "--timeout", "30s"); err != nil || r.Exit != 0 {
		b.Fatalf("the command gave %+v and the error %v, want exit code 0", r, err)
	}
}

// atEdge returns clients that send a request to an edge. line is the request's first line, and rest is the part after
// the host.
func atEdge(b *testing.B, c *clusters.Cluster, t *tenant.Tenant, line, rest string) *side {
	b.Helper()
	s := &side{pid: c.Edges[0].PID()}
	s.connect(b, t.Name, func() (net.Conn, error) { return t.Dial(b.Context(), c.Edges[0]) })
	for _, client := range s.conns {
		client.request = []byte(line + " HTTP/1.1\r\nHost: " + t.Name + "\r\n" + rest)
	}
	return s
}

// atAddress returns clients of another server.
func atAddress(b *testing.B, pid int, address string) *side {
	b.Helper()
	s := &side{pid: pid}
	s.connect(b, "bare.test", func() (net.Conn, error) {
		return (&net.Dialer{}).DialContext(b.Context(), "tcp", address)
	})
	return s
}

func startHAProxy(b *testing.B, program, backend string) (pid int, address string) {
	b.Helper()
	return startProxy(b, fmt.Sprintf(haproxyConfig, backend), program, "-db", "-f")
}

const haproxyConfig = `global
  nbthread 1
defaults
  mode http
  option forwardfor
  http-reuse always
  timeout connect 5s
  timeout client 60s
  timeout server 60s
listen bench
  bind ADDRESS ssl crt DIR/pem ssl-min-ver TLSv1.2 ssl-max-ver TLSv1.2 alpn http/1.1
  server backend %s
`

// startProxy runs a command whose last argument is a file with config. ADDRESS and DIR in config are replaced.
func startProxy(b *testing.B, config, program string, args ...string) (pid int, address string) {
	b.Helper()
	port, err := freeport.Find()
	if err != nil {
		b.Fatal(err)
	}
	address = fmt.Sprintf("127.0.0.1:%d", port)
	dir := b.TempDir()
	certificate, err := selfSigned()
	if err != nil {
		b.Fatal(err)
	}
	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	if err != nil {
		b.Fatal(err)
	}
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	config = strings.NewReplacer("ADDRESS", address, "DIR", dir).Replace(config)
	for name, content := range map[string][]byte{"pem": both, "cfg": []byte(config)} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			b.Fatal(err)
		}
	}
	cmd := exec.Command(program, append(args, filepath.Join(dir, "cfg"))...)
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	for ctx := soon(b); ; {
		conn, err := net.Dial("tcp", address)
		if err == nil {
			_ = conn.Close()
			return cmd.Process.Pid, address
		}
		if ctx.Err() != nil {
			b.Fatal(err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}
