package series

import (
	"context"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/evidence"
)

func runWith(value float64) Run {
	figure := Figure{Name: "failover", Unit: Milliseconds, Prominence: asked, Resolution: 10}
	return Run{Status: evidence.Observed, Figures: []Reading{{Figure: figure, Value: value}}}
}

func execute(ctx context.Context, s *Series, perform func(value int, seed uint64) Run) *Series {
	s.Execute(ctx, Plan{
		FirstSeed: 1,
		Parallel:  1,
		Perform:   func(_ context.Context, value int, seed uint64) (Run, error) { return perform(value, seed), nil },
		Progress:  func(Run, int, time.Duration) {},
	})
	return s
}

func TestSummary(t *testing.T) {
	var order []int
	s := execute(t.Context(), &Series{Varied: "d", Values: []string{"1s", "2s", "=3"}, Repeat: 3}, func(value int, seed uint64) Run {
		order = append(order, value)
		run := runWith(float64(100*(value+1)) + float64(seed*seed))
		if value == 2 || value == 1 && seed == 3 {
			run.Status = evidence.Failed
		}
		return run
	})
	if want := []int{0, 1, 2, 1, 2, 0, 2, 0, 1}; !slices.Equal(order, want) {
		t.Errorf("the values ran in the order %v, want %v", order, want)
	}
	summary := s.Summarize("")
	if *summary.FirstFailure != "2s" || summary.Evidence.Status() != evidence.Failed {
		t.Errorf("got %q, want the first failure at 2s", summary.Sentence)
	}
	dir := t.TempDir()
	if err := summary.Write(dir); err != nil {
		t.Fatal(err)
	}
	const want = "failover,ms,1s,104,101,109,3,0,0,10\nfailover,ms,2s,204,201,209,3,0,1,10\nfailover,ms,'=3,304,301,309,3,0,3,10\n"
	if got, err := os.ReadFile(filepath.Join(dir, csvFile)); err != nil || !strings.HasSuffix(string(got), want) {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
	if loaded, err := Load(dir); err != nil || !slices.Equal(loaded.Summarize("").Rows[0].Cells, summary.Rows[0].Cells) {
		t.Errorf("the saved series differs: %+v, %v", loaded, err)
	}
}

func TestInterruptKeepsFinishedRuns(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	s := execute(ctx, &Series{Values: []string{""}, Repeat: 5}, func(_ int, seed uint64) Run {
		if seed == 3 {
			interrupt()
		}
		return runWith(1)
	})
	if summary := s.Summarize(""); len(s.Runs) != 2 || summary.Evidence.Status() != evidence.Missing {
		t.Errorf("got %d runs and %q, want 2 runs and no pass", len(s.Runs), summary.Sentence)
	}
}

// TestGate compares series whose true medians are known, 20 times each.
func TestGate(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	sample := func(runs int, median, sigma float64) *Series {
		return execute(t.Context(), &Series{Values: []string{""}, Repeat: runs}, func(int, uint64) Run {
			return runWith(median * math.Exp(sigma*random.NormFloat64()))
		})
	}
	for _, test := range []struct {
		name          string
		runs          int
		factor, sigma float64
		want          evidence.Status
		atLeast       int
	}{
		{"the same", 10, 1, 0.1, evidence.Observed, 18},
		{"doubled", 10, 2, 0.1, evidence.Failed, 20},
		{"too few runs", 3, 2, 0.1, evidence.Missing, 20},
		{"too noisy", 5, 1.25, 1, evidence.Missing, 17},
	} {
		got := map[evidence.Status]int{}
		for range 20 {
			baseline := sample(test.runs, 1000, test.sigma)
			got[sample(test.runs, 1000*test.factor, test.sigma).SummarizeAgainst(baseline, "", new(25.0)).Evidence.Status()]++
		}
		if got[test.want] < test.atLeast {
			t.Errorf("%s: got %v, want %v at least %d times", test.name, got, test.want, test.atLeast)
		}
	}
}

func TestUnobservedTimeIsNotZero(t *testing.T) {
	before, after := slices.Repeat(runWith(0).Figures, 5), slices.Repeat(runWith(12).Figures, 5)
	if i := differenceOf(before[0].Figure, "", before, after).Interval; i.Low != 2 || i.High != 12 {
		t.Errorf("from under 10 to 12 is %+v, want 2 to 12", i)
	}
}
