package calibrate

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/test/release"
)

var (
	oldVersion = flag.String("old", "", "the commit, or the absolute path of the binary, with which TestCompareFaults compares")
	newVersion = flag.String("new", "", "a commit or a binary that takes the place of this checkout")
	pairCount  = flag.Uint64("pairs", 40, "the number of drawn pairs of faults, which follow the known pairs")
	firstSeed  = flag.Uint64("seed", 0, "the seed of the first drawn pair; 0 is a fresh seed")
	onlyPair   = flag.String("pair", "", "run only this pair, as the output prints it")
)

// harmKind is a figure of which less is better.
type harmKind int

const (
	failedWrites harmKind = iota
	failedCalls
	untilWritesResume
	untilRefused
	untilCaughtUp

	numHarmKinds
)

// harm holds the figures of one run.
type harm [numHarmKinds]float64

// A figure is worse if it exceeds the old figure by worseFactor, and then by its slack. The slack covers the random
// timeouts of an election and the phases of periodic checks.
const worseFactor = 1.2

var harmKinds = [numHarmKinds]struct {
	name, unit string
	slack      float64
}{
	failedWrites:      {"failed writes", "%", 2},
	failedCalls:       {"failed calls", "%", 5},
	untilWritesResume: {"writes resume", " s", 1.5},
	untilRefused:      {"caller refused", " s", 1.5},
	untilCaughtUp:     {"caught up", " s", 2},
}

func (k harmKind) String() string { return harmKinds[k].name }

// confirmations is the number of rounds in which a figure must be worse. One round after the first may disagree, because the
// old version can be unlucky too. Chance alone then confirms a figure once in 250 pairs, even if it jumps between two values.
const confirmations = 5

// worseFigures repeats a round until each figure is either confirmed to be worse or cleared, and returns the worse figures.
func worseFigures(round func() (before, after harm)) (worse []harmKind) {
	var timesWorse [numHarmKinds]int
	for rounds, isOpen := 1, true; isOpen; rounds++ {
		before, after := round()
		isOpen = false
		worse = nil
		for k := range numHarmKinds {
			isSuspect := rounds == 1 || timesWorse[k] > 0
			if isSuspect && after[k] > worseFactor*before[k]+harmKinds[k].slack {
				timesWorse[k]++
			}
			switch {
			case timesWorse[k] >= confirmations:
				worse = append(worse, k)
			case timesWorse[k] >= max(rounds-1, 1):
				isOpen = true
			}
		}
	}
	return worse
}

func TestWorseFigures(t *testing.T) {
	never := math.Inf(1)
	for name, c := range map[string]struct {
		before  float64
		after   []float64
		isWorse bool
	}{
		"a little longer":    {4, []float64{5.5}, false},
		"never in both":      {never, []float64{never}, false},
		"longer by chance":   {4, []float64{10, 4, 10, 4}, false},
		"one exception":      {4, []float64{10, 10, 4, 10, 10, 10}, true},
		"longer every time":  {4, []float64{10, 7, 15, 10, 9}, true},
		"no longer recovers": {70, slices.Repeat([]float64{never}, 5), true},
	} {
		rounds := 0
		worse := worseFigures(func() (before, after harm) {
			rounds++
			return harm{untilRefused: c.before}, harm{untilRefused: c.after[rounds-1]}
		})
		if slices.Equal(worse, []harmKind{untilRefused}) != c.isWorse || rounds != len(c.after) {
			t.Errorf("%s: %v are worse after %d rounds", name, worse, rounds)
		}
	}
}

// TestCompareFaults checks that no pair of faults harms this checkout more than an older version.
func TestCompareFaults(t *testing.T) {
	if *oldVersion == "" {
		t.Skip("it is a benchmark: run make compare-faults")
	}
	pairs := selectPairs(t)
	// Build before entering the namespace, in which no module can be downloaded.
	binaries := [2]string{binaryOf(t, "POSTERN_TEST_OLD", *oldVersion), binaryOf(t, "POSTERN_TEST_NEW", *newVersion)}
	if !runsIsolated(t) {
		return
	}
	backend := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(backend.Close)
	for i, p := range pairs {
		t.Run(fmt.Sprint(i+1), func(t *testing.T) {
			t.Parallel()
			worse := worseFigures(func() (before, after harm) { return runSideBySide(t, p, binaries, backend.URL) })
			if len(worse) > 0 {
				t.Errorf("%q got worse in %d rounds. This command repeats the pair:\n"+
					`make compare-faults COMPARE="-old=%s -new=%s -pair '%s'"`, worse, confirmations, *oldVersion, *newVersion, p)
			}
		})
	}
}

func selectPairs(t *testing.T) []pair {
	if *onlyPair != "" {
		p, err := parsePair(*onlyPair)
		must(t, err)
		return []pair{p}
	}
	pairs := slices.Clone(knownPairs)
	seed := cmp.Or(*firstSeed, rand.Uint64N(1e9))
	for i := range *pairCount {
		pairs = append(pairs, drawPair(seed+i))
	}
	if isIsolated() {
		fmt.Printf("Running %d known pairs, and %d pairs from -seed %d. Each takes about 30 seconds.\n", len(knownPairs), *pairCount, seed)
	}
	return pairs
}

// binaryOf builds a version, and passes the binary to the isolated run in an environment variable.
func binaryOf(t *testing.T, variable, version string) (binary string) {
	switch {
	case isIsolated():
		return os.Getenv(variable)
	case version == "":
		binary = newLab(t).binary
	case filepath.IsAbs(version):
		binary = version
	default:
		binary = release.Build(t, release.Checkout(t, version), t.TempDir())
	}
	t.Setenv(variable, binary)
	return binary
}

// runSideBySide runs a pair on both binaries at the same time, so that a stall of the machine affects both.
func runSideBySide(t *testing.T, p pair, binaries [2]string, backendURL string) (before, after harm) {
	var runs [2]pairRun
	var results [2]harm
	var group errgroup.Group
	for i := range runs {
		runs[i] = pairRun{pair: p, binary: binaries[i], dir: filepath.Join(t.TempDir(), "cluster")}
		defer func() { must(t, runs[i].do("cluster", "down")) }()
		group.Go(func() error { return runs[i].prepare(backendURL) })
	}
	if err := group.Wait(); err != nil {
		t.Fatalf("prepare %q: %v", p, err)
	}
	for i := range runs {
		group.Go(func() (err error) {
			results[i], err = runs[i].measure()
			return errors.Join(err, runs[i].checkLedger())
		})
	}
	if err := group.Wait(); err != nil {
		t.Fatalf("run %q: %v", p, err)
	}
	var figures []string
	for kind, k := range harmKinds {
		figures = append(figures, fmt.Sprintf("%s %.1f → %.1f%s", k.name, results[0][kind], results[1][kind], k.unit))
	}
	fmt.Printf("%s\n    %s\n", p, strings.Join(figures, ", "))
	return results[0], results[1]
}
