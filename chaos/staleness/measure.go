package staleness

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/pace"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Measurement runs a command while it samples an API's answers at every edge and DNS server.
type Measurement struct {
	// Record is the history. It must pass its lines to Change.
	Record *history.Recorder
	Change *Change
	Admin  adminv1.AdminClient
	Edges  *traffic.Client
	// Servers are asked for each of the Names.
	Servers []traffic.NameServer
	Names   []string
	// Command makes the change.
	Command func() error
	// AtLeast is how long to keep sampling after the command, even if all answers have settled. Timeout is
	// how long to wait for them to settle.
	AtLeast, Timeout time.Duration
	// Progress is called a few times per second after the command has ended.
	Progress func(r Result, elapsed time.Duration)
}

const (
	// baseline is how long the old answers are sampled before the command starts. It exceeds one second, so
	// that a timestamp in a response's body is seen to vary.
	baseline = 1200 * time.Millisecond
	// settling is how long all answers must stay new. An answer can alternate for a while, for example
	// at a resolver that asks a different name server each time.
	settling = time.Second
	// checkEvery is the time between two evaluations of the history.
	checkEvery = 200 * time.Millisecond
	// samplesInFlight limits the unanswered samples of one question at one place.
	samplesInFlight = 16
)

// Run returns when no place gives an old answer anymore, at the timeout, or when ctx ends.
func (m *Measurement) Run(ctx context.Context) (Result, error) {
	log, err := m.openLog(ctx)
	if err != nil {
		return Result{}, err
	}
	sampling, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	m.sample(sampling, &running)
	running.Go(func() { m.followClock(sampling) })
	if !sched.Sleep(ctx, baseline+3*m.Change.interval) {
		return Result{}, context.Cause(ctx)
	}
	if why := m.Change.Unsteady(); why != "" {
		return Result{}, fmt.Errorf("the command was not run, because the API's response varies even without a change: %s. "+
			"A canary can cause this, and so can a rate limit, which a longer --interval avoids", why)
	}
	if err := log.during(ctx, m.Command); err != nil {
		return Result{}, err
	}
	return m.settle(ctx, log)
}

// sample starts a client for each edge, and one for each name at each DNS server.
func (m *Measurement) sample(ctx context.Context, running *sync.WaitGroup) {
	schedule := pace.Schedule{Every: m.Change.interval, InFlight: samplesInFlight}
	start := func(ask func() history.Line) {
		running.Go(func() {
			schedule.Run(ctx, func(int, time.Time) {
				sent := m.Record.Now()
				line := ask()
				line.Call, line.Return = sent, m.Record.Now()
				if ctx.Err() == nil {
					m.Record.Add(line)
				}
			})
		})
	}
	for _, edge := range m.Edges.Edges() {
		start(func() history.Line { return m.Edges.Send(ctx, edge) })
	}
	for _, server := range m.Servers {
		for _, name := range m.Names {
			start(func() history.Line { return server.Resolve(ctx, name) })
		}
	}
}

// settle waits until no place has given an old answer for a while.
func (m *Measurement) settle(ctx context.Context, log *commitLog) (Result, error) {
	began := time.Now()
	quiet := began
	dns := &dnsProgress{Measurement: m, log: log}
	for {
		err := dns.update(ctx)
		if status.Code(err) == codes.PermissionDenied {
			return Result{}, err
		}
		r := m.Change.Result()
		if len(r.Waiting()) > 0 || err != nil {
			quiet = time.Now()
		}
		elapsed := time.Since(began)
		settled := time.Since(quiet) > settling+3*m.Change.interval && elapsed >= m.AtLeast
		if settled || r.Commits == 0 || elapsed >= max(m.Timeout, m.AtLeast) || m.Record.Err() != nil {
			return r, errors.Join(err, m.Record.Err())
		}
		m.Progress(r, elapsed)
		// Evaluating a long history takes longer, so do it less often.
		if !sched.Sleep(ctx, min(max(checkEvery, elapsed/100), 2*time.Second)) {
			return r, err
		}
	}
}
