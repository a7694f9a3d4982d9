package role

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/test/poll"
)

// keyedCluster is a node that uses the keys from `postern admin keys create`.
type keyedCluster struct {
	*guarded
	t    *testing.T
	keys string
}

func startKeyed(t *testing.T) *keyedCluster {
	c := &keyedCluster{t: t, keys: t.TempDir()}
	c.await("created", "admin", "keys", "create", "--out", c.keys)
	key, err := readFirstKey(filepath.Join(c.keys, "client"))
	if err != nil {
		t.Fatal(err)
	}
	c.guarded = startGuarded(t, t.TempDir(), "--keys", filepath.Join(c.keys, "node"))
	c.stop = sync.OnceFunc(c.stop)
	t.Cleanup(func() {
		c.stop()
		if strings.Contains(c.stdout.String()+c.stderr.String(), key.SecretAccessKey) {
			t.Error("the node printed the first access key, want it in no log")
		}
	})
	t.Setenv("AWS_ACCESS_KEY_ID", key.AccessKeyID)
	t.Setenv("AWS_SECRET_ACCESS_KEY", key.SecretAccessKey)
	t.Setenv("POSTERN_API", "http://"+c.api)
	c.await("leader", "status")
	return c
}

// await repeats a command until its output matches a pattern, and returns the submatches.
func (c *keyedCluster) await(pattern string, args ...string) (match []string) {
	c.t.Helper()
	poll.Until(c.t, strings.Join(args, " ")+" prints "+pattern, func() bool {
		var stdout, stderr shared
		_ = run(c.t.Context(), args, &stdout, &stderr)
		match = regexp.MustCompile(pattern).FindStringSubmatch(stdout.String())
		return match != nil
	})
	return match
}

// start runs an edge or a DNS server until it is ready. The result stops the process and returns its log.
func (c *keyedCluster) start(role string, flags ...string) (stop func() string) {
	args := []string{role, "--id", role + "1", "--keys", filepath.Join(c.keys, role), "--servers", c.grpc}
	if role == "edge" {
		args = append(args, "--listen-public", "127.0.0.1:0")
	} else {
		args = append(args, "--listen-dns", "127.0.0.1:0", "--authority-port", "0")
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	var log shared
	var running sync.WaitGroup
	running.Go(func() { _ = run(ctx, append(args, flags...), &log, &log) })
	c.t.Cleanup(running.Wait)
	c.await(role+`1.* ready`, "status")
	return func() string {
		cancel()
		running.Wait()
		return log.String()
	}
}

func TestReturnWithoutDirectory(t *testing.T) {
	c := startKeyed(t)
	for _, role := range []string{"edge", "dns"} {
		c.start(role, "--data", t.TempDir())()
		c.await(role+`1.* unreachable`, "status")
		c.start(role, "--data", t.TempDir())
	}
}

func TestEphemeralProcesses(t *testing.T) {
	t.Chdir(t.TempDir())
	c := startKeyed(t)
	for _, role := range []string{"edge", "dns"} {
		log := c.start(role, "--ephemeral", "--max-staleness", "1h")()
		if status := c.await(`(?s).+`, "status")[0]; strings.Contains(status, role+"1") {
			t.Errorf("%s1 is registered after its stop, want it gone:\n%s\n%s", role, status, log)
		}
	}
	if files, err := os.ReadDir("."); err != nil || len(files) > 0 {
		t.Errorf("the working directory contains %v (error %v), want nothing", files, err)
	}

	c.start("dns", "--ephemeral", "--max-staleness", "1s")
	address := c.await(`"dns1-resolver"[^}]*"address":\s*"([^"]+)"|"address":\s*"([^"]+)"[^}]*"dns1-resolver"`, "status", "-o", "json")
	responds := func(rcode int) func() bool {
		return func() bool {
			response, err := dns.Exchange(new(dns.Msg).SetQuestion("example.test.", dns.TypeA), address[1]+address[2])
			return err == nil && response.Rcode == rcode
		}
	}
	poll.Until(t, "the DNS server refuses a foreign name", responds(dns.RcodeRefused))
	c.stop()
	poll.Until(t, "the stale DNS server fails all queries", responds(dns.RcodeServerFailure))
}

// A container of the Helm chart can restart in its pod, after it has left the cluster.
func TestLeaveAndReturn(t *testing.T) {
	c := startKeyed(t)
	for _, role := range []string{"edge", "dns"} {
		data := t.TempDir()
		log := c.start(role, "--data", data, "--leave")()
		if status := c.await(`(?s).+`, "status")[0]; strings.Contains(status, role+"1") {
			t.Errorf("%s1 is registered after its stop, want it gone:\n%s\n%s", role, status, log)
		}
		c.start(role, "--data", data, "--leave")()
	}
}
