package chaos

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/sched"
)

// live prints the progress of a run. On a terminal, it keeps a status line updated at the bottom.
type live struct {
	began time.Time
	// quiet is true if the output is for scripts.
	quiet bool
	renew bool
	// isBrief keeps only the steps that went wrong on the screen.
	isBrief bool

	mu     sync.Mutex
	screen cli.Screen
	last   []string
	// said is the time of the last line that stays on the screen.
	said time.Time
}

func newLive(g *cli.Globals) *live {
	return &live{
		began:  time.Now(),
		quiet:  g.Output == "json",
		renew:  cli.IsTerminal(g.Stderr) && g.Output != "json",
		screen: cli.Screen{W: g.Stderr},
	}
}

// say prints a line that stays on the screen, above the status line.
func (l *live) say(format string, args ...any) {
	if l.quiet {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.said = time.Now()
	l.screen.Clear()
	cli.Fprintf(l.screen.W, "%7.1fs  "+format+"\n", append([]any{time.Since(l.began).Seconds()}, args...)...)
	if len(l.last) > 0 {
		l.screen.Draw(l.last)
	}
}

// step reports the beginning or the end of a step.
func (l *live) step(phase runner.Phase, r *runner.Run, ended bool) {
	if phase == runner.PhaseDuring || phase == runner.PhaseReady || !ended && phase != runner.PhaseMethod {
		return
	}
	state := "…"
	if ended {
		state = strings.Join(append([]string{r.Status}, r.Exception...), ": ")
	}
	if ended && r.IsDry() || r.ToleranceMet != nil && !*r.ToleranceMet {
		state = verdict.DescribeObserved(r)
	}
	text := fmt.Sprintf("%-9s  %s: %s", phase, r.Name(), state)
	if r.FailedToRun() || r.ToleranceMet != nil && !*r.ToleranceMet {
		l.say("%s", text)
	} else {
		l.routine(text)
	}
}

// routine reports progress that does not matter once the run has ended.
func (l *live) routine(text string) {
	if l.isBrief {
		l.draw(text)
	} else {
		l.say("%s", text)
	}
}

// show updates the status line.
func (l *live) show(now chaos.Now) { l.draw(describe(now)) }

// statusInterval is how often status prints a line if the output is no terminal.
const statusInterval = 15 * time.Second

// status says what a long wait is for.
func (l *live) status(text string) {
	l.mu.Lock()
	due := !l.renew && time.Since(l.said) > statusInterval
	l.mu.Unlock()
	if due {
		l.say("%s", text)
	}
	l.draw(text)
}

func (l *live) draw(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.renew {
		l.last = []string{fmt.Sprintf("%7.1fs  %s", time.Since(l.began).Seconds(), text)}
		l.screen.Draw(l.last)
	}
}

// end removes the status line.
func (l *live) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.renew, l.last = false, nil
	l.screen.Clear()
}

func describe(now chaos.Now) string {
	var parts []string
	if left := now.Left.Round(time.Second); left > 0 {
		parts = append(parts, fmt.Sprintf("about %v left", left))
	}
	if now.Leader != "" {
		parts = append(parts, now.Leader+" leads")
	} else {
		parts = append(parts, "no leader")
	}
	parts = append(parts, fmt.Sprintf("%d of %s failed", now.Failed, cli.Counted(now.Calls, "recent call")))
	if f := now.Outcome.Findings; len(f) > 0 && f[0].Kind == "hypothesis" {
		state := f[0].Result.Word()
		if f[0].Result == verdict.Held {
			state = "holds"
		}
		// Put the name last, because a narrow terminal truncates the line.
		parts = append(parts, fmt.Sprintf("%s: %q", state, f[0].Name))
	}
	return strings.Join(parts, " · ")
}

// showSimulation shows the progress of a simulation until stop is called, also while its results are judged and written.
func (l *live) showSimulation() (progress func(simulated time.Duration), stop func()) {
	var reached atomic.Int64
	stop = everySecond(func(elapsed time.Duration) {
		l.status(fmt.Sprintf("%v simulated in %v", time.Duration(reached.Load()).Round(time.Second), elapsed))
	})
	return func(simulated time.Duration) { reached.Store(int64(simulated)) }, stop
}

// everySecond calls show in the background. The function stop returns after the last call.
func everySecond(show func(elapsed time.Duration)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var showing sync.WaitGroup
	showing.Go(func() {
		for began := time.Now(); sched.Sleep(ctx, time.Second); {
			show(time.Since(began).Round(time.Second))
		}
	})
	return func() {
		cancel()
		showing.Wait()
	}
}
