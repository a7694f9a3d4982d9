package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
)

// Config configures a run. Only the experiment is required.
type Config struct {
	Experiment *experiment.Experiment
	Variables  map[string]any
	Seed       uint64
	// Cluster overrides what the experiment states about its cluster.
	Cluster experiment.Cluster
	// DNS is the number of DNS servers; 0 means 1.
	DNS int
	// Rate is how many operations each client begins in a second; 0 is DefaultRate.
	Rate float64
	// History, if set, receives the lines of the history.
	History io.WriteCloser
	// Log, if set, returns the writer for the log of a process.
	Log func(name string) io.Writer
	// Judged contains the options for computing the run's outcome.
	Judged verdict.Config
	Watch  func(phase runner.Phase, r *runner.Run, ended bool)
}

// DefaultRate is the default number of operations per second that each simulated client starts. A low rate
// is enough, because a simulation has no real connections to keep busy.
const DefaultRate = 2

// Result is the result of a simulated run.
type Result struct {
	chaos.Result
	// Lasted is the virtual duration of the run. Skipped is the part of it that was skipped because the
	// cluster was idle.
	Lasted, Skipped time.Duration
}

var (
	errRejected = errors.New("an edge rejects a part of this version")
	errStuck    = errors.New("nothing happens any more")
)

// CheckSupported returns an error if an experiment cannot be simulated.
func CheckSupported(e *experiment.Experiment) error {
	if len(e.Programs) > 0 {
		return fmt.Errorf("the program %s cannot run in a simulation", e.Programs[0].Name)
	}
	if e.Client != nil {
		return fmt.Errorf("the client in %s cannot run in a simulation", e.Client.From)
	}
	activities := e.Activities()
	for _, name := range slices.Sorted(maps.Keys(e.Configuration)) {
		if p := e.Configuration[name].Probe; p != nil {
			activities = append(activities, p)
		}
	}
	for _, a := range activities {
		var why error
		switch p := a.Provider; {
		case p.Process != nil:
			why = fmt.Errorf("it runs the program %s, which is not possible in a simulation", p.Process.Path)
		case p.HTTP != nil:
			why = fmt.Errorf("it calls %s, which is not possible in a simulation", p.HTTP.URL)
		case p.Postern.Operation == experiment.AddNode, p.Postern.Operation == experiment.RemoveNode:
			why = errors.New("the simulator's model of Raft has fixed members: run the experiment without --sim")
		case p.Postern.Fault.Kind != "":
			why = checkFaultSupported(p.Postern.Fault)
		}
		if why != nil {
			return fmt.Errorf("step %q can't be simulated: %w", a.Name, why)
		}
	}
	return nil
}

// Run runs an experiment on a simulated cluster. It uses only the calling goroutine, so several runs can
// execute concurrently.
func Run(ctx context.Context, cfg Config) (*Result, error) {
	if err := CheckSupported(cfg.Experiment); err != nil {
		return nil, err
	}
	layout := cfg.Experiment.ClusterWith(cfg.Cluster)
	cfg.Judged.Cluster = &layout
	if cfg.Rate == 0 {
		cfg.Rate = DefaultRate
	}
	w := newWorld(cfg.Seed)
	l := newCluster(w, layout.Nodes, layout.Edges, max(cfg.DNS, 1))
	l.maxStaleness = layout.MaxStaleness
	defer l.shutdown()
	judges := check.New(chaos.Bounds)
	l.recorder = &recorder{world: w, logs: cfg.Log}
	measures := &measure.Set{Epoch: epoch}
	l.recorder.Recorder = history.New(cfg.History, l.recorder.now, func(l history.Line) {
		judges.Add(l)
		measures.Add(l)
	})
	clients := &load{
		cluster:  l,
		checkers: judges,
		p:        l.clients,
		rate:     cfg.Rate,
		settings: chaos.LayoutOf(layout).Settings,
		resumed:  make(chan struct{}),
		deployed: map[string][]string{},
		hashers:  map[string]*stateHasher{},
	}
	for _, name := range l.nodes {
		clients.hashers[name] = &stateHasher{}
	}
	b := &faultInjector{cluster: l, calls: &measures.Calls, keepLoadActive: clients.keepActive, down: map[string]bool{},
		checkGuarantee: func(g int) (bool, any) {
			v := judges.Verdict(g)
			return v.Result != check.Violated, v
		}}
	l.mustStayDown = func(m *member) bool {
		return b.down[m.name] || slices.ContainsFunc(slices.Collect(maps.Values(l.activeFaults)), func(h *activeFault) bool {
			return h.fault.Effect == fault.Kill && slices.Contains(h.fault.On, m.name)
		})
	}
	w.isIdle = func() bool {
		return len(b.activeFaults) == 0 && len(b.down) == 0 && clients.isIdle() && clients.inFlight == 0 && clients.settled
	}

	var journal *runner.Journal
	var failed error
	over := false
	l.clients.Go(func() {
		journal, failed = runWithLoad(cfg, b, clients, measures)
		over = true
	})
	for n := 0; !over; n++ {
		if n%1000 == 0 && ctx.Err() != nil {
			return nil, errors.Join(context.Cause(ctx), l.recorder.Close())
		}
		if !w.runNextEvent() {
			return nil, errors.Join(errStuck, l.recorder.Close())
		}
	}
	if err := errors.Join(failed, l.recorder.Close()); err != nil {
		return nil, err
	}
	result := chaos.JudgeRun(cfg.Experiment, journal, judges, cfg.Judged)
	result.Summary = measures.Summary(journal.FaultSteps())
	return &Result{Result: *result, Lasted: w.now(), Skipped: w.skipped}, nil
}

