package controlplane

import (
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/posternhq/postern/test/poll"
)

// Without a leader, every node serves stale reads, including those of authenticated callers.
func TestStaleReadsWithoutALeader(t *testing.T) {
	t.Parallel()
	keys := make(chan aws.Credentials, 3)
	c := startTrio(t, func(cfg *Config) {
		shortHeartbeat(cfg)
		cfg.Auth = AuthSigV4
		cfg.RootKey = func(_, id, secret string) { keys <- aws.Credentials{AccessKeyID: id, SecretAccessKey: secret} }
	})
	key := <-keys
	ask := func(s *Server, method, body string, stale bool) (status int, answer string) {
		t.Helper()
		r, err := http.NewRequestWithContext(within(t, time.Minute), method, s.URL()+"/restapis", strings.NewReader(body))
		if err != nil {
			return 0, err.Error()
		}
		if stale {
			r.Header.Set("x-postern-consistency", "stale")
		}
		hash := sha256.Sum256([]byte(body))
		if err := v4.NewSigner().SignHTTP(t.Context(), key, r, hex.EncodeToString(hash[:]), "apigateway", "us-west-2", time.Now()); err != nil {
			return 0, err.Error()
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			return 0, err.Error()
		}
		defer resp.Body.Close()
		data, _ := io.ReadAll(resp.Body)
		return resp.StatusCode, string(data)
	}
	if code, answer := ask(c.nodes[0], "POST", `{"name":"seen"}`, false); code != http.StatusCreated {
		t.Fatalf("create: %d %s", code, answer)
	}
	for _, n := range c.nodes {
		poll.Until(t, n.cfg.ID+" has the API", func() bool {
			code, answer := ask(n, "GET", "", true)
			return code == http.StatusOK && strings.Contains(answer, "seen")
		})
	}
	c.setCut(true, c.nodes...)
	poll.Until(t, "nobody leads", func() bool {
		for _, n := range c.nodes {
			if !n.contact.lost.Load() {
				return false
			}
		}
		return true
	})
	// Send the other requests concurrently, because a node waits for a leader before it refuses them.
	var refusals sync.WaitGroup
	for _, n := range c.nodes {
		if code, answer := ask(n, "GET", "", true); code != http.StatusOK || !strings.Contains(answer, "seen") {
			t.Errorf("a stale read at %s: %d %s", n.cfg.ID, code, answer)
		}
		refusals.Go(func() {
			if code, answer := ask(n, "GET", "", false); code != http.StatusServiceUnavailable {
				t.Errorf("a linearizable read at %s: %d %s", n.cfg.ID, code, answer)
			}
		})
		refusals.Go(func() {
			if code, answer := ask(n, "POST", `{"name":"lost"}`, true); code != http.StatusServiceUnavailable {
				t.Errorf("a write at %s that asks for a stale answer: %d %s", n.cfg.ID, code, answer)
			}
		})
	}
	refusals.Wait()
}
