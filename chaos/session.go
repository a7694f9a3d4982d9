package chaos

import (
	"context"
	"errors"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/sched"
)

// Session runs an experiment under load, on real processes or in a simulation.
type Session struct {
	Observer *Observer
	// Steps configures the experiment's steps. Run sets Measures, HasLoad and Associate.
	Steps runner.Config
	// Load configures the clients. Run sets Record. There is no load if the rate is 0.
	Load load.Config
	// BeforeSteps is called with the running load, or with nil. AfterSteps may be nil.
	BeforeSteps func(*load.Load)
	AfterSteps  func()
	// RestartFollower, if set, makes a node load its state from disk at the end.
	RestartFollower func(context.Context) error
}

// Run prepares and starts the load, executes the steps, and records the final state. ctx ends on an interrupt, and asked
// also ends when a user asks the experiment to stop.
func (s Session) Run(ctx, asked context.Context) (*runner.Journal, error) {
	if s.Load.Rate == 0 {
		return s.executeSteps(asked, nil)
	}
	s.Load.Record = s.Observer.recorder
	for _, a := range s.Steps.Experiment.Activities() {
		if p := a.Provider.Postern; p != nil {
			s.Load.Probed = append(s.Load.Probed, p.Calls)
		}
	}
	clients, err := load.New(ctx, s.Load)
	if err != nil {
		return nil, err
	}
	running, stop := context.WithCancel(asked)
	defer stop()
	clock := sched.Or(s.Load.Sched)
	group := sched.NewGroup(clock, 1)
	var loadErr error
	group.Go(func() {
		loadErr = clients.Run(running)
		stop()
	})
	sched.Pause(ctx, clock, warmUp)
	journal, err := s.executeSteps(running, clients)
	// Skip the final checks of the cluster if the run was stopped early: by a user, by a safeguard, or at the first
	// deviation.
	complete := err == nil && journal.Stopped == nil && !(journal.Deviated && s.Steps.Experiment.Runtime.FailFast)
	if complete {
		awaitProgress(running, clock, s.Observer)
		awaitPeriodAfter(running, clock, s.Observer.Measures, journal)
	}
	stop()
	group.Wait()
	if err := errors.Join(err, loadErr); err != nil {
		return nil, err
	}
	if complete && asked.Err() == nil {
		s.recordFinalState(asked, clients, journal)
	}
	return journal, nil
}

func (s Session) executeSteps(ctx context.Context, clients *load.Load) (*runner.Journal, error) {
	s.Steps.Measures = s.Observer.Measures
	s.Steps.HasLoad = clients != nil
	if clients != nil {
		s.Steps.Associate = clients.MeasureAssociation
		s.Steps.Measures.SetDNSDelays(clients.DNSDelays())
	}
	s.BeforeSteps(clients)
	if s.AfterSteps != nil {
		defer s.AfterSteps()
	}
	return runner.Execute(ctx, s.Steps)
}

// awaitProgress waits until the load's writes have decided guarantee 16. A run calls it after the last fault, because a
// load that stopped at once could not tell a cluster that is electing a leader from one that is stuck.
func awaitProgress(ctx context.Context, clock sched.Scheduler, o *Observer) {
	began := clock.Now()
	for ctx.Err() == nil && o.Checkers.AwaitsWrite() && clock.Now().Sub(began) < 2*o.bounds.Progress {
		sched.Pause(ctx, clock, 20*time.Millisecond)
	}
}

// awaitPeriodAfter lets the load run until the period after each fault is long enough to be measured.
func awaitPeriodAfter(ctx context.Context, clock sched.Scheduler, measures *measure.Set, journal *runner.Journal) {
	for _, f := range measures.Faults(journal.FaultSteps()) {
		if after, found := f.Periods[experiment.PeriodAfter]; found {
			elapsed := time.Duration(measures.Offset(clock.Now())-after.From) * time.Microsecond
			if elapsed < runner.MinTimeAfter {
				sched.Pause(ctx, clock, runner.MinTimeAfter-elapsed)
			}
		}
	}
}

// warmUp is how long the client traffic runs before the experiment's first activity.
const warmUp = time.Second

// finalChecker makes the final queries of a run, such as reading back what was written, after the test clients
// have stopped.
type finalChecker interface {
	AwaitConvergence(ctx context.Context, atMost time.Duration, edgesOnly bool)
	RecordStateHashes(ctx context.Context)
	RecordFinalState(ctx context.Context) error
}

// recordFinalState records the final state of the cluster for the checkers, after the client traffic has
// stopped. It waits for changes to propagate, optionally restarts a node and compares the nodes' states,
// and reads back what the clients wrote. If no node responds, it adds that to the journal as a failure.
func (s Session) recordFinalState(ctx context.Context, clients finalChecker, journal *runner.Journal) {
	clients.AwaitConvergence(ctx, 2*s.Observer.bounds.Converges, DelaysDNSChanges(s.Steps.Experiment))
	// If the node does not restart in time, the other results of the run remain valid.
	if s.RestartFollower != nil && s.RestartFollower(ctx) == nil {
		clients.RecordStateHashes(ctx)
	}
	if err := clients.RecordFinalState(ctx); err != nil && ctx.Err() == nil {
		why := "no node answered at the end: " + err.Error()
		journal.Programs = append(journal.Programs, runner.NewCrashEntry("the control plane", sched.Or(s.Load.Sched).Now(), why))
	}
}
