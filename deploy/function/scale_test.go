package function

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/test/poll"
)

// gate is a file for which handlers wait.
type gate string

func newGate(t *testing.T) gate { return gate(filepath.Join(t.TempDir(), "open")) }

func (g gate) open(t *testing.T) {
	if err := os.WriteFile(string(g), nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

// hold sends asynchronous events that last until the gate opens.
func (g gate) hold(t *testing.T, h *Host, events int) {
	payload, _ := json.Marshal(order{Until: string(g)})
	for range events {
		e := newEvent(Call{Payload: payload})
		e.async = true
		if err := h.enqueue(e); err != nil {
			t.Fatal(err)
		}
	}
}

func (h *Host) counts() (processes, starting, waiting int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.running), h.countStarting(), h.queue.Len()
}

func awaitCounts(t *testing.T, h *Host, wantProcesses, wantWaiting int) {
	t.Helper()
	poll.Until(t, "the processes have started", func() bool {
		processes, starting, waiting := h.counts()
		return processes == wantProcesses && starting == 0 && waiting == wantWaiting
	})
}

func TestFunctionScalesOutAFewProcessesAtATime(t *testing.T) {
	const calls = 24
	start, finish := newGate(t), newGate(t)
	_, h := serve(t, func(c *Config) { c.Env = []string{"START_AFTER=" + string(start)} })
	finish.hold(t, h, calls)
	if processes, _, _ := h.counts(); processes != assuredProcesses {
		t.Errorf("%d processes have started at once", processes)
	}
	start.open(t)
	awaitCounts(t, h, calls, 0)
	if got, want := fairshare.Files.Used(), int64(calls*filesPerProcess); got != want {
		t.Errorf("the processes count as %d files, want %d", got, want)
	}
	h.Close()
	if files, processes := fairshare.Files.Used(), furtherProcesses.Used(); files+processes != 0 {
		t.Errorf("%d files and %d processes are still counted", files, processes)
	}
}

func TestFunctionsShareTheFilesBeyondTheirAssuredProcesses(t *testing.T) {
	usual := furtherProcesses
	t.Cleanup(func() { furtherProcesses = usual })
	furtherProcesses = &fairshare.Limit{Size: fairshare.WithReserve(3)}
	finish := newGate(t)
	for _, want := range []int{assuredProcesses + 3, assuredProcesses} {
		_, h := serve(t, nil)
		finish.hold(t, h, 20)
		awaitCounts(t, h, want, 20-want)
		finish.hold(t, h, 1)
		if got := lastWait.Load().limit; got != requestclass.LimitOfFiles {
			t.Errorf("the calls wait for the limit %q", got)
		}
	}
}

// Clients disconnect during a cold start. Exactly the calls within the limit run anyway.
func TestOnlyCallsBeyondTheLimitEndWithTheirClients(t *testing.T) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 130))
		limit := 1 + r.IntN(3)
		start := newGate(t)
		var handled atomic.Int64
		_, h := serve(t, func(c *Config) {
			c.Concurrency = limit
			c.Env = []string{"START_AFTER=" + string(start)}
			c.Done = func(Report) { handled.Add(1) }
		})
		impatient, disconnect := context.WithCancel(t.Context())
		var disconnected sync.WaitGroup
		want := 0
		for i := range 1 + r.IntN(6) {
			isPatient := r.IntN(3) == 0
			if isPatient {
				go func() { _, _ = h.Invoke(t.Context(), Call{}) }()
			} else {
				disconnected.Go(func() { _, _ = h.Invoke(impatient, Call{}) })
			}
			if isPatient || i < limit {
				want++
			}
			poll.Until(t, "the call has arrived", func() bool { return h.Pending() > i })
		}
		disconnect()
		disconnected.Wait()
		start.open(t)
		poll.Until(t, "the calls are over", func() bool { return h.Pending() == 0 })
		if handled.Load() != int64(want) {
			t.Errorf("seed %d: the function has handled %d calls, want %d", seed, handled.Load(), want)
		}
	}
}

