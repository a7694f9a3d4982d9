package bench

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
	"github.com/posternhq/postern/test/tenant"
)

var beside = flag.String("beside", "", "other binaries of postern that BenchmarkFunctionScaling measures too, separated by commas")

// scalingHandlers wait, compute and wait again, for the numbers of milliseconds that replace the verbs.
var scalingHandlers = []struct{ tool, file, code string }{
	{"python3", "work.py", `import time
def handler(event, context):
    before, compute, after = %d, %d, %d
    if before: time.sleep(before / 1000)
    end = time.process_time() + compute / 1000
    while time.process_time() < end: pass
    if after: time.sleep(after / 1000)
    return {"statusCode": 200}
`},
	{"node", "work.js", `const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
exports.handler = async () => {
  const [before, compute, after] = [%d, %d, %d];
  if (before) await sleep(before);
  for (const start = process.cpuUsage(), used = u => u.user + u.system; used(process.cpuUsage(start)) < compute * 1000;);
  if (after) await sleep(after);
  return {statusCode: 200};
};
`},
}

// BenchmarkFunctionScaling measures the rate and the failures of a cold function with a timeout of 3 s, under 64 clients.
func BenchmarkFunctionScaling(b *testing.B) {
	binaries := append([]string{build(b)}, strings.FieldsFunc(*beside, func(r rune) bool { return r == ',' })...)
	for _, handler := range scalingHandlers {
		for _, kind := range []struct {
			name                   string
			before, compute, after int
		}{
			{name: "trivial"},
			{name: "waits-20ms", before: 20},
			{name: "waits-1s", before: 1000},
			{name: "computes", compute: 300},
			{name: "waits-then-computes", before: 800, compute: 200},
			{name: "computes-then-waits", compute: 200, after: 800},
		} {
			for _, binary := range binaries {
				b.Run(handler.tool+"/"+kind.name+"/"+filepath.Base(binary), func(b *testing.B) {
					optional.Tool(b, handler.tool)
					code := fmt.Sprintf(handler.code, kind.before, kind.compute, kind.after)
					client, url := serveFunction(b, binary, handler.file, code)
					measureClients(b, client, url)
				})
			}
		}
	}
}

// serveFunction starts a cluster with an API in front of a function, and returns the API's client and URL.
func serveFunction(b *testing.B, binary, file, code string) (*http.Client, string) {
	c, err := clusters.New(clusters.Config{Binary: binary, Dir: b.TempDir(), Nodes: 1, Edges: 1, OwnPorts: true})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = c.Close() })
	if err := c.Start(soon(b)); err != nil {
		b.Fatal(err)
	}
	t, err := tenant.New(soon(b), c)
	if err != nil {
		b.Fatal(err)
	}
	dir := b.TempDir()
	if err := os.WriteFile(filepath.Join(dir, file), []byte(code), 0o600); err != nil {
		b.Fatal(err)
	}
	runner := exec.CommandContext(b.Context(), binary, "function", "serve", "work",
		"--timeout", "3s", "--dir", dir, "--handler", "work.handler", "--api", "http://"+c.Nodes[0].API)
	runner.Cancel = func() error { return runner.Process.Signal(os.Interrupt) }
	if err := runner.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = runner.Wait() })
	const arn = "arn:aws:lambda:us-west-2:123456789012:function:work"
	deploy(b, c, t, "work", call{"PUT", "/methods/GET/integration", map[string]any{
		"type": "AWS_PROXY", "httpMethod": "POST",
		"uri": "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/" + arn + "/invocations",
	}})
	client := t.Client(c.Edges[0])
	url := "https://" + t.Name + "/work"
	poll.Until(b, "the function responds", func() bool { return gets200(b.Context(), client, url) })
	return client, url
}

// measureClients lets each client send one request after another. The rate includes the time that the last requests take.
func measureClients(b *testing.B, client *http.Client, url string) {
	const (
		clients  = 64
		duration = 5 * time.Second
	)
	var successes, failures atomic.Int64
	for b.Loop() {
		end := time.Now().Add(duration)
		var group sync.WaitGroup
		for range clients {
			own := &http.Client{Transport: client.Transport.(*http.Transport).Clone()}
			group.Go(func() {
				defer own.CloseIdleConnections()
				for time.Now().Before(end) {
					if gets200(b.Context(), own, url) {
						successes.Add(1)
					} else {
						failures.Add(1)
					}
				}
			})
		}
		group.Wait()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(successes.Load())/b.Elapsed().Seconds(), "calls/s")
	b.ReportMetric(float64(failures.Load()), "failed")
}

func gets200(ctx context.Context, client *http.Client, url string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	response, err := client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode == http.StatusOK
}
