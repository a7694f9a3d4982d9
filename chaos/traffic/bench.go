package traffic

import (
	"context"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/pace"
)

// Bench describes one period of load.
type Bench struct {
	// Rate is the number of requests per second. If it is 0, each connection sends its next request as
	// soon as it has a response.
	Rate float64
	For  time.Duration
	// Connections is the largest number of requests in flight.
	Connections int
	Record      *history.Recorder
	// Progress, if set, is called about once per second with the number of requests that have ended.
	Progress func(requests int)
}

// Totals summarizes the requests of a Bench.
type Totals struct {
	// Elapsed is the time from the start until the last request ended.
	Elapsed time.Duration
	// Requests counts the requests that were sent, and Responses counts those that got a response.
	Requests, Responses int
	// Unsent counts the requests that were due, but were still waiting for a free connection at the end.
	Unsent int
	// Latency is measured from the time at which each request was due. A request without a response counts
	// as at least the timeout. An unsent request counts with the time that it had waited at the end.
	Latency calls.Durations
	Results map[Result]int
	// Edges counts the responses of each edge.
	Edges map[string]int
	// Failure is the error of the first request that got no response.
	Failure string
}

// Result is a class of responses.
type Result struct {
	// Decision is the edge's decision, such as history.Allowed, or NoResponse.
	Decision string
	Status   int
}

// NoResponse is the Decision of a request that timed out or lost its connection.
const NoResponse = "no response"

// Throughput returns the number of responses per second.
func (t *Totals) Throughput() float64 { return float64(t.Responses) / t.Elapsed.Seconds() }

// Run puts the edges under load, and returns when the last request has ended.
func (b Bench) Run(ctx context.Context, c *Client) *Totals {
	schedule := pace.Schedule{InFlight: b.Connections, Queue: true}
	limit := b.For
	if b.Rate > 0 {
		schedule.Every = pace.Every(b.Rate)
		schedule.Count = max(int(b.For/schedule.Every), 1)
		// If the edges cannot keep up, keep sending queued requests for one more request timeout, and then stop.
		limit = max(b.For, schedule.Every) + c.cfg.Timeout
	}
	sending, stop := context.WithTimeout(ctx, limit)
	defer stop()
	totals := &Totals{Results: map[Result]int{}, Edges: map[string]int{}}
	var mu sync.Mutex
	began := time.Now()
	reported := began
	schedule.Run(sending, func(_ int, due time.Time) {
		line := c.Send(context.WithoutCancel(ctx), AnyEdge)
		line.Call = due.Sub(b.Record.Epoch()).Microseconds()
		line.Return = b.Record.Now()
		b.Record.Add(line)
		mu.Lock()
		defer mu.Unlock()
		totals.add(line, c.cfg.Timeout)
		if b.Progress != nil && time.Since(reported) >= time.Second {
			reported = time.Now()
			b.Progress(totals.Requests)
		}
	})
	totals.Elapsed = time.Since(began)
	// The queue is in order, so the unsent requests are the last ones of the schedule.
	for n := totals.Requests; n < schedule.Count; n++ {
		waited := totals.Elapsed - time.Duration(n+1)*schedule.Every
		if waited <= 0 {
			break
		}
		totals.Unsent++
		totals.Latency.Add(waited)
	}
	return totals
}

func (t *Totals) add(line history.Line, timeout time.Duration) {
	t.Requests++
	latency := time.Duration(line.Return-line.Call) * time.Microsecond
	if line.Outcome != history.OK {
		t.Results[Result{Decision: NoResponse}]++
		t.Latency.Add(max(latency, timeout))
		if t.Failure == "" {
			t.Failure = line.Error
		}
		return
	}
	t.Responses++
	t.Results[Result{line.Value, line.Status}]++
	t.Edges[line.Target]++
	t.Latency.Add(latency)
}
