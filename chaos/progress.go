package chaos

import (
	"bytes"
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/report"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/supervision"
)

// Now is the progress that a run reports every second.
type Now struct {
	// Left is the time that remains of the pauses in the experiment's method (its list of steps).
	Left   time.Duration
	Leader string
	// Calls and Failed count the requests of the last few seconds.
	Calls, Failed int
	Outcome       verdict.Outcome
}

// progressReporter reports the progress of a run to the terminal and to the cluster's console.
type progressReporter struct {
	cfg      Config
	recorder *history.Recorder
	cluster  *processes.Client
	measures *measure.Set

	mu      sync.Mutex
	journal runner.Journal
	// firstCheckAt is the time at which the steady-state hypothesis first held.
	firstCheckAt time.Time
	leader       string
}

const (
	progressInterval = time.Second
	// windowSeconds is the length, in seconds, of the window in which requests and failures are counted for the
	// terminal.
	windowSeconds = 5
	// renderPauseFactor sets the pause between two renderings of the report: the pause is this many times as long as
	// the last rendering took. This limits the CPU time spent on rendering a long history.
	renderPauseFactor = 10
)

// addLine is called with each new line of the history, after the measures have received it.
func (l *progressReporter) addLine(line history.Line) {
	if line.Kind == history.Leader {
		// The tracker decides whether a failed sample means that there is no leader.
		leader := l.measures.Leadership.Leader()
		l.mu.Lock()
		l.leader = leader
		l.mu.Unlock()
	}
}

// setJournal is called with the current journal whenever the journal changes.
func (l *progressReporter) setJournal(j runner.Journal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.journal = j
	if l.firstCheckAt.IsZero() && j.SteadyStates.Before != nil {
		l.firstCheckAt = time.Now()
	}
}

// start reports progress until end is called. It calls ask if a user asks the run to stop.
func (l *progressReporter) start(ctx context.Context, ask context.CancelCauseFunc) (end func()) {
	over := make(chan struct{})
	var telling sync.WaitGroup
	telling.Go(func() { l.reportLoop(ctx, over, ask) })
	return sync.OnceFunc(func() { close(over); telling.Wait() })
}

func (l *progressReporter) reportLoop(ctx context.Context, over <-chan struct{}, ask context.CancelCauseFunc) {
	began := time.Now()
	var rest time.Time
	var answer supervision.Experiment
	var before [windowSeconds]calls.Stats
	for n := 0; ; n++ {
		select {
		case <-over:
			return
		case <-time.After(progressInterval):
		}
		l.mu.Lock()
		journal := l.journal
		leader := l.leader
		checked := l.firstCheckAt
		l.mu.Unlock()
		if checked.IsZero() {
			checked = time.Now()
			if l.cfg.Experiment.Hypothesis == nil {
				checked = began
			}
		}
		outcome := verdict.ComputeOutcome(l.cfg.Experiment, &journal, nil, verdict.Config{
			Running: true,
			Drawn:   l.cfg.Judged.Drawn,
			Cluster: l.cfg.Judged.Cluster,
		})
		left := l.totalPauses() - time.Since(checked)
		if s := journal.SteadyStates; s.After != nil || s.Before != nil && !s.Before.Met || left < 0 {
			// The method has finished.
			left = 0
		}
		if l.cfg.Now != nil {
			all := l.measures.Calls.StatsOf(calls.All)
			own := l.measures.Calls.StatsOf(calls.Own)
			all.Calls += own.Calls
			all.Failed += own.ErrorCount()
			old := &before[n%windowSeconds]
			l.cfg.Now(Now{Left: left, Leader: leader, Calls: all.Calls - old.Calls,
				Failed: all.ErrorCount() - old.ErrorCount(), Outcome: outcome})
			*old = all
		}
		news := supervision.Experiment{Running: true}
		if drawing := time.Now(); answer.Watched && drawing.After(rest) {
			news.Page = l.renderRunningReport(&journal, outcome)
			rest = drawing.Add((renderPauseFactor + 1) * time.Since(drawing))
		}
		if answer = l.sendStatus(ctx, news); answer.StoppedBy != "" {
			ask(runner.StoppedBy(answer.StoppedBy))
		}
	}
}

func (l *progressReporter) totalPauses() (all time.Duration) {
	for _, a := range l.cfg.Experiment.Method {
		for _, pause := range []any{a.Before, a.After} {
			seconds, _ := pause.(float64)
			all += time.Duration(seconds * float64(time.Second))
		}
	}
	return all
}

// renderRunningReport renders the HTML report of a run that is still in progress. The report has no verdicts on the
// guarantees yet. Verdicts need the complete history, because a write that is still in flight can decide
// whether a response was correct.
func (l *progressReporter) renderRunningReport(j *runner.Journal, so verdict.Outcome) []byte {
	in := l.reportInput()
	in.Journal, in.Outcome = j, so
	in.Summary = l.measures.Summary(j.FaultSteps())
	return renderFragment(in)
}

// reportInput returns the parts of the report that do not depend on the result.
func (l *progressReporter) reportInput() report.Input {
	return report.Input{
		Title: l.cfg.Experiment.Title, Description: l.cfg.Experiment.Description, Start: l.recorder.Epoch(), Command: l.cfg.Command,
		Lines: HistoryIn(l.cfg.Out),
	}
}

func renderFragment(in report.Input) []byte {
	var b bytes.Buffer
	if err := report.WriteFragment(&b, in); err != nil {
		// Skip this update of the console. Writing the final report will return the error.
		return nil
	}
	return b.Bytes()
}

// finalReportTimeout is the timeout for sending the final report to the cluster's console, including the wait for
// its viewers to fetch it.
const finalReportTimeout = 10 * time.Second

// sendFinalReport sends the final report to the cluster's console, even if the run was interrupted.
func (l *progressReporter) sendFinalReport(ctx context.Context, r *Result) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finalReportTimeout)
	defer cancel()
	in := l.reportInput()
	in.Journal = r.Journal
	in.Verdicts = r.Verdicts
	in.Outcome = r.Outcome
	in.Summary = r.Summary
	l.sendStatus(ctx, supervision.Experiment{Page: renderFragment(in)})
}

// sendStatus sends the run's status to the cluster's console. The response says whether anyone is watching, and
// who, if anyone, has asked to stop the run.
func (l *progressReporter) sendStatus(ctx context.Context, news supervision.Experiment) (answer supervision.Experiment) {
	news.Title, news.Began = cmp.Or(l.cfg.Experiment.Title, "Experiment"), l.recorder.Epoch()
	// The run continues even if the console cannot be reached.
	answer, _ = l.cluster.ReportExperiment(ctx, news)
	return answer
}
