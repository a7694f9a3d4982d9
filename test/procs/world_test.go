package procs_test

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// patience is the timeout for each wait in these tests. Even a loaded machine needs only a fraction of it.
const patience = 60 * time.Second

// pollEvery is the interval at which states are polled.
const pollEvery = 10 * time.Millisecond

var binary string

func TestMain(m *testing.M) {
	if address := os.Getenv(programAddress); address != "" {
		os.Exit(program(address))
	}
	flag.Parse()
	if testing.Short() {
		fmt.Println("test/procs: real processes are not for -short")
		return
	}
	os.Exit(withBinary(m))
}

func withBinary(m *testing.M) int {
	dir, err := os.MkdirTemp("", "postern-procs-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	if binary, err = clusters.Build(context.Background(), dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return m.Run()
}

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// arrange prepares a cluster for a test, without starting it. Its logs are shown if the test fails.
func arrange(t *testing.T, cfg clusters.Config) *clusters.Cluster {
	t.Helper()
	cfg.Binary, cfg.Dir = binary, t.TempDir()
	c, err := clusters.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			showLogs(t, c)
		}
	})
	return c
}

// start runs a cluster for a test.
func start(t *testing.T, cfg clusters.Config) *clusters.Cluster {
	t.Helper()
	c := arrange(t, cfg)
	began := time.Now()
	if err := c.Start(within(t, patience)); err != nil {
		t.Fatal(err)
	}
	t.Logf("%d nodes, %d edges and DNS were ready after %d ms", len(c.Nodes), len(c.Edges), time.Since(began).Milliseconds())
	return c
}

// shownLog is how many bytes of the end of each log are shown.
const shownLog = 8 << 10

func showLogs(t *testing.T, c *clusters.Cluster) {
	for _, p := range c.All() {
		showLog(t, p.Log)
	}
}

func showLog(t *testing.T, name string) {
	data, err := os.ReadFile(name)
	if err != nil {
		t.Error(err)
		return
	}
	if len(data) > shownLog {
		data = data[len(data)-shownLog:]
	}
	t.Logf("end of %s:\n%s", filepath.Base(name), data)
}

// eventually retries until try succeeds.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	ctx := within(t, patience)
	for {
		err := try()
		if err == nil {
			return
		}
		select {
		case <-ctx.Done():
			t.Fatalf("timed out waiting for %q: %v", what, err)
		case <-time.After(pollEvery):
		}
	}
}

// settle creates a tenant, and waits until all places know it.
func settle(t *testing.T, c *clusters.Cluster) *tenant.Tenant {
	t.Helper()
	w, err := tenant.New(within(t, patience), c)
	if err != nil {
		t.Fatal(err)
	}
	mustWait(t, c, w.Version)
	if address, err := w.Resolve(t.Context(), c.DNS, w.Name); err != nil || address != w.ENI {
		t.Fatalf("%s resolves to %s, %v, want %s", w.Name, address, err, w.ENI)
	}
	return w
}

func aws(ctx context.Context, p *processes.Process, method, path string, in, out any) (version uint64, err error) {
	return tenant.AWS(ctx, http.DefaultClient, p.API, method, path, in, out)
}

// wait runs `postern wait`.
func wait(t *testing.T, c *clusters.Cluster, args ...string) clusters.Result {
	t.Helper()
	r, err := c.Command(within(t, patience), append([]string{"wait"}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("wait %s: %s", strings.Join(args, " "), strings.TrimSpace(r.Stdout+r.Stderr))
	return r
}

func mustWait(t *testing.T, c *clusters.Cluster, version uint64) {
	t.Helper()
	if r := wait(t, c, "--index", strconv.FormatUint(version, 10), "--timeout", "50s"); r.Exit != 0 {
		t.Fatalf("wait for version %d: %+v", version, r)
	}
}

// watcher sends one request after the other until it is stopped.
type watcher struct {
	name     string
	done     atomic.Int64
	newest   atomic.Uint64
	failures chan error
	stop     context.CancelFunc
	ended    chan struct{}
}

// watch starts a watcher. try returns a version, which must never decrease.
func watch(t *testing.T, name string, try func(ctx context.Context) (uint64, error)) *watcher {
	ctx, cancel := context.WithCancel(t.Context())
	w := &watcher{name: name, failures: make(chan error, 100), stop: cancel, ended: make(chan struct{})}
	t.Cleanup(cancel)
	go func() {
		defer close(w.ended)
		for ctx.Err() == nil {
			version, err := try(ctx)
			switch {
			case ctx.Err() != nil:
				return
			case err == nil && version < w.newest.Load():
				err = fmt.Errorf("version %d after version %d", version, w.newest.Load())
			}
			if err != nil {
				select {
				case w.failures <- err:
				default:
				}
				continue
			}
			w.newest.Store(version)
			w.done.Add(1)
		}
	}()
	return w
}

// more waits until the watcher has succeeded n more times, which shows that the
// service still works.
func (w *watcher) more(t *testing.T, n int64) {
	t.Helper()
	goal := w.done.Load() + n
	eventually(t, w.name, func() error {
		select {
		case err := <-w.failures:
			t.Errorf("the watcher %q reported a failure: %v", w.name, err)
		default:
		}
		if done := w.done.Load(); done < goal {
			return fmt.Errorf("%d of %d requests", done, goal)
		}
		return nil
	})
}

// end stops the watcher. The test fails if any request failed.
func (w *watcher) end(t *testing.T) {
	t.Helper()
	w.stop()
	<-w.ended
	for {
		select {
		case err := <-w.failures:
			t.Errorf("the watcher %q reported a failure: %v", w.name, err)
		default:
			t.Logf("%s: %d requests, newest version %d", w.name, w.done.Load(), w.newest.Load())
			return
		}
	}
}

// lines returns the lines of a file that contain a string.
func lines(t *testing.T, file, text string) (found []string) {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		if strings.Contains(line, text) {
			found = append(found, line)
		}
	}
	return found
}
