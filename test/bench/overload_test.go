package bench

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/test/optional"
	"github.com/posternhq/postern/test/poll"
	"github.com/posternhq/postern/test/tenant"
)

const (
	// clientTimeout is the time after which a client of an overloaded API gives up.
	clientTimeout = 3 * time.Second
	// countedTime is the period in which successes count. It begins when the queues have filled, and ends with the load.
	countedTime = 8 * time.Second
)

// costlyModel makes the validation of a body much dearer than its reception.
const costlyModel = `{"type": "array", "uniqueItems": true, "items": {"allOf": [
	{"type": "object", "required": ["sku"], "properties": {
		"sku": {"type": "string", "pattern": "^a[0-9]+$"},
		"name": {"type": "string", "pattern": "^[a-z ]+[0-9]+$"},
		"added": {"type": "string", "format": "date-time"}}},
	{"properties": {"price": {"multipleOf": 0.01}}}]}}`

// BenchmarkOverload measures which share of its capacity a busy method completes at 1.2, 2 and 5 times that load.
// The target is 80% from twice the capacity on.
func BenchmarkOverload(b *testing.B) {
	b.Run("validator", func(b *testing.B) {
		// The other core belongs to the clients.
		b.Setenv("GOMAXPROCS", "1")
		c := cluster(b, 1, 1)
		t, err := tenant.New(soon(b), c)
		if err != nil {
			b.Fatal(err)
		}
		create := func(path string, in map[string]any) string {
			var made struct{ ID string }
			_, err := tenant.AWS(soon(b), http.DefaultClient, c.Nodes[0].API, "POST", "/restapis/"+t.API+path, in, &made)
			if err != nil {
				b.Fatal(err)
			}
			return made.ID
		}
		create("/models", map[string]any{"name": "Order", "contentType": "application/json", "schema": costlyModel})
		deploy(b, c, t, "busy",
			call{"PUT", "/methods/POST", map[string]any{
				"authorizationType":  "NONE",
				"requestValidatorId": create("/requestvalidators", map[string]any{"name": "body", "validateRequestBody": true}),
				"requestModels":      map[string]string{"application/json": "Order"},
			}},
			call{"PUT", "/methods/POST/responses/200", map[string]any{}},
			call{"PUT", "/methods/POST/integration", map[string]any{
				"type": "MOCK", "requestTemplates": map[string]string{"application/json": `{"statusCode": 200}`},
			}},
			call{"PUT", "/methods/POST/integration/responses/200", map[string]any{}},
		)
		var items []string
		for i := range 8000 {
			items = append(items, fmt.Sprintf(`{"sku":"a%d","name":"oak desk %[1]d","price":1.25,"added":"2026-03-01T10:00:00Z"}`, i))
		}
		body := "[" + strings.Join(items, ",") + "]"
		busyMethod{t.Client(c.Edges[0]), "POST", "https://" + t.Name + "/busy", body}.measure(b, 4)
	})
	b.Run("function", func(b *testing.B) {
		optional.Tool(b, "python3")
		c := cluster(b, 1, 1)
		t, err := tenant.New(soon(b), c)
		if err != nil {
			b.Fatal(err)
		}
		dir := b.TempDir()
		const code = "import time\ndef handler(event, context):\n    time.sleep(0.5)\n    return {'statusCode': 200}\n"
		if err := os.WriteFile(filepath.Join(dir, "busy.py"), []byte(code), 0o600); err != nil {
			b.Fatal(err)
		}
		runner := exec.CommandContext(b.Context(), build(b), "function", "serve", "busy",
			"--concurrency", "10", "--dir", dir, "--handler", "busy.handler", "--api", "http://"+c.Nodes[0].API)
		runner.Cancel = func() error { return runner.Process.Signal(os.Interrupt) }
		if err := runner.Start(); err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = runner.Wait() })
		const arn = "arn:aws:lambda:us-west-2:123456789012:function:busy"
		deploy(b, c, t, "busy", call{"PUT", "/methods/GET/integration", map[string]any{
			"type": "AWS_PROXY", "httpMethod": "POST",
			"uri": "arn:aws:apigateway:us-west-2:lambda:path/2015-03-31/functions/" + arn + "/invocations",
		}})
		busyMethod{t.Client(c.Edges[0]), "GET", "https://" + t.Name + "/busy", ""}.measure(b, 10)
	})
}

// busyMethod is a method whose requests wait for a scarce resource.
type busyMethod struct {
	client            *http.Client
	method, url, body string
}

// measure reports the capacity, which is the rate of some clients that each wait for their response, and the shares.
func (m busyMethod) measure(b *testing.B, clients int) {
	poll.Until(b, "the method responds", m.succeeds)
	var capacity, mild, twice, fiveTimes float64
	for b.Loop() {
		rate := m.successRate(2*clientTimeout, func(ctx context.Context, send func()) {
			var group sync.WaitGroup
			for range clients {
				group.Go(func() {
					for ctx.Err() == nil {
						send()
					}
				})
			}
			group.Wait()
		})
		capacity += rate
		// At this load, the wait in the queue reaches the timeout only after five timeouts.
		mild += m.successRate(7*clientTimeout, randomLoad(1.2*rate))
		twice += m.successRate(2*clientTimeout, steadyLoad(2*rate))
		fiveTimes += m.successRate(2*clientTimeout, steadyLoad(5*rate))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(capacity/float64(b.N), "capacity-req/s")
	b.ReportMetric(100*mild/capacity, "%-at-1.2x")
	b.ReportMetric(100*twice/capacity, "%-at-2x")
	b.ReportMetric(100*fiveTimes/capacity, "%-at-5x")
}

// offeredLoad calls send until ctx ends, and returns when all calls have returned.
type offeredLoad func(ctx context.Context, send func())

func steadyLoad(rate float64) offeredLoad {
	return loadWithGaps(func() float64 { return 1 / rate })
}

// randomLoad sends requests at independent times. Some then still succeed between the failures, so a queue stays FIFO.
func randomLoad(rate float64) offeredLoad {
	return loadWithGaps(func() float64 { return rand.ExpFloat64() / rate })
}

func loadWithGaps(seconds func() float64) offeredLoad {
	return func(ctx context.Context, send func()) {
		var group sync.WaitGroup
		for due := time.Now(); ctx.Err() == nil; due = due.Add(time.Duration(seconds() * float64(time.Second))) {
			time.Sleep(time.Until(due))
			group.Go(send)
		}
		group.Wait()
	}
}

// successRate returns the successes per second under a load, after a time in which the queues fill.
func (m busyMethod) successRate(warmUp time.Duration, load offeredLoad) float64 {
	counting := time.Now().Add(warmUp)
	ctx, cancel := context.WithDeadline(context.Background(), counting.Add(countedTime))
	defer cancel()
	var successes atomic.Int64
	load(ctx, func() {
		if m.succeeds() && ctx.Err() == nil && time.Now().After(counting) {
			successes.Add(1)
		}
	})
	return float64(successes.Load()) / countedTime.Seconds()
}

func (m busyMethod) succeeds() bool {
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, m.method, m.url, strings.NewReader(m.body))
	if err != nil {
		return false
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := m.client.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err == nil && response.StatusCode == http.StatusOK
}
