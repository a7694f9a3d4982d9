package application

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Outages are leased. The cluster ends an outage that is not renewed in time, so none outlives a process that is killed.
const (
	leaseDuration = 5 * time.Second
	renewInterval = time.Second
)

// Trial is one experiment on an Application. It implements runner.Cluster for outages.
type Trial struct {
	app      *Application
	recorder *history.Recorder
	// Recovery is the result of the latest measurement, or nil.
	Recovery *Recovery

	// mu serializes the steps, which an experiment can run in the background.
	mu     sync.Mutex
	leases []*lease
}

// lease is an outage that a Trial has injected.
type lease struct {
	id string
	// text is the fault as the cluster words it.
	text      string
	injection *runner.Injection
	// hitsAnything is true if the outage affects a dependency, and hitsServing if that is no standby.
	hitsAnything, hitsServing bool
	stop                      context.CancelFunc
	// done is closed when the renewals have ended, which they do early if the outage was interrupted.
	done chan struct{}
}

// BeginTrial waits until the application is healthy, and creates the history of an experiment in a file.
func (a *Application) BeginTrial(ctx context.Context, historyFile string) (*Trial, error) {
	a.requests.forgetFinished()
	s, err := a.awaitHealth(ctx)
	if err != nil {
		return nil, a.mentionOverload(err)
	}
	a.recordDependencies(s, a.servingCalls(s), true)
	a.recordDoubts(s)
	recorder, err := history.Create(historyFile, func(history.Line) {})
	if err != nil {
		return nil, err
	}
	return &Trial{app: a, recorder: recorder}, nil
}

// Start returns the time at which the history begins.
func (t *Trial) Start() time.Time { return t.recorder.Epoch() }

// Close closes the history.
func (t *Trial) Close() error { return t.recorder.Close() }

// InjectFault implements runner.Cluster. The fault lasts until EndAllFaults.
func (t *Trial) InjectFault(ctx context.Context, f fault.Fault, _ time.Duration) (*runner.Injection, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if err := t.app.resetCounts(ctx); err != nil {
		return nil, err
	}
	t.app.inFlightLimit.Store(t.app.inFlightLimitUnderFault())
	request := fault.Record(f)
	request.DurationMs = leaseDuration.Milliseconds()
	l := &lease{injection: &runner.Injection{Fault: f, Began: time.Now(), JudgedByRecovery: true}, done: make(chan struct{})}
	t.recorder.AddEvent(history.Line{Kind: history.Fault, Key: f.OutageID(), Value: f.String(), Members: []string{history.Clients}})
	response, err := t.app.cfg.Admin.SetDnsFault(ctx, request)
	if err != nil {
		return nil, err
	}
	l.id = response.GetFault().GetId()
	l.text = fault.Words(response.GetFault())
	if t.app.faultBegan.IsZero() {
		t.app.faultBegan = l.injection.Began
	}
	t.app.calls.tracedAt = time.Time{}
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	t.leases = append(t.leases, l)
	go func() {
		defer close(l.done)
		for sched.Sleep(ctx, renewInterval) && t.renew(context.WithoutCancel(ctx), l, request) {
		}
	}()
	return l.injection, nil
}

// renew prolongs an outage. It returns false if the outage has expired, or somebody has cleared it.
func (t *Trial) renew(ctx context.Context, l *lease, request *adminv1.SetDnsFaultRequest) bool {
	ctx, cancel := context.WithTimeout(ctx, leaseDuration)
	defer cancel()
	listed, err := t.app.cfg.Admin.ListDnsFaults(ctx, &adminv1.ListDnsFaultsRequest{})
	for _, f := range listed.GetFaults() {
		if f.GetId() == l.id {
			// If this call fails, either the next one succeeds or the outage expires.
			_, _ = t.app.cfg.Admin.SetDnsFault(ctx, request)
			return true
		}
	}
	return err != nil
}

// EndAllFaults implements runner.Cluster.
func (t *Trial) EndAllFaults(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recordRequests()
	var errs []error
	for _, l := range t.leases {
		l.stop()
		<-l.done
		l.injection.RecordEnd(time.Now(), 0)
		t.recorder.AddEvent(history.Line{Kind: history.Healed, Key: l.id})
		_, err := t.app.cfg.Admin.ClearDnsFaults(ctx, &adminv1.ClearDnsFaultsRequest{Ids: []string{l.id}})
		if status.Code(err) != codes.NotFound {
			errs = append(errs, err)
		}
	}
	t.leases = nil
	t.app.inFlightLimit.Store(maxInFlightWithoutFault)
	t.app.faultBegan = time.Time{}
	return errors.Join(errs...)
}

// recordRequests copies the client's finished requests to the history.
func (t *Trial) recordRequests() {
	c := t.app.client()
	for _, r := range t.app.requests.since(t.Start()) {
		line := history.Line{
			Kind:      history.UserRequest,
			Client:    c.From,
			Target:    history.AtClient,
			Call:      max(r.sent.Sub(t.Start()).Microseconds(), 0),
			Return:    r.ended.Sub(t.Start()).Microseconds(),
			IsUntimed: c.Persistent,
		}
		line.SetResult(r.err)
		t.recorder.Add(line)
	}
}

// The parser of experiments rejects the steps that would call the remaining methods of runner.Cluster.

// ControlProcesses implements runner.Cluster.
func (*Trial) ControlProcesses(context.Context, string, fault.Targets) ([]string, error) {
	return nil, errors.ErrUnsupported
}
