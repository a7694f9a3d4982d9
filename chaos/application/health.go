package application

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/vpc/hopkind"
)

const (
	surveyInterval = 200 * time.Millisecond
	// A wait for health gives up when settleTimeout has passed on the DNS clock, and minSettleTimeout in real time.
	settleTimeout    = 15 * time.Minute
	minSettleTimeout = time.Minute
	// healthyRun is the number of successes in a row that must precede a fault.
	healthyRun = 5
	// startTimeout is how long the client may take to get its first successes.
	startTimeout = 5 * time.Second
)

// awaitSettledDNS waits until an earlier failover is over, so that the client does not begin by caching its answer. Any
// problem is left to awaitFirstHealth.
func (a *Application) awaitSettledDNS(ctx context.Context) {
	for began := time.Now(); a.cfg.Client.URL != "" && !a.timedOut(began); sched.Sleep(ctx, surveyInterval) {
		s, err := a.takeSurvey(ctx)
		if err != nil || !s.reachable || len(s.resolved) == 0 || s.differenceFrom(nil) == "" {
			return
		}
		a.cfg.Progress("waiting for health, because " + s.differenceFrom(nil))
	}
}

// awaitFirstHealth checks that the client's requests succeed, and records the state that later experiments start from.
func (a *Application) awaitFirstHealth(ctx context.Context) error {
	a.cfg.Progress("checking that the request succeeds")
	began := time.Now()
	var t tally
	for ; len(t.run) < healthyRun; t = tallyOf(a.requests.since(time.Time{})) {
		if t.failureRun > 0 && time.Since(began) > startTimeout {
			return fmt.Errorf("the request fails without any fault: %w%s", t.lastFailure.err, a.explainFirstFailure(ctx))
		}
		if !sched.Sleep(ctx, surveyInterval) {
			return context.Cause(ctx)
		}
	}
	if err := a.served.update(ctx); err != nil {
		return err
	}
	if a.hasCommand() {
		if err := a.adoptCommandURL(); err != nil {
			return err
		}
	}
	s, err := a.awaitHealth(ctx)
	switch {
	case err != nil:
		return err
	case s.Survey == nil:
		return errors.New("the cluster runs an older release, which cannot list a request's dependencies")
	case s.stopAmong(s.selected) != nil:
		return fmt.Errorf("without any fault, some requests to %s are stopped at %s; "+
			"if a command sends the request, also give its method, headers and signer", a.cfg.Client.URL, describeHop(s.stopAmong(s.selected)))
	case s.passesEdges() && a.served.successes == 0:
		return errors.New("the client reports successes, but no request has succeeded at an API or a load balancer; " + ignoredErrorsAdvice)
	case s.passesEdges() && 2*a.served.attempts <= a.served.successes+1:
		return errors.New("many responses come from a stage's cache or from a load balancer itself, which would hide the backend's failures; " +
			"turn the cache off, or call the URL to which the load balancer redirects")
	}
	a.healthy = s
	return nil
}

const ignoredErrorsAdvice = "a command must fail on a timeout and on an error status, as curl -f does, and an integration response must not hide one"

// explainFirstFailure returns the hop that stops the request, in parentheses, or an empty string.
func (a *Application) explainFirstFailure(ctx context.Context) string {
	s, err := a.takeSurvey(ctx)
	switch c := a.cfg.Client; {
	case err != nil:
		return ""
	case s.stopAmong(s.selected) == nil && c.Sign:
		return " (a signature needs an access key that IAM or STS has issued, and the API's region)"
	case s.stopAmong(s.selected) == nil:
		return ""
	case s.stopAmong(s.selected).GetKind() == hopkind.Caller && !a.hasCommand():
		return " (the method requires a signature, which --sign adds)"
	}
	return " (" + describeHop(s.stopAmong(s.selected)) + ")"
}

// awaitHealth waits until the application is as healthy as before the first fault.
func (a *Application) awaitHealth(ctx context.Context) (*survey, error) {
	began := time.Now()
	// An answer that the client has cached can outlive the resolver's, and would hide the next fault.
	var cacheExpires time.Time
	for {
		s, err := a.takeSurvey(ctx)
		if err != nil {
			return nil, err
		}
		why := s.differenceFrom(a.healthy)
		now := a.clock.at(time.Now())
		if !s.resolverIsCurrent() || a.healthy != nil && !slices.Equal(s.selected, a.healthy.selected) || a.failedOver {
			cacheExpires = now.Add(min(a.clientCacheTime(s), settleTimeout/3))
			a.failedOver = false
		}
		switch t := tallyOf(a.requests.since(began)); {
		case why != "":
		case now.Before(cacheExpires):
			why = "the client has cached another answer"
		case t.failureRun > 0:
			why = "the client's requests fail: " + t.lastFailure.err.Error()
		case len(t.run) < healthyRun:
			why = "the client has sent too few requests"
		default:
			return s, nil
		}
		if a.timedOut(began) {
			return nil, errors.New("the application is not healthy without a fault, because " + why)
		}
		a.cfg.Progress("waiting for health, because " + why)
		if !sched.Sleep(ctx, surveyInterval) {
			return nil, context.Cause(ctx)
		}
	}
}

func (a *Application) timedOut(began time.Time) bool {
	elapsed := time.Since(began)
	return elapsed > minSettleTimeout+2*minRun*a.Client().Interval && a.clock.scale(elapsed) > settleTimeout
}

// clientCacheTime returns for how long the client caches an answer, as far as Postern simulates its cache.
func (a *Application) clientCacheTime(s *survey) time.Duration {
	if a.hasCommand() && !a.cfg.Client.Persistent {
		return 0
	}
	return a.cache.Keep(true, time.Duration(s.GetRouting().GetTtl()))
}

// differenceFrom says why a survey is less healthy than another, or returns an empty string. If healthy is nil, it
// looks only for changes that are in progress.
func (s *survey) differenceFrom(healthy *survey) string {
	switch {
	case !s.settled:
		return "the health checks have not settled, or an edge or a DNS server does not answer"
	case !s.resolverIsCurrent():
		return "the resolver has cached an old answer"
	case healthy == nil:
		return ""
	case !containsAll(healthy.unhealthyTargets(), s.unhealthyTargets()):
		return "these targets are unhealthy: " + strings.Join(s.unhealthyTargets(), ", ")
	case !slices.Equal(s.selected, healthy.selected):
		return "DNS has not returned to the first addresses"
	case s.stopAmong(s.selected) != nil:
		return "requests are stopped at " + describeHop(s.stopAmong(s.selected))
	}
	return ""
}
