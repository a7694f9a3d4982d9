package agreement

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/outage"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/issuertest"
)

const (
	region = "us-west-2"
	// timeout limits everything that is expected to finish. It is long enough for a loaded machine.
	timeout = time.Minute
)

var edges = []string{"edge1", "edge2"}

// cluster is a node, two edges and a DNS server, each in its own process.
type cluster struct {
	setup.Addresses
	ctx   context.Context
	dir   string
	conn  *grpc.ClientConn
	admin adminv1.AdminClient
	roots *x509.CertPool
	// backend is the program behind HTTP integrations and servers in VPCs. It responds to every request with 200.
	backend *httptest.Server
	issuer  *issuertest.Issuer
	// servers counts the goroutines that make the backend a server in a VPC.
	servers sync.WaitGroup
	// explaining limits the explanations in progress, so that they do not time out while they wait for each other.
	explaining chan struct{}
}

// takeTurn waits until another explanation may begin. The caller must call done afterwards.
func (c *cluster) takeTurn() (done func()) {
	c.explaining <- struct{}{}
	return func() { <-c.explaining }
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{ctx: t.Context(), dir: t.TempDir(), roots: x509.NewCertPool(), explaining: make(chan struct{}, 12)}
	c.issuer = issuertest.Start(t)
	cmd := exec.Command(*binaryFlag, "cluster", "up", "--foreground", "--dir", c.dir,
		"--nodes", "1", "--edges", "2", "--ports", "auto", "--dns-profile", "instant", "--strict",
		"--issuer", issuerURL+"="+c.issuer.URL)
	cmd.Stderr = t.Output()
	stopWithParent(cmd)
	t.Cleanup(func() { c.reportCrashes(t) })
	clusters.Serve(t, cmd, &c.Addresses)
	c.roots.AppendCertsFromPEM(must(os.ReadFile(c.CA)))
	c.conn = must(channel.ToCluster("passthrough:///"+c.API, insecure.NewCredentials()))
	c.admin = adminv1.NewAdminClient(c.conn)
	c.backend = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") }))
	t.Cleanup(func() {
		c.servers.Wait()
		c.backend.Close()
		c.conn.Close()
	})
	return c
}

var crash = regexp.MustCompile(`(?ms)^(panic|fatal error): .*|level=ERROR[^\n]*`)

// reportCrashes fails the test if a process of the cluster has crashed. If the test has failed, it also shows the first
// error that each process has logged.
func (c *cluster) reportCrashes(t *testing.T) {
	for _, file := range must(filepath.Glob(filepath.Join(c.dir, "logs", "*"))) {
		for i, match := range crash.FindAllSubmatch(must(os.ReadFile(file)), -1) {
			if len(match[1]) > 0 {
				t.Errorf("%s has crashed: %.4000s", filepath.Base(file), match[0])
			} else if t.Failed() && i == 0 {
				t.Logf("%s: %s", filepath.Base(file), match[0])
			}
		}
	}
}

// operate runs a subcommand of `postern cluster`.
func (c *cluster) operate(args ...string) { c.run(append([]string{"cluster"}, args...)...) }

// run runs a command that finds the cluster by its directory.
func (c *cluster) run(args ...string) {
	result := must(clusters.Run(c.ctx, *binaryFlag, slices.Concat(args, []string{"--dir", c.dir})...))
	if result.Exit != 0 {
		panic(fmt.Sprintf("postern %v: %s", args, result.Stderr))
	}
}

// wait returns when the newest version has reached all places except the unreachable edges, as `postern wait` does.
func (c *cluster) wait(unreachable []string) {
	reachable := func(p *adminv1.Place) bool { return !slices.Contains(unreachable, p.GetId()) }
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	began := time.Now()
	request := &adminv1.WaitRequest{TimeoutMs: timeout.Milliseconds()}
	if len(unreachable) > 0 {
		// While an edge blocks the barrier, only the last response of a call reports that pending effects have ended.
		request.TimeoutMs = time.Second.Milliseconds()
	}
	stream := must(c.admin.Wait(ctx, request))
	for {
		progress := must(stream.Recv())
		othersHaveIt := len(progress.GetPending()) == 0 && !slices.ContainsFunc(progress.GetBlocking(), reachable)
		switch {
		case progress.GetReached(), len(progress.GetBlocking()) > 0 && othersHaveIt:
			return
		case progress.GetDone() && len(unreachable) > 0 && time.Since(began) < timeout:
			request.Index = progress.GetIndex()
			stream = must(c.admin.Wait(ctx, request))
		case progress.GetDone():
			panic(fmt.Sprintf("the barrier was not reached: %v", progress))
		}
	}
}

// callREST calls an operation of a REST service as the root user of an account, and returns the response's body. An
// input other than bytes is sent as JSON.
func (c *cluster) callREST(account, service, method, path string, input any) []byte {
	body, isRaw := input.([]byte)
	if input != nil && !isRaw {
		body = must(json.Marshal(input))
	}
	req := must(http.NewRequestWithContext(c.ctx, method, "http://"+c.API+path, bytes.NewReader(body)))
	req.Header.Set("Authorization", fmt.Sprintf(
		"AWS4-HMAC-SHA256 Credential=%s/20260101/%s/%s/aws4_request, SignedHeaders=host, Signature=0", account, region, service))
	req.Header.Set("User-Agent", "app/"+outage.ExemptApp)
	return readSuccess(req)
}

func readSuccess(req *http.Request) []byte {
	// The node may close an idle connection just when the client reuses it, and a POST is not retried.
	req.Close = true
	response := must(http.DefaultClient.Do(req))
	defer response.Body.Close()
	body := must(io.ReadAll(response.Body))
	if response.StatusCode >= http.StatusMultipleChoices {
		panic(fmt.Sprintf("%s %s: got %s %s, want success", req.Method, req.URL, response.Status, body))
	}
	return body
}