const (
	// prepareTimeout is how long the cluster may take to start, and its clients to prepare.
	prepareTimeout = time.Minute
	// warmUp is how long the load runs before the first activity.
	warmUp = time.Second
)

// runWithLoad starts the simulated cluster and its load, executes the experiment, and records the final state. It
// follows the same steps as chaos.Run.
func runWithLoad(cfg Config, b *faultInjector, clients *load, measures *measure.Set) (*runner.Journal, error) {
	for _, m := range b.members {
		if err := b.start(m); err != nil {
			return nil, err
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	starting, cancel := sched.WithTimeout(ctx, b.clients, prepareTimeout, nil)
	defer cancel()
	for b.leaderName() == "" {
		if b.clients.Wait(starting, 10*time.Millisecond) == sched.Ended {
			return nil, errors.New("the cluster elects no leader")
		}
	}
	if err := clients.createResources(starting); err != nil {
		return nil, fmt.Errorf("prepare the load: %w", err)
	}
	b.recorder.addEvent(history.Line{Kind: history.Voters, Members: b.nodes})
	clients.keepActive(loadActiveTime)
	working := clients.startClients(ctx, cfg.Seed)
	b.clients.Wait(ctx, warmUp)
	journal, err := runner.Execute(ctx, runner.Config{
		Experiment: cfg.Experiment,
		Variables:  cfg.Variables,
		Cluster:    b,
		Observer:   b,
		Measures:   measures,
		HasLoad:    true,
		Watch:      cfg.Watch,
		Sched:      stepScheduler{b.clients, clients},
	})
	clients.keepActive(loadActiveTime)
	if err == nil {
		chaos.AwaitProgress(ctx, b.clients, clients.checkers)
		chaos.AwaitPeriodAfter(ctx, b.clients, measures, journal)
	}
	stop()
	working.Wait()
	if err != nil {
		return nil, err
	}
	places := allPlaceKinds
	if chaos.DelaysDNSChanges(cfg.Experiment) || clients.lifetime.TooSlowToAwait() {
		places = edgesOnlyKinds
	}
	clients.recordConvergence(context.Background(), 2*chaos.Bounds.Converges, places)
	node := clients.byName[clients.nodes[0]]
	for _, key := range clients.registers {
		clients.readRegister(context.Background(), &client{name: history.Settle, target: node}, key)
	}
	return journal, clients.recordAndDeleteCreated(context.Background(), node)
}

// stepScheduler is the scheduler on which the experiment's steps run. The simulated clients go idle during a long
// pause between steps. stepScheduler wakes them shortly before the pause ends, so that the next step runs against
// a cluster under load.
type stepScheduler struct {
	*process
	clients *load
}

// Wait implements sched.Scheduler.
func (s stepScheduler) Wait(ctx context.Context, d time.Duration, on ...<-chan struct{}) int {
	if d > loadActiveTime {
		early := s.scheduleAfter(d-wakeMargin, func() { s.clients.keepActive(loadActiveTime) })
		defer func() { early.do = nil }()
	}
	return s.process.Wait(ctx, d, on...)
}
