package search

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// runs counts the runs, so that the goroutines of each run have their own label.
var runs atomic.Int64

// stuckAfter is about a thousand times the real time that a run takes.
const stuckAfter = 3 * time.Minute

// run runs a schedule once, and returns its first failure or nil. If raft panics, the stack trace shows the seed.
func run(t *testing.T, s schedule, log *slog.Logger) (f *failure) {
	t.Helper()
	root, err := os.MkdirTemp(scratchDirectory(), "postern-search")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(root)
	label := fmt.Sprintf("seed %d, run %d", s.seed, runs.Add(1))
	// Virtual time stands still while a goroutine spins or waits for a mutex, so the run would never end.
	watchdog := time.AfterFunc(stuckAfter, func() { panic(label + " does not end:\n" + stacksOf(label)) })
	defer watchdog.Stop()
	var w *world
	defer func() {
		// synctest panics if goroutines remain, or if all goroutines are blocked.
		if p := recover(); p != nil {
			w.fail(leakedGoroutines, "%v\n%s", p, stacksOf(label))
		}
		w.checkHistories()
		f = w.failure.Load()
	}()
	synctest.Test(t, func(*testing.T) {
		pprof.Do(context.Background(), pprof.Labels("search", label), func(context.Context) {
			w = newWorld(s, root, log)
			w.run(s.steps)
		})
	})
	return nil
}

// scratchDirectory returns a directory in memory if the system has one, because fsync takes most of the time otherwise.
var scratchDirectory = sync.OnceValue(func() string {
	probe, err := os.MkdirTemp("/dev/shm", "postern-search")
	if err != nil || os.Remove(probe) != nil {
		return ""
	}
	return "/dev/shm"
})

// shutdownTime is the time that goroutines get to end after all nodes have stopped.
const shutdownTime = time.Minute

func (w *world) run(steps []step) {
	load, stopLoad := context.WithCancel(context.Background())
	var running sync.WaitGroup
	for id := range clients {
		c := &client{world: w, id: id, random: w.newRandom()}
		running.Go(func() { c.run(load) })
	}
	for _, st := range steps {
		if w.failure.Load() == nil {
			w.apply(st)
		}
	}
	// Let the last fault take effect.
	w.pass(2*heartbeatTimeout, nil)
	w.checkProgress(w.current())
	stopLoad()
	running.Wait()
	w.checkFinalState()
	w.shutDown()
	time.Sleep(shutdownTime)
}

// stacksOf returns the stack traces of the goroutines that have the label.
func stacksOf(label string) string {
	buffer := make([]byte, 16<<20)
	var found []string
	for stack := range strings.SplitSeq(string(buffer[:runtime.Stack(buffer, true)]), "\n\n") {
		if strings.Contains(stack, `"`+label+`"`) {
			found = append(found, stack)
		}
	}
	return strings.Join(found, "\n\n")
}
