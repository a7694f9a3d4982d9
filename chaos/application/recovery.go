package application

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/staleness"
	dnsclient "github.com/posternhq/postern/dnsprop/client"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Recovery describes how the application behaved under one fault. Its durations are on the DNS clock.
type Recovery struct {
	// Status is Observed if the application survived.
	Status evidence.Status `json:"status"`
	// Cause is a clause that says why the application did not survive, or why that is unknown.
	Cause string `json:"cause,omitempty"`
	// Began is the real time at which the fault began.
	Began    time.Time `json:"began"`
	Requests int       `json:"requests"`
	Failed   int       `json:"failed"`
	// Attempts is the number of attempts that reached a backend for each request. It is nil if no edge could count them.
	Attempts *float64 `json:"attempts_per_request"`
	// Time lasts from the fault until the first request of the final run of successes. It is 0 if no request failed.
	// Time and Phases are nil if the application did not recover.
	Time   *staleness.Duration `json:"recovery_ms"`
	Phases *Phases             `json:"phases,omitempty"`
	// LongestOnAWS is how long the recovery can take with AWS's DNS delays. It is nil if the cluster has those delays,
	// or if DNS has played no part.
	LongestOnAWS *staleness.Duration `json:"longest_on_aws_ms,omitempty"`
	// Idle is true if the faults have hit nothing that serves the healthy application.
	Idle bool `json:"idle"`

	bound time.Duration
	// needsHealthChecks is true if a health check or DNS has led requests away from the fault.
	needsHealthChecks bool
}

// Phases divides a recovery time.
type Phases struct {
	// Detection lasts until a health check notices the fault.
	Detection staleness.Duration `json:"detection_ms"`
	// NameServers lasts until every name server gives the new answer.
	NameServers staleness.Duration `json:"name_servers_ms"`
	// ResolverCache lasts until the client's resolver gives the new answer.
	ResolverCache staleness.Duration `json:"resolver_cache_ms"`
	// ClientCache is the rest, in which the client uses a cached address or an old connection.
	ClientCache staleness.Duration `json:"client_cache_ms"`
}

// FailedPercent returns the share of the requests under the fault that failed.
func (r *Recovery) FailedPercent() float64 {
	return 100 * float64(r.Failed) / float64(max(r.Requests, 1))
}

// MeasureRecovery implements runner.Config.MeasureRecovery. It waits until the application has recovered from the
// latest fault, or cannot do so within the bound.
func (t *Trial) MeasureRecovery(ctx context.Context, bound time.Duration) (time.Duration, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.leases) == 0 {
		return 0, runner.Inconclusive(errors.New("no fault is in force"))
	}
	r, err := t.app.measure(ctx, t.leases, bound)
	if err != nil {
		return 0, runner.Inconclusive(t.app.mentionOverload(err))
	}
	if r.Status == evidence.Observed {
		if r.Cause, err = t.app.findHiddenErrors(ctx); err != nil {
			return 0, runner.Inconclusive(err)
		}
		if r.Cause != "" {
			r.Status = evidence.Missing
		}
	}
	t.Recovery = r
	switch r.Status {
	case evidence.Observed:
		return time.Duration(*r.Time), nil
	case evidence.Failed:
		return 0, errors.New(r.Cause)
	}
	return 0, runner.Inconclusive(errors.New(r.Cause))
}

