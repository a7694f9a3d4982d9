package calibrate

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// curlLoop starts curl for each number that it reads, and prints that number with the result. Loading the system's
// certificates would take longer than the request, and so would the large curves that some systems prefer.
const curlLoop = `while read -r n; do
	curl -s -o /dev/null -m 5 --cacert "$1" --curves X25519:P-256 -w "$n %{exitcode} %{http_code} %{time_total}\n" "$0" &
done; wait`

// curl is a shell that starts curl for each request.
type curl struct {
	shell  *exec.Cmd
	input  io.WriteCloser
	lastID atomic.Int64
	// results holds a chan curlResult for each request in flight.
	results sync.Map

	mu sync.Mutex
	// samples has the times that curl has measured, which omit the start of its process.
	samples Samples
}

type curlResult struct{ exitCode, status int }

func (r curlResult) failed() bool { return r.exitCode != 0 || r.status != http.StatusOK }

// startCurl starts a shell that calls a URL. launcher is the command that runs the shell, if there is one.
func startCurl(url, caFile string, launcher ...string) (c *curl, err error) {
	command := slices.Concat(launcher, []string{"sh", "-c", curlLoop, url, caFile})
	c = &curl{shell: exec.Command(command[0], command[1:]...)}
	if c.input, err = c.shell.StdinPipe(); err != nil {
		return nil, err
	}
	output, err := c.shell.StdoutPipe()
	if err != nil {
		return nil, err
	}
	go c.deliverResults(output)
	return c, c.shell.Start()
}

func (c *curl) deliverResults(output io.Reader) {
	for lines := bufio.NewScanner(output); lines.Scan(); {
		var id int64
		var result curlResult
		var seconds float64
		if _, err := fmt.Sscanf(lines.Text(), "%d %d %d %g", &id, &result.exitCode, &result.status, &seconds); err != nil {
			continue
		}
		c.addSample(time.Duration(seconds*float64(time.Second)), result.failed())
		if waiting, found := c.results.LoadAndDelete(id); found {
			waiting.(chan curlResult) <- result
		}
	}
}

func (c *curl) addSample(took time.Duration, failed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.samples = append(c.samples, &sample{sent: now.Add(-took), ended: now, failed: failed})
	slices.SortFunc(c.samples, func(a, b *sample) int { return a.sent.Compare(b.sent) })
}

// takeSamples returns and forgets the requests that have ended.
func (c *curl) takeSamples() Samples {
	c.mu.Lock()
	defer c.mu.Unlock()
	taken := c.samples
	c.samples = nil
	return taken
}

func (c *curl) get() error {
	id := c.lastID.Add(1)
	done := make(chan curlResult, 1)
	c.results.Store(id, done)
	if _, err := fmt.Fprintln(c.input, id); err != nil {
		return err
	}
	select {
	case result := <-done:
		if result.failed() {
			return fmt.Errorf("curl: exit code %d, status %d", result.exitCode, result.status)
		}
		return nil
	case <-time.After(2 * requestTimeout):
		return errors.New("curl has not exited")
	}
}

func (c *curl) close() error {
	c.input.Close()
	return c.shell.Wait()
}
