package search

import (
	"bytes"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	schedules   = flag.Int("schedules", 0, "search this many schedules; the default is 10 with -short, and otherwise 100")
	duration    = flag.Duration("for", 0, "search for this long instead, from a random seed unless -from is set")
	firstSeed   = flag.Uint64("from", 0, "the first seed of the search")
	shortenTime = flag.Duration("shorten", time.Minute, "shorten a failing schedule for up to this long")
	focus       = flag.String("with", "", "search only schedules that have a step with each of these comma-separated words")
	keepGoing   = flag.Bool("keep-going", false, "continue the search after a failure")

	replaySeed  = flag.Uint64("seed", 0, "replay the schedule of this seed until it fails")
	replaySteps = flag.String("steps", "", "replay only the steps with these comma-separated numbers")
	replayLimit = flag.Int("attempts", 1000, "give up a replay after this many runs")
	replayLog   = flag.String("log", "", "write the nodes' logs of the failing replay to this file")
)

func TestMain(m *testing.M) {
	// Raft allocates half a megabyte for each connection, and little of the heap is live.
	debug.SetGCPercent(1000)
	// Stack traces need the labels of goroutines to show their seed.
	if err := os.Setenv("GODEBUG", "tracebacklabels=1"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// TestSearch runs the schedules of consecutive seeds on all cores.
func TestSearch(t *testing.T) {
	if *replaySeed != 0 {
		t.Skip("-seed replays one schedule")
	}
	s := newSearch()
	t.Logf("the search begins at seed %d", s.first)
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() { t.Run("worker", s.work) })
	}
	workers.Wait()
	t.Logf("%d schedules in %v", s.finished.Load(), time.Since(s.began).Round(time.Second))
}

// search hands out seeds to workers.
type search struct {
	first uint64
	// count limits the number of schedules if -for is not set.
	count uint64
	began time.Time

	started, finished atomic.Uint64
	stopped           atomic.Bool
}

func newSearch() *search {
	s := &search{first: max(*firstSeed, 1), count: 100, began: time.Now()}
	if *duration > 0 && *firstSeed == 0 {
		s.first = 1 + rand.Uint64N(1e9)
	}
	if testing.Short() {
		s.count = 10
	}
	if *schedules > 0 {
		s.count = uint64(*schedules)
	}
	return s
}

func (s *search) next() (seed uint64, ok bool) {
	offset := s.started.Add(1) - 1
	if *duration > 0 {
		return s.first + offset, time.Since(s.began) < *duration && !s.stopped.Load()
	}
	return s.first + offset, offset < s.count && !s.stopped.Load()
}

func (s *search) work(t *testing.T) {
	const progressInterval = 500
	for seed, ok := s.next(); ok; seed, ok = s.next() {
		full := generate(seed)
		if !mentionsAll(full, *focus) {
			continue
		}
		f := run(t, full, discard)
		finished := s.finished.Add(1)
		if finished%progressInterval == 0 {
			t.Logf("%d schedules so far", finished)
		}
		if f == nil {
			continue
		}
		s.stopped.Store(!*keepGoing)
		t.Errorf("seed %d, schedule %d of the search, fails %v", seed, finished, f)
		short := shorten(t, full, f.check, *shortenTime)
		t.Logf("%d of its %d steps suffice:\n%v\nReplay them with:\n\t%s", len(short.steps), len(full.steps), short, replayCommand(short))
	}
}

func mentionsAll(s schedule, words string) bool {
	text := s.String()
	return !slices.ContainsFunc(strings.Split(words, ","), func(word string) bool { return !strings.Contains(text, word) })
}

func replayCommand(s schedule) string {
	numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(s.numbers()), "[]"), " ", ",")
	if numbers == "" {
		numbers = "0"
	}
	return fmt.Sprintf("make search SEARCH='-seed %d -steps %s -log search.log'", s.seed, numbers)
}

// TestReplay repeats one schedule until it fails.
func TestReplay(t *testing.T) {
	if *replaySeed == 0 {
		t.Skip("-seed selects the schedule to replay")
	}
	s := generate(*replaySeed)
	if *replaySteps != "" {
		var numbers []int
		for field := range strings.SplitSeq(*replaySteps, ",") {
			number, err := strconv.Atoi(field)
			if err != nil {
				t.Fatalf("-steps %s: want numbers that are separated by commas", *replaySteps)
			}
			numbers = append(numbers, number)
		}
		s = s.only(numbers)
	}
	t.Log(s)
	for attempt := 1; attempt <= *replayLimit; attempt++ {
		var log bytes.Buffer
		f := run(t, s, slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
		if f == nil {
			continue
		}
		if *replayLog != "" {
			if err := os.WriteFile(*replayLog, log.Bytes(), 0o600); err != nil {
				t.Error(err)
			}
		}
		t.Fatalf("run %d fails %v", attempt, f)
	}
	t.Logf("%d runs passed", *replayLimit)
}
