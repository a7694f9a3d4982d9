package forward

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/posternhq/postern/internal/aws/sigv4"
	"github.com/posternhq/postern/internal/freeport"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/resend"
	"github.com/posternhq/postern/test/poll"
)

const secret = "a secret"

// store is a minimal S3 server. It verifies signatures and accepts bucket names in the host name or the
// path.
type store struct {
	mu      sync.Mutex
	objects map[string][]byte
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	v := new(sigv4.Verifier)
	claim, bad := v.Parse(r)
	if bad == nil {
		key := sigv4.DeriveKey(secret, string(claim.Date), string(claim.Region), string(claim.Service))
		bad = v.Verify(r, &key, sha256.Sum256(body))
	}
	err = errors.Join(err, bad)
	if err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	name := r.URL.Path
	if bucket, _, ok := strings.Cut(r.Host, ".localhost"); ok {
		name = "/" + bucket + name
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch r.Method {
	case http.MethodPut:
		s.objects[name] = body
	case http.MethodGet:
		_, _ = w.Write(s.objects[name])
	}
}

func serve(t *testing.T, h http.Handler) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

// forwarder returns a Forwarder to target, and a URL at which the Forwarder treats every request as a
// request for the given service.
func forwarder(t *testing.T, service, target string) (*Forwarder, string) {
	t.Helper()
	var all Targets
	if err := all.UnmarshalText([]byte(target)); err != nil {
		t.Fatal(err)
	}
	f := New(Config{Targets: all, Registerer: prometheus.NewRegistry()})
	return f, serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := f.Serve(w, r, service); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}))
}

func call(t *testing.T, r *http.Request) (status int, body string) {
	t.Helper()
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	data, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, string(data)
}

// Signatures are still valid at the target, because the Host header, the path and the query are unchanged.
func TestRequestsArriveAsSigned(t *testing.T) {
	s3 := &store{objects: map[string][]byte{}}
	f, front := forwarder(t, "s3", serve(t, s3))
	host := strings.TrimPrefix(front, "http://")
	_, port, _ := net.SplitHostPort(host)
	signed := func(method, target, host, hash, body string) *http.Request {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, front+target, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Host = host
		r.Header.Set("X-Amz-Content-Sha256", hash)
		r.Header.Set("X-Forwarded-For", "192.0.2.1") // signed, too
		err = v4.NewSigner().SignHTTP(t.Context(),
			aws.Credentials{AccessKeyID: "AKIDEXAMPLE", SecretAccessKey: secret}, r, hash, "s3", "eu-west-1", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	const chunks = "5;chunk-signature=0\r\nhello\r\n0;chunk-signature=1\r\n\r\n"
	for _, c := range []struct{ host, path, object, hash, body string }{
		{host, "/bucket/a", "/bucket/a", "", "in the path"},
		{"bucket.localhost:" + port, "/b", "/bucket/b", "", "in the host name"},
		{host, "/bucket/a%20b/%C3%BC%2B%3D//c", "/bucket/a b/ü+=//c", "", "unusual names"},
		{host, "/bucket/chunks", "/bucket/chunks", sigv4.Unsigned, chunks}, // aws-chunked
	} {
		hash := c.hash
		if hash == "" {
			sum := sha256.Sum256([]byte(c.body))
			hash = hex.EncodeToString(sum[:])
		}
		if status, text := call(t, signed("PUT", c.path+"?x-id=PutObject", c.host, hash, c.body)); status != http.StatusOK {
			t.Errorf("PUT %s at %s: %d %s", c.path, c.host, status, text)
		}
		if got := string(s3.objects[c.object]); got != c.body {
			t.Errorf("%s is %q, want %q", c.object, got, c.body)
		}
		if status, text := call(t, signed("GET", c.path, c.host, sigv4.Unsigned, "")); status != http.StatusOK || text != c.body {
			t.Errorf("GET %s at %s: %d %q", c.path, c.host, status, text)
		}
	}
	// A client can receive the whole response a moment before the request is counted.
	poll.Until(t, "8 requests are counted", func() bool { return testutil.ToFloat64(f.requests.WithLabelValues("s3", "200")) == 8 })
}

// Each part of a body is forwarded before the next part arrives, in both directions.
func TestNothingIsHeld(t *testing.T) {
	const parts = "abc"
	arrived, seen := make(chan byte), make(chan bool)
	_, front := forwarder(t, "s3", serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		part := make([]byte, 1)
		for range parts {
			_, _ = io.ReadFull(r.Body, part)
			arrived <- part[0]
		}
		_, _ = io.Copy(io.Discard, r.Body)
		for i := range parts {
			_, _ = io.WriteString(w, parts[i:i+1])
			_ = http.NewResponseController(w).Flush()
			<-seen
		}
	})))
	in, out := io.Pipe()
	go func() {
		for i := range parts {
			_, _ = io.WriteString(out, parts[i:i+1])
			if got := <-arrived; got != parts[i] {
				t.Errorf("%q arrived, want %q", got, parts[i])
			}
		}
		out.Close()
	}()
	r, err := http.NewRequestWithContext(t.Context(), "PUT", front+"/b/k", in)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	part := make([]byte, 1)
	for i := range parts {
		if _, err := io.ReadFull(answer.Body, part); err != nil || part[0] != parts[i] {
			t.Errorf("%q %v, want %q", part, err, parts[i])
		}
		seen <- true
	}
}

