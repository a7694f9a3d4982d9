package chaos

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/userprogram"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
)

// harm says what a fault does to the attempts of a client.
type harm string

const (
	refusesAll   harm = "process edges kill"
	hangsAll     harm = "links clients edges blackhole"
	refusesSome  harm = "calls all status 503 30%"
	refusesFirst harm = "calls all throttle first 1"
)

type virtualFault struct {
	kind  harm
	lasts time.Duration
}

// virtualClient describes a program that runs in virtual time.
type virtualClient struct {
	isPersistent bool
	// interval is the time between two runs, or the pause between two requests of a persistent program.
	interval         time.Duration
	retries          int
	backoff, timeout time.Duration
	// extraFailures is the number of requests that fail during the fault, whatever their attempts get.
	extraFailures int
}

// loggedRequest is what a client knows about one of its requests.
type loggedRequest struct {
	start, end             time.Time
	hasFailed, hasMetFault bool
}

// virtualRun is a finished run, with the client's log in the order in which the requests began.
type virtualRun struct {
	fault  virtualFault
	result *Result
	log    []loggedRequest
	// The fault lasted from from until to, and the program ran until stopped.
	from, to, stopped time.Time
}

// virtualWorld is the cluster and the host of a virtual client. It implements runner.Cluster and userprogram.Host.
type virtualWorld struct {
	runner.Cluster
	client   virtualClient
	recorder *history.Recorder

	mu     sync.Mutex
	random *rand.Rand
	run    virtualRun
	// refused counts the attempts that the fault has refused, and spoiled the extra failures.
	refused, spoiled int
	healed           sync.WaitGroup
}

func (w *virtualWorld) InjectFault(_ context.Context, f fault.Fault, lasts time.Duration) (*runner.Injection, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.run.from = time.Now()
	w.run.to = time.Now().Add(lasts)
	w.recorder.AddEvent(history.Line{Kind: history.Fault, Key: "1", Value: f.String()})
	injection := &runner.Injection{Fault: f, Began: time.Now()}
	w.healed.Go(func() {
		time.Sleep(lasts)
		w.recorder.AddEvent(history.Line{Kind: history.Healed, Key: "1"})
		injection.RecordEnd(time.Now(), 1)
	})
	return injection, nil
}

func (w *virtualWorld) EndAllFaults(context.Context) error {
	w.healed.Wait()
	return nil
}

func (*virtualWorld) Environment() []string { return nil }
func (*virtualWorld) Close()                {}

func (w *virtualWorld) Start(ctx context.Context, cmd *exec.Cmd) (wait func() error, err error) {
	if w.client.isPersistent {
		return func() error { return w.loop(ctx, cmd.Stdout) }, nil
	}
	return func() error {
		if w.send(ctx).hasFailed {
			return errors.New("exit status 1")
		}
		return nil
	}, nil
}

func (w *virtualWorld) loop(ctx context.Context, stdout io.Writer) error {
	for sched.Sleep(ctx, w.client.interval) {
		r := w.send(ctx)
		if ctx.Err() == nil {
			fmt.Fprintln(stdout, map[bool]string{false: "ok", true: "error"}[r.hasFailed], r.end.Sub(r.start).Seconds(), "s")
		}
	}
	return nil
}

// send performs one request with its retries, and logs it. A request that is interrupted has failed.
func (w *virtualWorld) send(ctx context.Context) loggedRequest {
	r := loggedRequest{start: time.Now(), hasFailed: true}
	for attempt := 0; attempt <= w.client.retries && r.hasFailed && (attempt == 0 || sched.Sleep(ctx, w.client.backoff)); attempt++ {
		took, isHit := w.attempt()
		r.hasFailed = !sched.Sleep(ctx, took) || isHit
		r.hasMetFault = r.hasMetFault || isHit
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	r.end = time.Now()
	if w.isFaulty(r.start) && !r.hasFailed && w.spoiled < w.client.extraFailures {
		w.spoiled++
		r.hasFailed = true
		r.hasMetFault = true
	}
	if r.hasMetFault || ctx.Err() == nil {
		w.run.log = append(w.run.log, r)
	}
	return r
}

func (w *virtualWorld) isFaulty(at time.Time) bool {
	return !at.Before(w.run.from) && at.Before(w.run.to)
}

// attempt returns how long an attempt takes that begins now, and whether the fault makes it fail.
func (w *virtualWorld) attempt() (took time.Duration, isHit bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	took = 5*time.Millisecond + time.Duration(w.random.IntN(3000))*time.Microsecond
	switch kind := w.run.fault.kind; {
	case !w.isFaulty(time.Now()):
		return took, false
	case kind == hangsAll:
		return w.client.timeout, true
	case kind == refusesSome && w.random.IntN(100) >= 30, kind == refusesFirst && w.refused > 0:
		return took, false
	}
	w.refused++
	return took, true
}

// runVirtually asks what a fault does to a client, as `chaos run --fault` does. Only the cluster and the program are imitated.
func runVirtually(t *testing.T, f virtualFault, c virtualClient, seed uint64) (run virtualRun) {
	client := experiment.Client{Command: []string{"./client"}, Persistent: c.isPersistent, Timeout: time.Minute}
	if !c.isPersistent {
		client.Interval = c.interval
	}
	text, err := experiment.AsQuestionAbout(client, ExperimentOfFaults([]string{string(f.kind)}, f.lasts, nil))
	e, problems := experiment.Parse(text)
	if err != nil || len(problems) > 0 {
		t.Fatal(err, problems)
	}
	synctest.Test(t, func(t *testing.T) {
		observer := NewObserver(nil)
		var traffic usertraffic.Collector
		w := &virtualWorld{client: c, random: rand.New(rand.NewPCG(seed, 1)), run: virtualRun{fault: f}}
		w.recorder = history.New(nil, time.Now, func(l history.Line) {
			observer.Add(l)
			traffic.Add(l)
		})
		observer.Attach(w.recorder)
		phase := drawTime(w.random, 0, c.interval)
		own := &ownClient{cluster: clusterUnderTest{Observer: observer}, abort: func(err error) { t.Error(err) }}
		own.cfg.Experiment = e
		own.cfg.Enter = func(context.Context, userprogram.Place) (userprogram.Host, error) { return w, nil }
		journal, err := runner.Execute(t.Context(), runner.Config{
			Experiment: e,
			Cluster:    w,
			Observer:   observer,
			Measures:   observer.Measures,
			Watch:      own.watch,
			StartClient: func(ctx context.Context, c experiment.Client) (func(*runner.Journal), error) {
				defer time.Sleep(phase)
				return own.startAt(ctx, userprogram.Place{Client: c})
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		own.outcome.AtEdges = &usertraffic.Coverage{}
		run = w.run
		run.stopped = time.Now()
		run.result = observer.Judge(e, journal, verdict.Config{Traffic: traffic.Coverage(w.recorder.Epoch()), Program: &own.outcome})
		slices.SortFunc(run.log, func(a, b loggedRequest) int { return a.start.Compare(b.start) })
	})
	return run
}
