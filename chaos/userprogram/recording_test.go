package userprogram

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
)

// play lets a recording receive one result every 400 ms: + is a success, - a failure, and x the program's exit.
func play(ctx context.Context, results string) *Recording {
	r := &Recording{program: &Program{}, timeout: 4 * time.Second}
	go func() {
		for i := 0; i < len(results) && sched.Sleep(ctx, 400*time.Millisecond); i++ {
			switch results[i] {
			case '+':
				r.count(&history.Line{}, nil)
			case '-':
				r.count(&history.Line{}, errors.New("refused"))
			case 'x':
				r.mu.Lock()
				r.state.exit = &Exit{Err: errExited}
				r.mu.Unlock()
			}
		}
	}()
	return r
}

func TestWaitsForAHealthyProgram(t *testing.T) {
	for _, c := range []struct {
		results string
		// health and recovery are the numbers of the results with which the two waits end.
		health, recovery int
		isMistake        bool
	}{
		{"+++++", 4, 5, false},
		{"-++-++++-++++", 8, 13, false},
		{"-------------++++x", 17, 18, false},
		{"--------------", 14, 24, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			resultsSoFar := func() int { return int(time.Since(began) / (400 * time.Millisecond)) }
			r := play(t.Context(), c.results)
			if err := r.AwaitHealth(t.Context()); (err != nil) != c.isMistake || resultsSoFar() != c.health {
				t.Errorf("%+v: AwaitHealth returned %v after %d results", c, err, resultsSoFar())
			}
			if r.AwaitRecovery(t.Context(), func() bool { return false }); resultsSoFar() != c.recovery {
				t.Errorf("%+v: AwaitRecovery returned after %d results", c, resultsSoFar())
			}
		})
	}
}

func TestMistakeShowsEachErrorOnce(t *testing.T) {
	for _, c := range []struct {
		exit         error
		stderr, want string
	}{
		{errBuffered, "", "python3 -u"},
		{errors.Join(errExited, crashError{errors.New("no module")}), "no module", "exited\nno module"},
		{errBuffered, "no module", "were:\n  no module"},
		{errors.New("no module"), "no module\nat line 1", "at line 1"},
	} {
		r := &Recording{program: &Program{}, state: state{exit: &Exit{Err: c.exit}}}
		_, _ = r.program.stderr.Write([]byte(c.stderr))
		if got := r.ExitAsMistake().Error(); !strings.HasSuffix(got, c.want) {
			t.Errorf("got %q, want the end %q", got, c.want)
		}
	}
}

func TestOutputThatIsNotBuffered(t *testing.T) {
	for name, writes := range map[string][]string{
		"a fast start":  {strings.Repeat("ok\n", 50)},
		"a long line":   {"ok " + strings.Repeat("x", 9000) + "\n"},
		"a later burst": {"ok\n", strings.Repeat("ok\n", 9000)},
	} {
		w := &resultWriter{report: func(Result) {}, abort: func(err error) { t.Errorf("%s: %v", name, err) }}
		for _, text := range writes {
			_, _ = w.Write([]byte(text))
		}
	}
}

func TestIntervalFollowsTheFirstRun(t *testing.T) {
	for want, c := range map[time.Duration]experiment.Client{
		1400 * time.Millisecond: {Command: []string{"curl"}},
		time.Second:             {Command: []string{"curl"}, Interval: time.Second},
		experiment.Client{}.WithDefaults().Interval: {},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := Calibrate(c, func(int, time.Time) { time.Sleep(700 * time.Millisecond) }).Every; got != want {
				t.Errorf("%+v: got the interval %v, want %v", c, got, want)
			}
		})
	}
}
