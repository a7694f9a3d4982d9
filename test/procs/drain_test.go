package procs_test

import (
	"errors"
	"io"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"github.com/posternhq/postern/test/callers"
	"github.com/posternhq/postern/test/clusters"
)

// TestStopBreaksNoCall checks that a node that is asked to stop finishes its own requests and the requests that other
// nodes forwarded to it, whether or not it is the leader.
func TestStopBreaksNoCall(t *testing.T) {
	c := start(t, clusters.Config{Nodes: 3})
	var addresses []string
	for _, p := range c.Nodes {
		addresses = append(addresses, p.API)
	}
	calls := callers.Start(t, addresses, 9)
	calls.More(t, 100)
	for round := range 4 {
		leader, err := c.Leader(within(t, patience))
		if err != nil {
			t.Fatal(err)
		}
		stopped := leader
		if round%2 == 1 {
			for _, p := range c.Nodes {
				if p != leader {
					stopped = p
				}
			}
		}
		began := time.Now()
		if exit, err := stopped.Stop(within(t, stopPatience)); err != nil || exit != 0 {
			t.Fatalf("stop: exit code %d, %v", exit, err)
		}
		t.Logf("%s, leader: %v, ended after %d ms", stopped.ID, stopped == leader, time.Since(began).Milliseconds())
		calls.More(t, 50)
		if err := clusters.StartAll(within(t, patience), stopped); err != nil {
			t.Fatal(err)
		}
		calls.More(t, 50)
	}
	calls.Stop()
	calls.CheckUnbroken(t)
	calls.CheckKept(t, c.Nodes[0].API)
}

// TestRestartFinishesSlowCall checks that the cluster's API address keeps the connections to a node that is stopping,
// although the node fails its health checks.
func TestRestartFinishesSlowCall(t *testing.T) {
	// slowCall is longer than two health checks, and shorter than the time that a stopping node gives to a call.
	const slowCall = 5 * time.Second
	c := up(t, t.TempDir(), "--edges", "1")
	eventually(t, "a call at n1 while n1 stops", func() error {
		finish := beginCall(t, c.addresses.API)
		restart := exec.CommandContext(within(t, patience), binary, "cluster", "restart", "--dir", c.dir, "n1")
		if err := restart.Start(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(slowCall)
		response, err := finish()
		if err := errors.Join(err, restart.Wait()); err != nil {
			t.Fatal(err)
		}
		if response.StatusCode != http.StatusCreated {
			t.Fatalf("got status %d, want %d", response.StatusCode, http.StatusCreated)
		}
		if !response.Close {
			return errors.New("the response is not from a node that is stopping")
		}
		return nil
	})
}

// beginCall begins to create an API, and returns once a node reads the request's body. The function finish sends the
// rest of the body.
func beginCall(t *testing.T, address string) (finish func() (*http.Response, error)) {
	t.Helper()
	body, send := io.Pipe()
	request, err := http.NewRequestWithContext(within(t, patience), http.MethodPost, "http://"+address+"/restapis", body)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Expect", "100-continue")
	client := &http.Client{Transport: &http.Transport{ExpectContinueTimeout: patience}}
	t.Cleanup(client.CloseIdleConnections)
	var response *http.Response
	failure := make(chan error, 1)
	go func() {
		var err error
		if response, err = client.Do(request); err == nil {
			err = response.Body.Close()
		}
		failure <- err
	}()
	if _, err := io.WriteString(send, `{"name": `); err != nil {
		t.Fatal(errors.Join(err, <-failure))
	}
	return func() (*http.Response, error) {
		_, err := io.WriteString(send, `"slow"}`)
		err = errors.Join(err, send.Close(), <-failure)
		return response, err
	}
}

// TestStopOfDevBreaksNoCall checks the same for a cluster in one process: calls in
// flight finish before any of its nodes stops.
func TestStopOfDevBreaksNoCall(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), binary, "dev", "--nodes", "3", "--listen-api", "127.0.0.1:0", "--listen-grpc", "127.0.0.1:0", "--listen-admin", "127.0.0.1:0",
		"--listen-dns", "127.0.0.1:0", "--authority-port", "0", "--edge-port", "0", "--listen-proxy", "127.0.0.1:0")
	var api struct{ API string }
	dev := clusters.Serve(t, cmd, &api)
	calls := callers.Start(t, []string{api.API}, 8)
	calls.More(t, 100)
	if err := dev.Stop(); err != nil {
		t.Errorf("dev: %v", err)
	}
	calls.Stop()
	calls.CheckUnbroken(t)
}