func TestCallOfALostZoneEndsWithItsClient(t *testing.T) {
	_, h := serve(t, func(c *Config) { c.Subnets = []string{"a"} })
	h.SetLostSubnets([]string{"a"})
	ctx, disconnect := context.WithCancel(t.Context())
	disconnect()
	if _, err := h.Invoke(ctx, Call{}); err == nil || h.Pending() != 0 {
		t.Errorf("got %v, and %d pending calls", err, h.Pending())
	}
}

func TestResponseNamesTheLimitForWhichCallsHaveWaited(t *testing.T) {
	for reserved, want := range []requestclass.FunctionLimit{requestclass.LimitOfServe, requestclass.LimitReserved} {
		url, h := serve(t, func(c *Config) {
			c.Concurrency = 1
			c.ConcurrencySetting = requestclass.LimitOfServe
		})
		h.SetConcurrency(reserved)
		limits := make(chan string, 1)
		call := func() {
			response, err := http.Post(url, "application/json", strings.NewReader("{}"))
			if err != nil {
				limits <- err.Error()
				return
			}
			defer response.Body.Close()
			limits <- response.Header.Get(requestclass.FunctionLimitHeader)
		}
		finish := newGate(t)
		finish.hold(t, h, 1)
		go call()
		poll.Until(t, "the call waits", func() bool { return h.Pending() == 2 })
		finish.open(t)
		waited := <-limits
		call()
		if later := <-limits; waited != string(want) || later != "" {
			t.Errorf("got the limits %q and %q, want %q and none", waited, later, want)
		}
	}
}

// lastLimit returns the limit for which calls have last waited.
func lastLimit() requestclass.FunctionLimit {
	if last := lastWait.Load(); last != nil {
		return last.limit
	}
	return ""
}

// hidesMeasurements is atomic, because the last check of a closed host can run after its test has ended.
var hidesMeasurements atomic.Bool

// allowHidingMeasurements must be called before any host runs.
func allowHidingMeasurements() {
	measures := measuresCores
	measuresCores = func() bool { return !hidesMeasurements.Load() && measures() }
}

// withoutMeasurements makes the system behave like macOS.
func withoutMeasurements(t *testing.T) {
	hidesMeasurements.Store(true)
	t.Cleanup(func() { hidesMeasurements.Store(false) })
	lastWait.Store(nil)
}

func TestInitializationsThatWaitDoNotHoldBackOthers(t *testing.T) {
	needMeasurements(t)
	const calls = 3 * assuredProcesses
	_, h := serve(t, func(c *Config) { c.Env = []string{"START_AFTER=" + string(newGate(t))} })
	newGate(t).hold(t, h, calls)
	poll.Until(t, "each call has a process that initializes", func() bool {
		_, starting, _ := h.counts()
		return starting == calls
	})
}

func TestHeldBackStartsAreReportedWithoutMeasurements(t *testing.T) {
	withoutMeasurements(t)
	_, h := serve(t, func(c *Config) { c.Env = []string{"START_AFTER=" + string(newGate(t))} })
	newGate(t).hold(t, h, 2*assuredProcesses)
	poll.Until(t, "the waits are reported", func() bool { return lastLimit() == requestclass.LimitUnmeasured })
	if processes, _, _ := h.counts(); processes != assuredProcesses {
		t.Errorf("%d processes initialize at once", processes)
	}
}

func TestFunctionThatComputesKeepsItsProcessesAndReportsTheWaits(t *testing.T) {
	needMeasurements(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	lastWait.Store(nil)
	_, h := serve(t, nil)
	payload, _ := json.Marshal(order{Steps: []step{{Compute: time.Hour, Threads: 1}}})
	for range DefaultConcurrency {
		go func() { _, _ = h.Invoke(t.Context(), Call{Payload: payload}) }()
	}
	poll.Until(t, "the waits are reported", func() bool { return lastLimit() == requestclass.LimitOfCores })
	if processes, _, _ := h.counts(); processes > 2*assuredProcesses {
		t.Errorf("the function has %d processes", processes)
	}
}
