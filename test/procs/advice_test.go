package procs_test

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
)

// pooledClient keeps its connection, and tries each request five times. With the argument "stale", it also keeps its last
// addresses, and so copes with a DNS outage.
const pooledClient = `
import http.client, socket, sys, time, urllib.parse
url = urllib.parse.urlsplit(sys.argv[1])
look_up, known = socket.getaddrinfo, {}
def stale_if_error(*question):
    try: known[question] = look_up(*question)
    except socket.gaierror: pass
    return known[question]
if sys.argv[2] == "stale": socket.getaddrinfo = stale_if_error
connection = http.client.HTTPSConnection(url.netloc, timeout=10)
while True:
    start, result = time.monotonic(), "failed"
    for attempt in range(5):
        try:
            connection.request("GET", url.path)
            response = connection.getresponse()
            response.read()
            result = response.status
            break
        except (OSError, http.client.HTTPException): connection.close()
    print(f"{result} {(time.monotonic() - start) * 1000:.0f}ms", flush=True)
    time.sleep(0.02)
`

// A client that keeps its connection never meets a DNS outage. The advised fault must tell a correct client from a wrong one.
func TestAdviceToForceLookups(t *testing.T) {
	python := optional.Tool(t, "python3")
	gate := func(behavior string, flags ...string) clusters.Result {
		args := append([]string{"chaos", "run", "--nodes", "1", "--edges", "1", "--rate", "0"}, flags...)
		args = append(args, "--out", filepath.Join(t.TempDir(), "out"))
		args = append(args, "--fault", "dns all servfail", "--threshold", "own errors during < 3%", "--persistent")
		result, err := clusters.Run(t.Context(), binary, append(args, "--", python, "-c", pooledClient, "{{url}}", behavior)...)
		mustAll(t, err)
		return result
	}
	first := gate("stale")
	advice := regexp.MustCompile(`add the fault '([^']+)'`).FindStringSubmatch(first.Stdout + first.Stderr)
	if first.Exit != 2 || advice == nil {
		t.Fatalf("got %+v, want an inconclusive run that advises a fault", first)
	}
	for behavior, want := range map[string]int{"stale": 0, "fresh": 1} {
		if got := gate(behavior, "--fault", advice[1]); got.Exit != want {
			t.Errorf("the client with %s addresses: got %+v, want the exit code %d", behavior, got, want)
		}
	}
}
