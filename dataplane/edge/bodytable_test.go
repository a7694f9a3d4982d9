package edge

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/dataplane/integration"
	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/internal/aws/lambda"
	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/netx"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
)

// digest is the response of each backend in this file.
func digest(length int64, body []byte) string {
	return fmt.Sprintf("%d %x", length, sha256.Sum256(body))
}

// digestInGo is both an HTTP backend and the server of a function.
func digestInGo(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	if !strings.HasSuffix(r.URL.Path, "/invocations") {
		_, _ = io.WriteString(w, digest(r.ContentLength, body))
		return
	}
	var event struct{ Body string }
	_ = json.Unmarshal(body, &event)
	fmt.Fprintf(w, `{"statusCode": 200, "body": %q}`, digest(int64(len(event.Body)), []byte(event.Body)))
}

func digestInService(_ context.Context, r *syncv1.CallServiceRequest) (*syncv1.CallServiceResponse, error) {
	return &syncv1.CallServiceResponse{Status: 200, Body: []byte(digest(int64(len(r.GetBody())), r.GetBody()))}, nil
}

// bodyKinds are the resources of bodyWorld. The kinds in httpBodyKinds call an HTTP backend.
var (
	httpBodyKinds = []string{"proxy", "stream", "template", "model", "signed"}
	bodyKinds     = append([]string{"function", "service", "mock"}, httpBodyKinds...)
)

// bodyWorld gives both APIs a resource for each way in which a body is used.
func bodyWorld(backend string) (*world, signer) {
	const awsURI = "arn:aws:apigateway:us-west-2:"
	calling := func(kind, uri string) *apigatewayv1.Method {
		return &apigatewayv1.Method{MethodIntegration: &apigatewayv1.Integration{
			Type: &kind, HttpMethod: new("POST"), Uri: &uri,
			IntegrationResponses: map[string]*apigatewayv1.IntegrationResponse{"200": {StatusCode: new("200")}},
		}}
	}
	methods := map[string]*apigatewayv1.Method{
		"proxy":    calling("HTTP_PROXY", backend),
		"stream":   calling("HTTP_PROXY", backend),
		"model":    calling("HTTP_PROXY", backend),
		"signed":   calling("HTTP_PROXY", backend),
		"template": calling("HTTP", backend),
		"function": calling("AWS_PROXY", awsURI+"lambda:path/2015-03-31/functions/"+pets+"/invocations"),
		"service":  calling("AWS", awsURI+"s3:path/bucket/key"),
		"mock":     mock(200),
	}
	methods["stream"].MethodIntegration.ResponseTransferMode = new("STREAM")
	methods["model"].RequestValidatorId = new("valid1")
	methods["model"].RequestModels = &awsv1.StringMap{Entries: map[string]string{"$default": "text"}}
	methods["signed"].AuthorizationType = new("AWS_IAM")
	methods["template"].MethodIntegration.RequestTemplates = nullable("$input.body")
	methods["service"].MethodIntegration.Credentials = new("arn:aws:iam::" + account + ":role/writer")

	w := newWorld()
	w.settings = &edgev1.Settings{Functions: map[string]string{"pets": backend}}
	for _, s := range w.stages {
		s.RequestValidators = []*apigatewayv1.RequestValidator{{Id: new("valid1"), ValidateRequestBody: new(true)}}
		s.Models = []*apigatewayv1.Model{{Name: new("text"), Schema: new(`{"type": "string"}`)}}
		for kind, method := range methods {
			s.Routes = append(s.Routes, &edgev1.Route{ResourceId: kind, Path: "/" + kind, HttpMethod: "POST", Method: method})
		}
	}
	return w, w.user(account, "bob", document("Allow", ""))
}

// bodyLab is an edge that serves bodyWorld.
type bodyLab struct {
	*running
	signer signer
	// clients holds a client for each major version of HTTP.
	clients map[int]*http.Transport
}

func newBodyLab(t *testing.T, backend string, limits spool.Config, changes ...func(*Config)) *bodyLab {
	w, bob := bodyWorld(backend)
	l := &bodyLab{signer: bob, clients: map[int]*http.Transport{}}
	l.running = start(t, w, func(c *Config) {
		quiet(c)
		c.Backends = integration.New(integration.Config{Network: netx.Host(), Bodies: limits, Relay: digestInService})
		for _, change := range changes {
			change(c)
		}
	})
	for version := 1; version <= 2; version++ {
		l.clients[version] = &http.Transport{
			ForceAttemptHTTP2:     version == 2,
			ExpectContinueTimeout: time.Hour,
			TLSClientConfig:       &tls.Config{RootCAs: l.pool, ServerName: publicHost},
		}
		t.Cleanup(l.clients[version].CloseIdleConnections)
	}
	return l
}

