package role

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/apigateway"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/test/poll"
)

// guarded is a node that authenticates callers.
type guarded struct {
	api    string
	grpc   string
	stdout shared
	stderr shared
	stop   func()
}

// shared is a buffer that can be read while it is written.
type shared struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *shared) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *shared) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// startGuarded runs `postern server` on free ports.
func startGuarded(t *testing.T, data string, more ...string) *guarded {
	t.Helper()
	free := func() string {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		return ln.Addr().String()
	}
	s := &guarded{api: free(), grpc: free()}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan cli.ExitCode, 1)
	go func() {
		args := []string{"server", "--id", "n1", "--data", data, "--listen-api", s.api, "--listen-grpc", s.grpc, "-o", "json"}
		ended <- run(ctx, append(args, more...), &s.stdout, &s.stderr)
	}()
	s.stop = func() {
		cancel()
		if code := <-ended; code != 0 {
			t.Errorf("server ended with %d: %s", code, s.stderr.String())
		}
	}
	return s
}

// rootKey is the first access key of a new cluster, as it was reported and saved.
type rootKey struct {
	Account string `json:"account"`
	ID      string `json:"access_key_id"`
	Secret  string `json:"secret_access_key"`
	File    string `json:"credentials_file"`
}

func (s *guarded) rootKey(t *testing.T) (k rootKey) {
	t.Helper()
	poll.Until(t, "the root key is told", func() bool { return json.Unmarshal([]byte(strings.TrimSpace(s.stdout.String())), &k) == nil })
	profile := clientenv.Variables{"AWS_SHARED_CREDENTIALS_FILE": k.File}.ReadProfiles()["default"]
	k.Secret = profile["aws_secret_access_key"]
	if profile["aws_access_key_id"] != k.ID || strings.Contains(s.stdout.String()+s.stderr.String(), k.Secret) {
		t.Fatalf("the secret of %s is missing from %s, or is in the log", k.ID, k.File)
	}
	if info, err := os.Stat(k.File); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the key: %v, %v", info, err)
	}
	return k
}

func (s *guarded) config(id, secret, token string) aws.Config {
	return aws.Config{
		Region: "us-west-2", BaseEndpoint: aws.String("http://" + s.api), Credentials: credentials.NewStaticCredentialsProvider(id, secret, token),
		Retryer: func() aws.Retryer { return aws.NopRetryer{} },
	}
}

