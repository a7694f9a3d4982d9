package traffic

import (
	"context"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/pace"
	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/internal/sched"
)

// Bench describes one period of load.
type Bench struct {
	// Rate is the number of requests per second. If it is 0, each connection sends its next request as
	// soon as it has a response.
	Rate float64
	For  time.Duration
	// Connections is the largest number of requests in flight. Each lane gets an equal share, and at least one.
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
	// Service is measured from the time at which each request was sent.
	Service calls.Durations
	// Behind is the longest delay with which the last request of an edge or a connection was sent.
	Behind time.Duration
	// Paused is the total time for which this process waited for a CPU, and LongestPause is the longest such wait.
	Paused, LongestPause time.Duration
	Results              map[Result]int
	// Edges counts the responses of each edge.
	Edges map[string]int
	// Diverted counts, for each edge, the requests that another edge answered because that edge was gone.
	Diverted map[string]int
	// Successes counts each edge's responses that were no errors.
	Successes map[string]int
	// OldestVersions contains the oldest version by which each edge decided a request.
	OldestVersions map[string]uint64
	// Failure is the error of the first request that got no response.
	Failure string
	// Stall is the longest stall of any edge.
	Stall Stall
}

// Stall is a period in which an edge had requests in flight, and none of them ended. Unlike a latency, its length does
// not grow with the number of requests that queue at the edge.
type Stall struct {
	// Edge is the id of the edge. It is AnyEdge if the edges are unknown, and the stall is that of one connection.
	Edge   string
	Length time.Duration
}

// Result is a group of equal responses.
type Result struct {
	// Decision is the edge's decision, such as history.Allowed, or else NoEdge or NoResponse.
	Decision string
	Status   int
	Class    requestclass.Class
}

// NoResponse is the Decision of a request that timed out or lost its connection.
const NoResponse = "no response"

// Throughput returns the number of responses per second.
func (t *Totals) Throughput() float64 { return float64(t.Responses) / t.Elapsed.Seconds() }

// benchRun is a Bench in progress.
type benchRun struct {
	Bench
	mu     sync.Mutex
	totals *Totals
	// reported is the time of the last call of Progress.
	reported time.Time
}

// Run puts the edges under load, and returns when the last request has ended. At a fixed rate, the requests are dealt
// to the edges in turn, whether or not an edge has answered its earlier requests.
func (b Bench) Run(ctx context.Context, c *Client) *Totals {
	lanes := c.splitIntoLanes(b.Connections)
	totals := &Totals{
		Results:        map[Result]int{},
		Edges:          map[string]int{},
		Diverted:       map[string]int{},
		Successes:      map[string]int{},
		OldestVersions: map[string]uint64{},
	}
	began := time.Now()
	run := &benchRun{Bench: b, totals: totals, reported: began}
	watching, stopWatching := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { totals.measureSchedulerPauses(watching) })
	var running sync.WaitGroup
	for i, l := range lanes {
		schedule := pace.Schedule{InFlight: l.connections, Queue: true}
		limit := b.For
		if b.Rate > 0 {
			every := pace.IntervalForRate(b.Rate)
			schedule.Every = every * time.Duration(len(lanes))
			schedule.Start = began.Add(every*time.Duration(i+1) - schedule.Every)
			schedule.Count = shareOf(max(int(b.For/every), 1), i, len(lanes))
			if schedule.Count == 0 {
				break
			}
			// If the edges cannot keep up, keep sending queued requests for one more request timeout, and then stop.
			limit = max(b.For, every) + c.cfg.Timeout
		}
		watcher.Go(func() { l.watchForReturn(watching) })
		running.Go(func() { run.runLane(ctx, l, schedule, limit) })
	}
	running.Wait()
	totals.Elapsed = time.Since(began)
	stopWatching()
	watcher.Wait()
	return totals
}

// runLane sends the requests of one lane, for at most the time limit.
func (b *benchRun) runLane(ctx context.Context, l *lane, schedule pace.Schedule, limit time.Duration) {
	defer l.close()
	sending, stop := context.WithTimeout(ctx, limit)
	defer stop()
	began := time.Now()
	sent := 0
	var stalls stallTimer
	schedule.Run(sending, func(n int, due time.Time) {
		stalls.begin()
		started := time.Now()
		line, searched := l.send(context.WithoutCancel(ctx))
		service := time.Since(started) - searched
		stall := stalls.end()
		if service >= l.client.cfg.Timeout && time.Since(began) >= b.For {
			// The edge hangs, so each queued request would only delay the end by another timeout.
			stop()
		}
		line.Call = due.Add(searched).Sub(b.Record.Epoch()).Microseconds()
		line.Return = b.Record.Now()
		b.Record.Add(line)
		b.mu.Lock()
		defer b.mu.Unlock()
		sent++
		b.totals.add(line, l.client.cfg.Timeout)
		if l.edge != AnyEdge && line.Outcome == history.OK && line.Target != l.edge {
			b.totals.Diverted[l.edge]++
		}
		b.totals.Service.Add(service)
		if stall > b.totals.Stall.Length {
			b.totals.Stall = Stall{Edge: l.edge, Length: stall}
		}
		if n == schedule.Count-1 {
			b.totals.Behind = max(b.totals.Behind, started.Sub(due))
		}
		if b.Progress != nil && time.Since(b.reported) >= time.Second {
			b.reported = time.Now()
			b.Progress(b.totals.Requests)
		}
	})
	b.mu.Lock()
	defer b.mu.Unlock()
	// The queue is in order, so the unsent requests are the last ones of the schedule.
	for n := sent; n < schedule.Count; n++ {
		waited := time.Since(schedule.Start) - time.Duration(n+1)*schedule.Every
		if waited <= 0 {
			break
		}
		b.totals.Unsent++
		b.totals.Latency.Add(waited)
	}
}

// stallTimer measures how long the requests of one lane are in flight before any of them ends.
type stallTimer struct {
	mu       sync.Mutex
	inFlight int
	// since is the time at which the last request ended, or at which an idle lane got a request.
	since time.Time
}

// begin records the start of a request.
func (s *stallTimer) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inFlight == 0 {
		s.since = time.Now()
	}
	s.inFlight++
}

// end records the end of a request, and returns the length of the stall that preceded it.
func (s *stallTimer) end() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	stall := time.Since(s.since)
	s.since = time.Now()
	s.inFlight--
	return stall
}

// measureSchedulerPauses sets Paused and LongestPause from how late a timer fires, until ctx ends.
func (t *Totals) measureSchedulerPauses(ctx context.Context) {
	const interval = 10 * time.Millisecond
	for last := time.Now(); sched.Sleep(ctx, interval); last = time.Now() {
		late := time.Since(last) - interval
		t.Paused += late
		t.LongestPause = max(t.LongestPause, late)
	}
}

func (t *Totals) add(line history.Line, timeout time.Duration) {
	t.Requests++
	latency := time.Duration(line.Return-line.Call) * time.Microsecond
	if line.Outcome != history.OK {
		t.Results[Result{Decision: NoResponse, Class: requestclass.Failed}]++
		t.Latency.Add(max(latency, timeout))
		if t.Failure == "" {
			t.Failure = line.Error
		}
		return
	}
	t.Responses++
	t.Results[Result{line.Value, line.Status, line.Class}]++
	t.Latency.Add(latency)
	if line.Target == NoEdge {
		return
	}
	t.Edges[line.Target]++
	if oldest, found := t.OldestVersions[line.Target]; !found || line.Version < oldest {
		t.OldestVersions[line.Target] = line.Version
	}
	if !line.Class.IsError() {
		t.Successes[line.Target]++
	}
}
