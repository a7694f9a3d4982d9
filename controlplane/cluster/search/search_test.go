package search

import (
	"bytes"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"runtime"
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
	fresh       = flag.Bool("fresh", false, "begin at a random seed unless -from is set")
	shortenTime = flag.Duration("shorten", time.Minute, "shorten a failing schedule for up to this long")
	focus       = flag.String("with", "", "search only schedules that have a step with each of these comma-separated words")
	keepGoing   = flag.Bool("keep-going", false, "continue the search or the replay after a failure")

	replaySeed  = flag.Uint64("seed", 0, "replay the schedule of this seed until it fails")
	replaySteps = flag.String("steps", "", "replay only the steps with these comma-separated numbers")
	replayLimit = flag.Int("attempts", 1000, "give up a replay after this many runs")
	replayLog   = flag.String("log", "", "write the nodes' logs of the failing replay to this file")
)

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
	if s.finished.Load() == 0 && *focus != "" {
		t.Errorf("no schedule has the words %q", *focus)
	}
	t.Logf("%d schedules in %v", s.finished.Load(), time.Since(s.began).Round(time.Second))
}

// search hands out seeds to workers.
type search struct {
	first uint64
	// count limits the number of schedules if -for is not set.
	count uint64
	began time.Time

	generated, started, finished atomic.Uint64
	stopped                      atomic.Bool
}

func newSearch() *search {
	s := &search{first: max(*firstSeed, 1), count: 100, began: time.Now()}
	if (*fresh || *duration > 0) && *firstSeed == 0 {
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

// next returns the next schedule that has the words of -with, unless the budget is used up.
func (s *search) next() (schedule, bool) {
	for !s.stopped.Load() && (*duration == 0 || time.Since(s.began) < *duration) {
		next := generate(s.first + s.generated.Add(1) - 1)
		if *focus == "" || mentionsAll(next, *focus) {
			return next, *duration > 0 || s.started.Add(1) <= s.count
		}
		if s.generated.Load() > maxSkipped && s.started.Load() == 0 {
			break
		}
	}
	return schedule{}, false
}

// maxSkipped is the number of seeds after which the search concludes that none has the words of -with.
const maxSkipped = 20000

func (s *search) progress(finished uint64) string {
	elapsed := time.Since(s.began)
	if *duration > 0 {
		return fmt.Sprintf("%d schedules in %v of %v", finished, elapsed.Round(time.Second), *duration)
	}
	left := elapsed / time.Duration(finished) * time.Duration(s.count-finished)
	return fmt.Sprintf("%d of %d schedules in %v, about %v left", finished, s.count, elapsed.Round(time.Second), left.Round(time.Second))
}

func (s *search) work(t *testing.T) {
	const progressInterval = 250
	for full, ok := s.next(); ok; full, ok = s.next() {
		f := run(t, full, discard)
		finished := s.finished.Add(1)
		if finished%progressInterval == 0 {
			t.Log(s.progress(finished))
		}
		if f == nil {
			continue
		}
		s.stopped.Store(!*keepGoing)
		t.Errorf("seed %d, schedule %d of the search, fails %v", full.seed, finished, f)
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
		logger := discard
		if *replayLog != "" {
			logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
		}
		f := run(t, s, logger)
		if f == nil {
			continue
		}
		if *replayLog != "" {
			if err := os.WriteFile(*replayLog, log.Bytes(), 0o600); err != nil {
				t.Error(err)
			}
		}
		t.Errorf("run %d fails %v", attempt, f)
		if !*keepGoing {
			return
		}
	}
	if !t.Failed() {
		t.Logf("%d runs passed", *replayLimit)
	}
}