func code(err error) string {
	var e smithy.APIError
	if errors.As(err, &e) {
		return e.ErrorCode()
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

// TestGuardedServer checks that a new cluster saves its root key once. Callers
// without a key are refused. Callers with a key may do what their policies allow,
// through the AWS SDK and through the commands.
func TestGuardedServer(t *testing.T) {
	data := t.TempDir()
	s := startGuarded(t, data)
	stop := s.stop
	defer func() { stop() }()
	root := s.rootKey(t)
	if root.Account != "123456789012" || !strings.HasPrefix(root.ID, "AKIA") || len(root.Secret) != 40 {
		t.Fatalf("root key %+v", root)
	}
	ctx := t.Context()
	byRoot := s.config(root.ID, root.Secret, "")
	who, err := sts.NewFromConfig(byRoot).GetCallerIdentity(ctx, nil)
	if err != nil || aws.ToString(who.Arn) != "arn:aws:iam::123456789012:root" {
		t.Fatalf("root is %v, %v", who, err)
	}
	id, secret := createUserWithKey(t, byRoot, "dev")
	apis := apigateway.NewFromConfig(s.config(id, secret, ""))
	list := func(client *apigateway.Client) string {
		_, err := client.GetRestApis(ctx, &apigateway.GetRestApisInput{})
		return code(err)
	}
	if got := list(apis); got != "AccessDeniedException" {
		t.Errorf("without a policy: %q", got)
	}
	if got := list(apigateway.NewFromConfig(s.config(id, "sesame", ""))); got != "InvalidSignatureException" {
		t.Errorf("with another secret: %q", got)
	}
	if got := list(apigateway.NewFromConfig(s.config("123456789012", "test", ""))); got != "UnrecognizedClientException" {
		t.Errorf("with an account id as the key: %q", got)
	}
	status := func(id, secret string) (exit cli.ExitCode, said string) {
		t.Setenv("AWS_ACCESS_KEY_ID", id)
		t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
		t.Setenv("AWS_SESSION_TOKEN", "")
		var out, stderr bytes.Buffer
		exit = run(ctx, []string{"status", "--api", "http://" + s.api, "-o", "json"}, &out, &stderr)
		return exit, out.String() + stderr.String()
	}
	for name, c := range map[string]struct{ id, secret, want string }{
		"unsigned":         {"", "", "the call is not signed"},
		"without a policy": {id, secret, "not authorized to perform: postern:Status"},
		"wrong secret":     {id, "sesame", "does not match"},
	} {
		if exit, said := status(c.id, c.secret); exit != 1 || !strings.Contains(said, c.want) {
			t.Errorf("status, %s: exit %d, %s", name, exit, said)
		}
	}
	if exit, said := status(root.ID, root.Secret); exit != 0 {
		t.Errorf("status, by root: %s", said)
	}
	putUserPolicy(t, byRoot, "dev",
		`{"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":["apigateway:*","postern:Status"],"Resource":"*"}}`)
	if got := list(apis); got != "" {
		t.Errorf("with a policy: %q", got)
	}
	if exit, said := status(id, secret); exit != 0 {
		t.Errorf("status, with a policy: %s", said)
	}
	callIAM(t, byRoot, "UpdateAccessKey", url.Values{"UserName": {"dev"}, "AccessKeyId": {id}, "Status": {"Inactive"}})
	if got := list(apis); got != "UnrecognizedClientException" {
		t.Errorf("with an inactive key: %q", got)
	}

	// After a restart, the cluster still has its keys and prints none of them.
	s.stop()
	s = startGuarded(t, data)
	stop = s.stop
	poll.Until(t, "the root key is good again", func() bool {
		_, err := sts.NewFromConfig(s.config(root.ID, root.Secret, "")).GetCallerIdentity(ctx, nil)
		return err == nil
	})
	if told := s.stdout.String(); strings.Contains(told, "secret") {
		t.Errorf("started again it tells %s", told)
	}

	// With access to the data directory, a lost key can be replaced.
	s.stop()
	s = startGuarded(t, data, "--new-root-key")
	stop = s.stop
	again := s.rootKey(t)
	if _, err := sts.NewFromConfig(s.config(again.ID, again.Secret, "")).GetCallerIdentity(ctx, nil); err != nil || again.ID == root.ID {
		t.Errorf("the new root key %s: %v", again.ID, err)
	}
	if _, err := sts.NewFromConfig(s.config(root.ID, root.Secret, "")).GetCallerIdentity(ctx, nil); code(err) != "InvalidClientTokenId" {
		t.Errorf("the old root key: %v", err)
	}
}

// TestAPIOverTLS checks that the SDK and the commands can call an API over TLS,
// under the names that it was given, if they trust the cluster's CA.
func TestAPIOverTLS(t *testing.T) {
	data := t.TempDir()
	s := startGuarded(t, data, "--api-tls", "--api-names", "postern.example.com")
	defer s.stop()
	root := s.rootKey(t)
	pem, err := os.ReadFile(filepath.Join(data, "ca.pem"))
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, s.api)
	}
	config := s.config(root.ID, root.Secret, "")
	config.HTTPClient = &http.Client{Transport: &http.Transport{DialContext: dial, TLSClientConfig: &tls.Config{RootCAs: pool}}}
	config.BaseEndpoint = aws.String("https://postern.example.com")
	if _, err := sts.NewFromConfig(config).GetCallerIdentity(t.Context(), nil); err != nil {
		t.Fatalf("by a name that the certificate was to have: %v", err)
	}

	// Policy conditions see that the call came over TLS.
	id, secret := createUserWithKey(t, config, "dev")
	putUserPolicy(t, config, "dev", `{"Version":"2012-10-17","Statement":{"Effect":"Allow",
		"Action":["apigateway:GET","postern:Status"],"Resource":"*","Condition":{"Bool":{"aws:SecureTransport":"true"}}}}`)
	config.Credentials = credentials.NewStaticCredentialsProvider(id, secret, "")
	if _, err := apigateway.NewFromConfig(config).GetRestApis(t.Context(), &apigateway.GetRestApisInput{}); err != nil {
		t.Errorf("what is allowed over TLS alone: %v", err)
	}

	t.Setenv("AWS_ACCESS_KEY_ID", id)
	t.Setenv("AWS_SECRET_ACCESS_KEY", secret)
	t.Setenv("AWS_SESSION_TOKEN", "")
	for _, c := range []struct {
		args []string
		exit cli.ExitCode
		want string
	}{
		{[]string{"--api", "https://" + s.api, "--api-ca", filepath.Join(data, "ca.pem")}, 0, ""},
		{[]string{"--api", "https://" + s.api}, 1, "--api-ca"},
		{[]string{"--api", "http://" + s.api}, 1, "https://"},
	} {
		var stdout, stderr bytes.Buffer
		if exit := run(t.Context(), append([]string{"status"}, c.args...), &stdout, &stderr); exit != c.exit || !strings.Contains(stderr.String(), c.want) {
			t.Errorf("status %v: exit %d, %s", c.args, exit, stderr.String())
		}
	}
}

// Messages are read before their callers are authenticated. Unauthenticated callers can have only a few
// unfinished messages on either listener, and do not block other callers.
func TestUnfinishedMessages(t *testing.T) {
	s := startGuarded(t, t.TempDir())
	defer s.stop()
	k := s.rootKey(t)
	h2c := new(http.Protocols)
	h2c.SetUnencryptedHTTP2(true)
	for _, c := range []struct {
		url       string
		transport *http.Transport
	}{
		{"http://" + s.api, &http.Transport{Protocols: h2c}},
		{"https://" + s.grpc, &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}}}},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		refused := make(chan string, 100)
		var calls sync.WaitGroup
		for range 40 {
			body, w := io.Pipe()
			context.AfterFunc(ctx, func() { w.Close() })
			go w.Write([]byte{0, 0, 0x10, 0, 0}) // announces a megabyte
			calls.Go(func() {
				r, _ := http.NewRequestWithContext(ctx, "POST", c.url+"/postern.admin.v1.Admin/Status", body)
				r.Header.Set("Content-Type", "application/grpc")
				if answer, err := c.transport.RoundTrip(r); err == nil {
					answer.Body.Close()
					refused <- answer.Header.Get("Grpc-Status")
				}
			})
		}
		for range 8 {
			select {
			case got := <-refused:
				if got != "8" { // ResourceExhausted
					t.Errorf("%s: status %q", c.url, got)
				}
			case <-time.After(10 * time.Second):
				t.Fatalf("%s: unauthenticated calls are not limited", c.url)
			}
		}
		t.Setenv("AWS_ACCESS_KEY_ID", k.ID)
		t.Setenv("AWS_SECRET_ACCESS_KEY", k.Secret)
		var out, complaint bytes.Buffer
		if code := run(t.Context(), []string{"status", "--api", "http://" + s.api}, &out, &complaint); code != 0 {
			t.Errorf("%s: an authenticated call exits with %d: %s", c.url, code, complaint.String())
		}
		cancel()
		calls.Wait()
	}
}