// measure waits for the result of the last of the outages in force.
func (a *Application) measure(ctx context.Context, leases []*lease, bound time.Duration) (*Recovery, error) {
	l := leases[len(leases)-1]
	cacheOnAWS := a.cache
	if a.cfg.Client.Cache == "" {
		cacheOnAWS = dnsclient.OfProfile(awsProfile)
	}
	m := &measurement{
		fault:       l.injection.Fault,
		began:       l.injection.Began,
		bound:       bound,
		clock:       a.clock,
		healthy:     a.healthy,
		ownClient:   a.hasCommand(),
		persistent:  a.cfg.Client.Persistent,
		clientCache: a.clientCacheTime(a.cache, a.healthy),
		labels:      a.labels,

		clientCacheOnAWS: a.clientCacheTime(cacheOnAWS, a.healthy),
	}
	for sched.Sleep(ctx, surveyInterval) {
		m.requests = tallyOf(a.requests.since(m.began))
		s, err := a.takeSurvey(ctx)
		if err != nil {
			return nil, err
		}
		m.served = a.served.servedCounts
		m.sent = a.requests.sentSince(m.began)
		a.recordDependencies(s, nil, false)
		for _, l := range leases {
			a.recordHits(l, s)
		}
		recent, err := a.activity.readNew(a.cfg.Client.URL, a.healthy.selected)
		if err != nil {
			return nil, fmt.Errorf("read the program's lookups and connections: %w", err)
		}
		m.addActivity(recent)
		m.addSurvey(s, time.Now())
		a.failedOver = a.failedOver || s.movedAwayFrom(a.healthy) && a.cache.Positive.Min != dnsclient.Forever
		if r := m.judge(a.timedOut(m.began)); r != nil {
			m.allowForOverload(r, a.machine.Since(m.troubleBegan()))
			a.qualify(r, leases, s)
			return r, a.checkUndisturbed(ctx, l)
		}
		elapsed := m.sinceFault(m.now).Round(time.Second)
		a.cfg.Progress(fmt.Sprintf("after %v, %d of %d requests have failed", elapsed, m.requests.failed, m.requests.total))
	}
	return nil, context.Cause(ctx)
}

// recordHits notes whether an outage affects a dependency. A fault can name a resource in several ways, so the surveys
// under the fault are asked too.
func (a *Application) recordHits(l *lease, request *survey) {
	for _, s := range a.withCalls(request) {
		for _, d := range append([]*adminv1.Dependency{s.GetClient()}, s.GetDependencies()...) {
			if slices.Contains(d.GetFaults(), l.text) {
				l.hitsAnything = true
				l.hitsServing = l.hitsServing || a.servesWhenHealthy[keyOf(d)]
			}
		}
	}
	f := l.injection.Fault
	if zone, _ := a.Location(); f.Kind == fault.Zone && f.On[0] == zone {
		l.hitsAnything = true
	}
	for _, d := range a.dependencies {
		if d.isHitBy(f) {
			l.hitsAnything = true
			l.hitsServing = l.hitsServing || !d.Standby
		}
	}
}

// qualify withdraws a result that says nothing about the application on AWS.
func (a *Application) qualify(r *Recovery, leases []*lease, request *survey) {
	r.Idle = !slices.ContainsFunc(leases, func(l *lease) bool { return l.hitsServing })
	for _, l := range leases {
		if !l.hitsAnything && r.Status == evidence.Observed {
			r.Status = evidence.Missing
			r.Cause = fmt.Sprintf("the fault %q hit nothing on the paths of the request, so it proves nothing", l.injection.Fault)
		}
	}
	// The name's health checks decide only if another path works.
	broken := request
	if c := request.brokenCall(); c != nil && request.stopAmong(request.selected) == nil {
		broken = c.now
	}
	if r.Status != evidence.Failed || !broken.reachable || broken.stopAmong(broken.selected) == nil {
		return
	}
	for _, doubt := range broken.doubts {
		if doubt.GetName() == doubtAlarmWithoutData && !slices.Contains(a.cfg.Accept, doubtAlarmWithoutData) {
			r.Status = evidence.Missing
			r.Cause = "DNS kept the broken path, but may not on AWS: " + strings.TrimSuffix(doubt.GetText(), ".")
		}
	}
}

// checkUndisturbed returns an error if somebody else has invalidated a measurement.
func (a *Application) checkUndisturbed(ctx context.Context, l *lease) error {
	select {
	case <-l.done:
		return errors.New("the fault was cleared, or expired, during the measurement")
	default:
	}
	now, err := readClock(ctx, a.cfg.Admin)
	if err == nil && !a.clock.agreesWith(now) {
		return errors.New("somebody changed the DNS clock during the measurement")
	}
	return err
}