// pipes is a network whose only server is a handler.
type pipes struct {
	netx.Network
	conns chan net.Conn
}

func (p pipes) Dial(context.Context, string, string, ...netx.Option) (net.Conn, error) {
	client, server := net.Pipe()
	p.conns <- server
	return client, nil
}

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.conns; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (pipes) Close() error   { return nil }
func (pipes) Addr() net.Addr { return &net.TCPAddr{} }

// A response may take arbitrarily long, as in a long poll.
func TestLongPoll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := pipes{conns: make(chan net.Conn, 1)}
		server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			time.Sleep(time.Hour)
			_, _ = io.WriteString(w, "a message")
		})}
		go func() { _ = server.Serve(network) }()
		f := New(Config{Targets: Targets{"": {Scheme: "http", Host: "queues"}}, Network: network})
		w := httptest.NewRecorder()
		if err := f.Serve(w, httptest.NewRequest("POST", "/", strings.NewReader("{}")), "sqs"); err != nil || w.Body.String() != "a message" {
			t.Errorf("Serve = %v with body %q, want the target's message", err, w.Body)
		}
		f.proxy.Transport.(*resend.Transport).CloseIdleConnections()
		close(network.conns)
		_ = server.Close()
	})
}

func TestNoAnswer(t *testing.T) {
	broken := serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	for _, target := range []string{"http://" + freeport.Closed, broken} {
		f, front := forwarder(t, "sqs", target)
		r, _ := http.NewRequestWithContext(t.Context(), "POST", front, nil)
		if status, text := call(t, r); status != http.StatusServiceUnavailable || !strings.Contains(text, target) {
			t.Errorf("response = %d %s, want 503 that names %s", status, text, target)
		}
		if n := testutil.ToFloat64(f.requests.WithLabelValues("sqs", "503")); n != 1 {
			t.Errorf("%v requests were counted", n)
		}
	}
}

// If a target forwards requests back, it gets an error instead of an endless loop of requests.
func TestLoop(t *testing.T) {
	var f *Forwarder
	var answers []error
	back := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := f.Serve(w, r, "s3")
		answers = append(answers, err)
		if err != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	f, front := forwarder(t, "s3", back)
	r, _ := http.NewRequestWithContext(t.Context(), "GET", front, nil)
	if status, _ := call(t, r); status != http.StatusServiceUnavailable || len(answers) != 1 || !errors.Is(answers[0], errLoop) {
		t.Errorf("status = %d with errors %v, want 503 and one errLoop", status, answers)
	}
}

func TestTargets(t *testing.T) {
	var all Targets
	for _, text := range []string{"http://127.0.0.1:5000/", "s3=https://minio.internal:9000, sqs=http://[::1]:9324"} {
		if err := all.UnmarshalText([]byte(text)); err != nil { // as a repeated flag does
			t.Fatal(err)
		}
	}
	if got, want := all.String(), "http://127.0.0.1:5000,s3=https://minio.internal:9000,sqs=http://[::1]:9324"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	if got := fmt.Sprint(all.of("s3"), all.of("sns")); got != "https://minio.internal:9000 http://127.0.0.1:5000" {
		t.Errorf("the URLs of s3 and sns are %v, want that of minio and the default", got)
	}
	delete(all, "")
	if f := New(Config{Targets: all}); !f.Has("s3") || f.Has("sns") || New(Config{}).Has("s3") {
		t.Error("a service has the target of another")
	}
	for text, want := range map[string]string{
		"":                                  "must be the URL of a server",
		"127.0.0.1:5000":                    "must be the URL of a server",
		"http://":                           "must be the URL of a server",
		"http://127.0.0.1:5000/moto":        "must contain only a scheme, host and port",
		"http://127.0.0.1:5000?a":           "must contain only a scheme, host and port",
		"http://u:p@127.0.0.1:5000":         "must contain only a scheme, host and port",
		"minio=http://127.0.0.1:5000":       `"minio" is not one`,
		"http://127.0.0.1:1,http://[::1]:2": "already go to http://127.0.0.1:1",
	} {
		if err := new(Targets).UnmarshalText([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

// An accepted target cannot change the signed parts of a request, and its string form can be parsed again.
func FuzzTargets(f *testing.F) {
	f.Add("http://127.0.0.1:5000")
	f.Add("s3=https://[::1]:9000/,http://a")
	f.Fuzz(func(t *testing.T, text string) {
		var all, again Targets
		if all.UnmarshalText([]byte(text)) != nil {
			return
		}
		for _, u := range all {
			if u.Hostname() == "" || *u != (url.URL{Scheme: u.Scheme, Host: u.Host}) {
				t.Errorf("target parsed from %q = %#v, want only a scheme and a host", text, u)
			}
		}
		if err := again.UnmarshalText([]byte(all.String())); err != nil || again.String() != all.String() {
			t.Errorf("round trip of %q: error %v, targets %s; want %s", text, err, again, all.String())
		}
	})
}
