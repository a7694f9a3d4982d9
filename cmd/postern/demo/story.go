package demo

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/local"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/httpguard"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	iamv1 "github.com/posternhq/postern/proto/postern/iam/v1"
)

const region = "us-west-2"

// story holds the clients, the backend, the resources and the results of the
// demo.
type story struct {
	g *cli.Globals
	// ctx is the command's context, whose cancellation ends the demo.
	ctx  context.Context
	addr local.Addresses
	// caller is the id of the calling account.
	caller  string
	gateway *apigateway.Client
	ec2     ec2v1.EC2Client
	iam     iamv1.IAMClient
	admin   adminv1.AdminClient
	conn    *grpc.ClientConn
	roots   *x509.CertPool
	backend *http.Server
	backURL string
	checks  []check
	// dnsSpeed is how many times as fast as real time the DNS clock runs.
	dnsSpeed float64
	// stopLeader stops the node that leads, which appoints no successor.
	stopLeader func(context.Context) error

	vpc, otherVPC           string
	subnets                 []string
	endpoint, otherEndpoint string
	// endpointDNS lists the regional name first, then the zonal names.
	endpointDNS []string
	otherDNS    string
	api         string
}

// check compares a result with the expected one.
type check struct {
	What string `json:"what"`
	Want string `json:"want"`
	Got  string `json:"got"`
	OK   bool   `json:"ok"`
}

func newStory(ctx context.Context, g *cli.Globals, addr local.Addresses) (*story, error) {
	pem, err := os.ReadFile(addr.CA)
	if err != nil {
		return nil, fmt.Errorf("read CA certificate: %w", err)
	}
	s := &story{g: g, ctx: ctx, addr: addr, roots: x509.NewCertPool()}
	s.roots.AppendCertsFromPEM(pem)
	s.as(ownerAccount, aws.Credentials{AccessKeyID: "test", SecretAccessKey: "test"})
	s.conn, err = channel.ToCluster("passthrough:///"+addr.API, insecure.NewCredentials())
	if err != nil {
		return nil, err
	}
	s.admin = adminv1.NewAdminClient(s.conn)
	s.ec2 = ec2v1.NewEC2Client(s.conn)
	s.iam = iamv1.NewIAMClient(s.conn)
	return s, s.startBackend()
}

// as switches the following calls to an account and one of its access keys.
func (s *story) as(account string, key aws.Credentials) {
	s.caller = account
	s.gateway = apigateway.New(apigateway.Options{
		BaseEndpoint: new("http://" + s.addr.API), Region: region, Credentials: credentials.StaticCredentialsProvider{Value: key},
	})
}

// asCaller returns a context whose gRPC calls act in the demo's current account and region.
func (s *story) asCaller() context.Context { return cli.AsCaller(s.ctx, s.caller, region) }

// startBackend starts the pet store that the API's integrations call.
func (s *story) startBackend() error {
	ln, err := (&net.ListenConfig{}).Listen(s.ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("start the pet store: %w", err)
	}
	s.backURL = "http://" + ln.Addr().String()
	s.backend = httpguard.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if id, ok := strings.CutPrefix(r.URL.Path, "/petstore/pets/"); ok {
			cli.Fprintf(w, `{"id":%q,"type":"cat","price":12.5}`, id)
			return
		}
		cli.Raw(w, `[{"id":"1","type":"dog"},{"id":"2","type":"cat"},{"id":"3","type":"fish"}]`)
	}))
	go func() {
		if err := s.backend.Serve(ln); !errors.Is(err, http.ErrServerClosed) {
			s.g.Logger(slog.LevelWarn).Error("pet store stopped", "component", "demo", "error", err)
		}
	}()
	return nil
}

func (s *story) close() {
	_ = s.backend.Close()
	_ = s.conn.Close()
}

// say prints a line of the story. With -o json, only the final report is printed.
func (s *story) say(format string, args ...any) {
	if s.g.Output == "text" {
		cli.Fprintf(s.g.Stdout, format+"\n", args...)
	}
}

