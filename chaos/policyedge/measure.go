package policyedge

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/pace"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/cputime"
	"github.com/posternhq/postern/internal/requestclass"
)

// inFlight is the number of concurrent requests.
const inFlight = 4

// series contains the runs of one policy with one group of calls.
type series struct {
	// perSecond has each run's throughput, and cpuNS has each run's CPU time per request.
	perSecond, cpuNS []float64
	latency          calls.Durations
}

// measure makes all runs. The policies take turns in a rotating order, so that a change in the machine's speed affects all.
func (l *lab) measure(ctx context.Context, groups []*group, c Config) error {
	var done, runs int
	for _, g := range groups {
		runs += c.Rounds * len(g.subjects)
	}
	length := c.Duration / time.Duration(c.Rounds)
	for _, g := range groups {
		for round := range c.Rounds {
			for turn := range g.subjects {
				i := (round + turn) % len(g.subjects)
				if err := l.deploy(ctx, g.subjects[i], g.signed); err != nil {
					return err
				}
				// A short run that does not count opens the connections, and outlasts the work of the deployment.
				err := g.run(ctx, length/10, &series{})
				if err == nil {
					err = g.run(ctx, length, &g.series[i])
				}
				if err != nil {
					return fmt.Errorf("%s: %w", g.subjects[i].name, err)
				}
				done++
				c.Progress(done, runs)
			}
		}
	}
	return nil
}

// run sends all calls in turn, at least once and for at least the given time, and adds the result to a series.
func (g *group) run(ctx context.Context, length time.Duration, into *series) error {
	sending, stop := context.WithCancel(ctx)
	defer stop()
	var mu sync.Mutex
	var failure error
	var sent float64
	began := time.Now()
	cpuBefore := cputime.Used()
	pace.Schedule{InFlight: inFlight}.Run(sending, func(n int, due time.Time) {
		c := g.calls[n%len(g.calls)]
		err := c.send(ctx, g.allowed)
		latency := time.Since(due)
		mu.Lock()
		defer mu.Unlock()
		sent++
		into.latency.Add(latency)
		if err != nil {
			failure = fmt.Errorf("request %d: %w", c.position, err)
		}
		if err != nil || (n+1)%len(g.calls) == 0 && time.Since(began) >= length {
			stop()
		}
	})
	into.perSecond = append(into.perSecond, sent/time.Since(began).Seconds())
	into.cpuNS = append(into.cpuNS, float64(cputime.Used()-cpuBefore)/sent)
	return errors.Join(failure, ctx.Err())
}

// send sends the call once, and returns an error unless the edge decides as expected.
func (c *call) send(ctx context.Context, allowed bool) error {
	want := requestclass.Denied
	if allowed {
		want = requestclass.Served
	}
	switch line := c.client.Send(ctx, traffic.AnyEdge); {
	case line.Outcome != history.OK:
		return fmt.Errorf("%s got no response: %s", line.Key, line.Error)
	case line.Class != want:
		return fmt.Errorf("%s should be %s, but the edge responded with %d (%s)", line.Key, want, line.Status, line.Class)
	}
	return nil
}
