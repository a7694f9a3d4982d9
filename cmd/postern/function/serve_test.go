package function

import (
	"bytes"
	"context"
	"io"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/cmd/postern/cli"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/poll"
)

// settings is a cluster that serves only settings.
type settings struct {
	adminv1.UnimplementedAdminServer
	functions map[string]string
}

func (s *settings) GetSettings(context.Context, *adminv1.GetSettingsRequest) (*adminv1.GetSettingsResponse, error) {
	return &adminv1.GetSettingsResponse{Settings: &adminv1.Settings{Functions: maps.Clone(s.functions)}}, nil
}

func (s *settings) UpdateSettings(_ context.Context, r *adminv1.UpdateSettingsRequest) (*adminv1.UpdateSettingsResponse, error) {
	maps.Copy(s.functions, r.GetSettings().GetFunctions())
	return &adminv1.UpdateSettingsResponse{}, nil
}

// start starts the cluster, and returns a command for it.
func (s *settings) start(t *testing.T) *serveCmd {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer()
	adminv1.RegisterAdminServer(server, s)
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
	return &serveCmd{Name: "orders", Client: cli.Client{API: []string{"http://" + ln.Addr().String()}}}
}

// The ready file exists while the cluster knows the function.
func TestReadyFile(t *testing.T) {
	c := (&settings{functions: map[string]string{}}).start(t)
	c.ReadyFile = filepath.Join(t.TempDir(), "orders.json")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	g := &cli.Globals{Stdout: io.Discard, Stderr: io.Discard}
	go func() { ended <- c.register(ctx, g, place{"orders", "http://here"}, func() error { return nil }) }()
	var text []byte
	poll.Until(t, "the ready file", func() bool {
		var err error
		text, err = os.ReadFile(c.ReadyFile)
		return err == nil
	})
	if got, want := string(text), `{"function":"orders","url":"http://here"}`+"\n"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(c.ReadyFile); !os.IsNotExist(err) {
		t.Errorf("the file stays: %v", err)
	}
	c.ReadyFile = filepath.Join(t.TempDir(), "none", "orders.json")
	if err := c.register(t.Context(), g, place{"orders", "http://here"}, func() error { return nil }); err == nil {
		t.Error("a file in no directory is no error")
	}
}

// If several commands serve the same function, the latest command wins until it exits.
func TestLatestServeCounts(t *testing.T) {
	cluster := &settings{functions: map[string]string{"orders": "http://killed"}}
	c := cluster.start(t)
	for _, step := range []struct {
		what, before string
		known        bool
		want         string
	}{
		{"a killed command's entry is replaced", "http://killed", false, "http://here"},
		{"it stays", "http://here", true, "http://here"},
		{"a later command's entry stays", "http://later", true, "http://later"},
		{"the later command has ended, or the cluster is a new one", "", true, "http://here"},
	} {
		cluster.functions["orders"] = step.before
		at, err := c.tell(t.Context(), "http://here", step.known)
		if err != nil || at != step.want || cluster.functions["orders"] != step.want {
			t.Errorf("%s: got %q, the cluster has %q, %v", step.what, at, cluster.functions["orders"], err)
		}
	}
}

// TestJournal checks that a handler's output appears unchanged, except for terminal control sequences.
func TestJournal(t *testing.T) {
	var out bytes.Buffer
	j := &journal{g: &cli.Globals{Stderr: &out}, name: "orders"}
	if _, err := io.WriteString(j, "GET /orders: 100 %\n\tat main.go:7\n\x1b[2J\n"); err != nil {
		t.Fatal(err)
	}
	if got, want := out.String(), "GET /orders: 100 %\n\tat main.go:7\n\\x1b[2J\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestServeRefusesLimitsThatLetNothingRun(t *testing.T) {
	for flag, c := range map[string]*serveCmd{
		"--timeout":     {Name: "orders", Concurrency: 1},
		"--concurrency": {Name: "orders", Timeout: time.Second, Concurrency: -1},
	} {
		if err := c.Run(t.Context(), &cli.Globals{}); err == nil || !strings.HasPrefix(err.Error(), flag+" ") {
			t.Errorf("Run with an invalid %s = %v, want an error that starts with the flag", flag, err)
		}
	}
}

// Without this error, a function whose cluster cannot be determined would wait for the cluster forever.
func TestServeRefusesAWrongProfile(t *testing.T) {
	t.Setenv("AWS_PROFILE", "wrk")
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "config"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "credentials"))
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	c := &serveCmd{Client: cli.Client{API: []string{"http://127.0.0.1:1"}}, Name: "orders", Dir: ".", Concurrency: 1, Timeout: time.Second, Command: []string{"true"}}
	if err := c.Run(t.Context(), &cli.Globals{}); err == nil || !strings.Contains(err.Error(), "there is no profile wrk") {
		t.Errorf("got %v", err)
	}
}