// upload is one way to send a body.
type upload struct {
	kind, framing string
	encoding      encoding
	version       int
}

// post returns the status and the body of the public API's response, or the error.
func (l *bodyLab) post(u upload, encoded string) string {
	target := fmt.Sprintf("https://127.0.0.1:%d/prod/%s", l.port, u.kind)
	r, _ := http.NewRequestWithContext(l.t.Context(), "POST", target, strings.NewReader(encoded))
	r.Host = publicHost
	r.Header.Set("Content-Type", "application/json")
	if u.encoding != encodingIdentity {
		r.Header.Set("Content-Encoding", string(u.encoding))
	}
	switch u.framing {
	case "chunks":
		r.ContentLength = -1
		// An empty body would be http.NoBody, which is sent without chunks.
		r.Body = io.NopCloser(strings.NewReader(encoded))
	case "continue":
		r.Header.Set("Expect", "100-continue")
	}
	if u.kind == "signed" {
		l.signer.sign(l.t, r, encoded)
	}
	res, err := l.clients[u.version].RoundTrip(r)
	if err != nil {
		return err.Error()
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.ProtoMajor != u.version {
		return fmt.Sprint(res.Proto, " ", err)
	}
	return fmt.Sprintf("%d %s", res.StatusCode, body)
}

// jsonString returns a JSON string of that many bytes. No two of its blocks are equal, and some end within a character.
func jsonString(size int) []byte {
	text := []byte{'"'}
	for len(text) < size-100 {
		text = fmt.Appendf(text, "%d: the coffee in this café costs 3 € ", len(text))
	}
	text = append(text, bytes.Repeat([]byte{'.'}, size-1-len(text))...)
	return append(text, '"')
}

func encodeBody(e encoding, body []byte) string {
	var out strings.Builder
	var encoder io.WriteCloser
	switch e {
	case encodingGzip:
		encoder, _ = gzip.NewWriterLevel(&out, gzip.BestSpeed)
	case encodingDeflate:
		encoder, _ = zlib.NewWriterLevel(&out, zlib.BestSpeed)
	default:
		return string(body)
	}
	_, _ = encoder.Write(body)
	encoder.Close()
	return out.String()
}

// checkBodyTable sends bodies on both sides of each threshold in every way.
func checkBodyTable(t *testing.T, backend string, kinds []string) {
	// The thresholds are those of tiny bodies, of blocks, of temporary files and of package http1, and the limit.
	const inMemory = 288 << 10
	thresholds := []int{4 << 10, spool.BlockSize, inMemory + spool.BlockSize, 256 << 10, spool.MaxRequest}
	if testing.Short() {
		thresholds = thresholds[:3]
	}
	l := newBodyLab(t, backend, spool.Config{Memory: fairshare.WithReserve(inMemory), Dir: t.TempDir()})
	want := func(u upload, size int, intact string) string {
		switch {
		case u.kind == "mock" && (size <= spool.MaxRequest || u.encoding != encodingIdentity):
			// Nothing decompresses a body that nothing reads.
			return `200 {"mock":200}`
		case size > spool.MaxRequest:
			return "413 HTTP content length exceeded 10485760 bytes."
		case u.kind == "function" && size > lambda.MaxPayload:
			return `413 {"message":"Request Too Long"}`
		case u.kind == "service" && size > inMemory:
			return `503 {"message": "Service Unavailable"}`
		}
		return "200 " + intact
	}
	for _, threshold := range thresholds {
		for size := threshold; size <= threshold+1; size++ {
			body := jsonString(size)
			intact := digest(int64(size), body)
			for _, e := range []encoding{encodingIdentity, encodingGzip, encodingDeflate} {
				encoded := encodeBody(e, body)
				for _, u := range uploadsOf(kinds, e) {
					if got := l.post(u, encoded); got != want(u, size, intact) {
						t.Errorf("%d bytes as %+v: got %.200q, want %q", size, u, got, want(u, size, intact))
					}
					l.awaitRelease()
				}
			}
		}
	}
}

func uploadsOf(kinds []string, e encoding) (all []upload) {
	for _, kind := range kinds {
		for _, framing := range []string{"length", "chunks", "continue"} {
			all = append(all, upload{kind, framing, e, 1}, upload{kind, framing, e, 2})
		}
	}
	return all
}

func (l *bodyLab) awaitRelease() {
	store := l.cfg.Backends.Requests()
	poll.Until(l.t, "all bodies are released", func() bool { return store.MemoryUsed() == 0 && store.DiskUsed() == 0 })
}

// startProgram runs a server that inherits its listener as file 3, and returns the server's URL.
func startProgram(t *testing.T, program string, args ...string) string {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	socket, err := listener.File()
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = "testdata"
	cmd.ExtraFiles = []*os.File{socket}
	cmd.Stderr = t.Output()
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = time.Minute
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return "http://" + listener.Addr().String()
}

func TestBodiesArriveWhole(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(digestInGo))
	defer backend.Close()
	checkBodyTable(t, backend.URL, bodyKinds)
}

