package chaos

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/report"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/deploy/processes"
)

// Now is what a run tells every second while it goes on.
type Now struct {
	// Left is the rest of the method's pauses.
	Left   time.Duration
	Leader string
	// Calls and Failed are those of the last seconds.
	Calls, Failed int
	Outcome       verdict.Outcome
}

// live tells of a run while it goes on: the terminal, and the console of its cluster.
type live struct {
	cfg     Config
	record  *history.Recorder
	cluster *processes.Client
	calls   calls.Tally

	mu      sync.Mutex
	journal runner.Journal
	checked time.Time // when the hypothesis held for the first time
	leader  string
}

const (
	tellEvery = time.Second
	// recent are the seconds whose failures the terminal shows.
	recent = 5
	// resting is how many times as long as a page takes the next one waits: a long history
	// costs a share of the machine that nobody notices.
	resting = 10
)

// add takes a line of the history.
func (l *live) add(line history.Line) {
	l.calls.Add(line)
	if line.Kind == history.Leader {
		l.mu.Lock()
		l.leader = line.Target
		l.mu.Unlock()
	}
}

// changed takes the journal so far.
func (l *live) changed(j runner.Journal) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.journal = j
	if l.checked.IsZero() && j.SteadyStates.Before != nil {
		l.checked = time.Now()
	}
}

// follow tells until end is called. It calls ask if somebody asks the run to stop.
func (l *live) follow(ctx context.Context, ask context.CancelCauseFunc) (end func()) {
	over := make(chan struct{})
	var telling sync.WaitGroup
	telling.Go(func() { l.loop(ctx, over, ask) })
	return sync.OnceFunc(func() { close(over); telling.Wait() })
}

func (l *live) loop(ctx context.Context, over <-chan struct{}, ask context.CancelCauseFunc) {
	began := time.Now()
	var rest time.Time
	var answer processes.Experiment
	var before [recent]calls.Stats
	for n := 0; ; n++ {
		select {
		case <-over:
			return
		case <-time.After(tellEvery):
		}
		l.mu.Lock()
		journal, leader, checked := l.journal, l.leader, l.checked
		l.mu.Unlock()
		if checked.IsZero() {
			checked = time.Now()
			if l.cfg.Experiment.Hypothesis == nil {
				checked = began
			}
		}
		outcome := verdict.Of(l.cfg.Experiment, &journal, nil, verdict.Config{Running: true, Drawn: l.cfg.Judged.Drawn})
		left := l.lasts() - time.Since(checked)
		if s := journal.SteadyStates; s.After != nil || s.Before != nil && !s.Before.Met || left < 0 {
			left = 0 // the method is over
		}
		if l.cfg.Now != nil {
			all := l.calls.Of(calls.All)
			old := &before[n%recent]
			l.cfg.Now(Now{Left: left, Leader: leader, Calls: all.Calls - old.Calls, Failed: all.Errors() - old.Errors(), Outcome: outcome})
			*old = all
		}
		news := processes.Experiment{Running: true}
		if drawing := time.Now(); answer.Watched && drawing.After(rest) {
			news.Page = l.page(&journal, outcome)
			rest = drawing.Add((resting + 1) * time.Since(drawing))
		}
		if answer = l.tell(ctx, news); answer.StoppedBy != "" {
			ask(runner.StoppedBy(answer.StoppedBy))
		}
	}
}

// lasts is how long the pauses of the method are.
func (l *live) lasts() (all time.Duration) {
	for _, a := range l.cfg.Experiment.Method {
		for _, pause := range []any{a.Before, a.After} {
			seconds, _ := pause.(float64)
			all += time.Duration(seconds * float64(time.Second))
		}
	}
	return all
}

// page returns the report so far. Guarantees are judged when the history has ended: what an answer
// proves may depend on a write whose own answer is still to come.
func (l *live) page(j *runner.Journal, so verdict.Outcome) []byte {
	in := l.input()
	in.Journal, in.Outcome = j, so
	return part(in)
}

// input is what a report has of every run.
func (l *live) input() report.Input {
	return report.Input{
		Title: l.cfg.Experiment.Title, Description: l.cfg.Experiment.Description, Start: l.record.Epoch(), Command: l.cfg.Command,
		Lines: func() iter.Seq2[history.Line, error] { return history.File(filepath.Join(l.cfg.Out, historyFile)) },
	}
}

func part(in report.Input) []byte {
	var b bytes.Buffer
	if err := report.Part(&b, in); err != nil {
		return nil // the report that stays has the error
	}
	return b.Bytes()
}

// readWithin is how long the outcome may wait for those who watch.
const readWithin = 10 * time.Second

// end shows the outcome, also that of an interrupted run.
func (l *live) end(ctx context.Context, r *Result) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readWithin)
	defer cancel()
	in := l.input()
	in.Journal, in.Verdicts, in.Outcome = r.Journal, r.Verdicts, r.Outcome
	l.tell(ctx, processes.Experiment{Page: part(in)})
}

// tell sends news to the console of the cluster, and returns what its readers want.
func (l *live) tell(ctx context.Context, news processes.Experiment) (answer processes.Experiment) {
	news.Title, news.Began = cmp.Or(l.cfg.Experiment.Title, "Experiment"), l.record.Epoch()
	// Without a console that shows it, the run goes on.
	_ = l.cluster.Call(ctx, http.MethodPut, "/experiment", news, &answer)
	return answer
}