func (s *story) chapter(title string) { s.say("\n── %s", title) }

// quote prints a long text below a check, wrapped between words.
func (s *story) quote(text string) {
	const width = 110
	line := ""
	for word := range strings.FieldsSeq(text) {
		if line != "" && len(line)+len(word) >= width {
			s.say("    %s", line)
			line = ""
		}
		line += " " + word
	}
	s.say("    %s", line)
}

func (s *story) check(what, want, got string) { s.checkShowing(what, want, got, got) }

// checkShowing records a check. If the check holds, its line shows a text in place of the value.
func (s *story) checkShowing(what, want, got, text string) {
	s.checks = append(s.checks, check{What: what, Want: want, Got: got, OK: want == got})
	if want == got {
		s.say("   ✓ %s: %s", what, text)
	} else {
		s.say("   ✗ %s: got %s, want %s", what, got, want)
	}
}

// awaitEdges waits until every edge has applied the last write.
func (s *story) awaitEdges() error {
	m, err := progress.Await(s.ctx, s.admin, &adminv1.WaitRequest{Kinds: []string{"edges"}, TimeoutMs: 20_000})
	if err != nil {
		return fmt.Errorf("wait for the edges: %w", err)
	}
	if !m.GetReached() {
		return fmt.Errorf("the edges did not reach version %d: %s", m.GetIndex(), cli.Blockers(m.GetBlocking()))
	}
	return nil
}

// client returns an HTTP client at a location: a VPC id, "internet" or
// "onprem". It resolves names and connects from there.
func (s *story) client(where string) *http.Client {
	proxy := &url.URL{Scheme: "http", User: url.UserPassword(where, "x"), Host: s.addr.Proxy}
	return &http.Client{
		Timeout: 10 * time.Second,
		Transport: &http.Transport{
			Proxy:             http.ProxyURL(proxy),
			TLSClientConfig:   &tls.Config{RootCAs: s.roots, MinVersion: tls.VersionTLS12},
			DisableKeepAlives: true,
		},
	}
}

// call returns the status and the body, or the reason for the failure, in one
// line.
func (s *story) call(where, target string, header map[string]string) string {
	req, err := http.NewRequestWithContext(s.ctx, http.MethodGet, target, nil)
	if err != nil {
		return err.Error()
	}
	return s.send(where, req, header)
}

func (s *story) send(where string, req *http.Request, header map[string]string) string {
	for name, value := range header {
		if name == "Host" {
			req.Host = value
		} else {
			req.Header.Set(name, value)
		}
	}
	resp, err := s.client(where).Do(req)
	if err != nil {
		return "no answer: " + reason(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil {
		return "no answer: " + err.Error()
	}
	return fmt.Sprintf("%d %s", resp.StatusCode, bytes.TrimSpace(body))
}

// reason is the innermost cause of a failed call.
func reason(err error) string {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			return err.Error()
		}
		err = inner
	}
}

// statusOf returns the HTTP status code at the start of a result of story.call.
func statusOf(answer string) string {
	code, _, _ := strings.Cut(answer, " ")
	return code
}

// report prints the result of the checks. It returns an error unless all hold.
func (s *story) report() error {
	failed := 0
	for _, c := range s.checks {
		if !c.OK {
			failed++
		}
	}
	if s.g.Output == "json" {
		cli.JSON(s.g.Stdout, map[string]any{"ok": failed == 0, "checks": s.checks})
	}
	s.say("\n%d of %d checks passed.", len(s.checks)-failed, len(s.checks))
	if failed > 0 {
		return cli.ExitCouldNot
	}
	s.say(nextSteps)
	return nil
}

const nextSteps = `Next, type one of these (in a checkout, the command is bin/postern):
   postern check -- terraform apply -auto-approve   # judge your own project; or -- npx cdk deploy
   postern dev                                      # run a cluster for your AWS clients
   postern chaos run leader-killed                  # kill a real process under load`