func TestBodiesArriveWholeInNode(t *testing.T) {
	checkBodyTable(t, startProgram(t, optional.Tool(t, "node"), "digest.js"), httpBodyKinds)
}

func TestBodiesArriveWholeInDjango(t *testing.T) {
	const python = "/usr/bin/python3"
	optional.Long(t, "needs Django")
	optional.Capability(t, "Django and gunicorn", "", python, "-c", "import django, gunicorn")
	checkBodyTable(t, startProgram(t, python, "-B", "-m", "gunicorn", "--bind", "fd://3", "digest"), httpBodyKinds)
}

// Bodies stay within the limit while their backend hangs, and leave room for another API even without temporary files.
func TestWaitingBodiesCountAsMemory(t *testing.T) {
	const limit, size, clients = 4 << 20, 200 << 10, 30
	body := jsonString(size)
	for _, kind := range append([]string{"function"}, httpBodyKinds...) {
		t.Run(kind, func(t *testing.T) {
			settled := make(chan string, 2*clients)
			backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Header.Get("X-Amzn-Apigateway-Api-Id") == publicAPI {
					settled <- "waits"
					<-t.Context().Done()
				}
				digestInGo(w, r)
			}))
			t.Cleanup(backend.Close)
			l := newBodyLab(t, backend.URL, spool.Config{Memory: limit, Dir: filepath.Join(t.TempDir(), "missing")})
			results := map[string]int{}
			for range clients {
				go func() { settled <- l.post(upload{kind: kind, version: 1}, string(body))[:3] }()
				results[<-settled]++
			}
			// Each body has six blocks that count, and one API gets 120 of the 128 blocks.
			if results["waits"] != 20 || results["503"] != 10 {
				t.Errorf("the results are %v, want 20 that wait and 10 refusals", results)
			}
			if shed := l.gauge("postern_edge_shed_total", "body_memory"); shed != 10 {
				t.Errorf("the metric shows %v refusals, want 10", shed)
			}
			other := privateCall()
			other.method = "POST"
			other.path = "/prod/proxy"
			other.body = string(body)
			if res := l.must(other); res.body != digest(size, body) {
				t.Errorf("another API responds with %d %s", res.status, res.body)
			}
		})
	}
}

func TestBodiesAtTheLimits(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(digestInGo))
	defer backend.Close()
	roomy := newBodyLab(t, backend.URL, spool.Config{})
	full := newBodyLab(t, backend.URL, spool.Config{Memory: 1, Disk: 1, Dir: t.TempDir()})
	for name, c := range map[string]struct {
		lab    *bodyLab
		upload upload
		size   int
		want   string
	}{
		"too large, although unused": {roomy, upload{kind: "mock", framing: "chunks"}, spool.MaxRequest + 1, "413"},
		"empty, although compressed": {roomy, upload{kind: "proxy", framing: "chunks", encoding: encodingGzip}, 0, "200"},
		"no space":                   {full, upload{kind: "proxy"}, 1 << 20, "503"},
		"no space, but unused":       {full, upload{kind: "mock", encoding: encodingGzip}, 1 << 20, "200"},
	} {
		c.upload.version = 1
		if got := c.lab.post(c.upload, strings.Repeat("x", c.size)); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: got %q, want %s", name, got, c.want)
		}
	}
}

func TestBrokenUploadReachesNoBackend(t *testing.T) {
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the backend was called") }))
	defer backend.Close()
	l := newBodyLab(t, backend.URL, spool.Config{})
	half := strings.Repeat("x", 2<<20)
	for rest, isMalformed := range map[string]bool{
		"Content-Length: 4000000\r\n\r\n" + half:                             false,
		"Transfer-Encoding: chunked\r\n\r\n200000\r\n" + half + "\r\n":       false,
		"Transfer-Encoding: chunked\r\n\r\n200000\r\n" + half + "\r\nzz\r\n": true,
	} {
		conn, err := tls.Dial("tcp", l.cfg.PublicAddr, &tls.Config{RootCAs: l.pool, ServerName: publicHost})
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "POST /prod/proxy HTTP/1.1\r\nHost: %s\r\n%s", publicHost, rest)
		if !isMalformed {
			_ = conn.CloseWrite()
		}
		got, _ := bufio.NewReader(conn).ReadString('\n')
		if isMalformed != (got == "HTTP/1.1 400 Bad Request\r\n") {
			t.Errorf("%.30q got %q", rest, got)
		}
		conn.Close()
		l.awaitRelease()
	}
}
