package balancer

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/edgehealth"
	"github.com/posternhq/postern/internal/sched"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

// targetKey identifies a target across versions of the configuration.
type targetKey struct {
	group, address string
	port           uint32
}

func (m *member) key() targetKey {
	return targetKey{m.group.GetGroup().GetTargetGroupArn(), m.GetAddress(), m.GetPort()}
}

// target tracks the health of a target. One goroutine starts its checks.
type target struct {
	// wake requests a check at once. stop is closed when the target is no longer registered.
	wake, stop chan struct{}
	// drained is canceled when the target's deregistration delay has passed.
	drained     context.Context
	endDraining context.CancelFunc

	mu     sync.Mutex
	member *member
	// health is nil until the first result is known.
	health *elbv2v1.TargetHealth
	// failedAt is when the target became unhealthy. It is zero in any other state.
	failedAt time.Time
	// streak counts the consecutive results that contradict health.
	streak int32
	// next is closed when a check that has not begun yet has ended.
	next chan struct{}
	// unchecked is the oldest version that may have changed the target since the last check began, or 0.
	// checking holds that value until the check with the number awaited, or a later one, has ended.
	unchecked, checking uint64
	// outages is the fingerprint of the outages under which the last finished check began.
	outages string
	// begun and ended are the numbers of the newest checks that have begun and ended.
	begun, ended, awaited uint64
	// latency is the duration of the slowest of the recent successful checks.
	latency time.Duration
}

// watch starts the health checks of a new target, or gives the checks of a known target its new description.
// The caller holds mu.
func (s *Server) watch(m *member) {
	since := s.current.Load().index + 1
	t := s.targets[m.key()]
	if t == nil {
		t = &target{wake: make(chan struct{}, 1), stop: make(chan struct{}), member: m, next: make(chan struct{})}
		t.unchecked = since
		t.drained, t.endDraining = context.WithCancel(context.Background())
		m.health = t
		s.targets[m.key()] = t
		s.spawn(func(ctx context.Context) { s.runChecks(ctx, t) })
		return
	}
	m.health = t
	t.mu.Lock()
	defer t.mu.Unlock()
	before := t.member
	t.member = m
	// Only the periodic checks may notice an outage, because an extra check would detect it sooner than AWS does.
	keepsPace := m.group.isPeriodic() && m.group.GetCheckInterval() == before.group.GetCheckInterval()
	if keepsPace && s.current.Load().outages() != edgehealth.Fingerprint(s.table.Outages()) {
		return
	}
	if !proto.Equal(before.group.TargetGroup, m.group.TargetGroup) {
		t.unchecked = cmp.Or(t.unchecked, since)
		sched.Signal(t.wake)
	}
}

// dropTargets stops the health checks of the targets that a configuration lacks. The caller holds mu.
func (s *Server) dropTargets(c *configuration) {
	wanted := map[targetKey]bool{}
	for _, g := range c.groups {
		for _, m := range g.withDraining {
			wanted[m.key()] = true
		}
	}
	for key, t := range s.targets {
		if !wanted[key] {
			delete(s.targets, key)
			close(t.stop)
			// Requests in flight may finish if a target has left for another reason, such as a changed rule.
			if t.member.draining && c.groups[key.group] != nil {
				t.endDraining()
			}
		}
	}
}

// record applies the result of a check. The state changes after as many consecutive results as the group's
// threshold demands. As on AWS, a new target is healthy after its first successful check. The caller holds t.mu.
func (t *target) record(g *group, result *elbv2v1.TargetHealth) {
	healthy := result.GetState() == loadbalancer.Healthy
	threshold := g.GetGroup().GetUnhealthyThresholdCount()
	if healthy {
		threshold = g.GetGroup().GetHealthyThresholdCount()
	}
	t.streak++
	if result.GetState() == t.health.GetState() || g.GetInstant() || healthy && t.health == nil || t.streak >= threshold {
		t.health = result
		t.streak = 0
		if healthy {
			t.failedAt = time.Time{}
		} else if t.failedAt.IsZero() {
			t.failedAt = time.Now()
		}
	}
}

func (t *target) state() *elbv2v1.TargetHealth {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.health
}

// isSettled reports whether further checks are expected to confirm the target's state, given the fingerprint of the
// current outages.
func (t *target) isSettled(outages string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	// Periodic checks meet an outage when they are next due. Otherwise, an outage on the way to the target triggers a check
	// by changing the group, but an HTTP check can also fail because of an outage behind the target.
	g := t.member.group
	missesOutages := t.outages != outages && (g.isPeriodic() || g.GetInstant() && g.checksHTTP())
	return t.health != nil && t.streak == 0 && t.unchecked == 0 && t.checking == 0 && !missesOutages
}

// isPeriodic reports whether the group's thresholds apply, and the DNS clock runs.
func (g *group) isPeriodic() bool { return !g.GetInstant() && g.GetCheckInterval() > 0 }

func (g *group) checksHTTP() bool { return loadbalancer.IsHTTP(g.GetGroup().GetHealthCheckProtocol()) }

// outages returns the fingerprint of the configuration's outages.
func (c *configuration) outages() string { return edgehealth.Fingerprint(c.table.Outages()) }

// checkAfterOutages repeats the HTTP checks of groups without delays, if the outages differ from those of an older
// configuration.
func (c *configuration) checkAfterOutages(old *configuration) {
	if c.outages() == old.outages() {
		return
	}
	for _, g := range c.groups {
		if g.GetInstant() && g.checksHTTP() {
			for _, m := range g.members {
				sched.Signal(m.health.wake)
			}
		}
	}
}

// TargetReport returns what DNS servers need to know about the targets.
func (s *Server) TargetReport() edgehealth.Report {
	c := s.current.Load()
	report := edgehealth.Report{Outages: c.outages()}
	for arn, g := range c.groups {
		// Read the states last, so that a settled group is never reported with older states.
		if slices.ContainsFunc(g.members, func(m *member) bool { return !m.health.isSettled(report.Outages) }) {
			report.Unsettled = append(report.Unsettled, arn)
		}
		for _, m := range g.members {
			id := edgehealth.Target{Group: arn, Address: m.GetAddress(), Port: m.GetPort()}
			switch m.health.state().GetState() {
			case loadbalancer.Healthy:
				report.Healthy = append(report.Healthy, id)
			case loadbalancer.Unhealthy:
				report.Unhealthy = append(report.Unhealthy, id)
			}
		}
	}
	return report
}

// reportPatience limits how long Health waits for a version and for checks. The control plane waits two seconds.
const reportPatience = 1500 * time.Millisecond

// Health reports the states of a group's targets, except those that are still in their initial checks. If
// every check decides a target's state, Health first checks the targets again.
func (s *Server) Health(q *edgev1.HealthQuery) *edgev1.HealthReport {
	ctx, cancel := context.WithTimeout(context.Background(), reportPatience)
	defer cancel()
	wait := func(until <-chan struct{}) {
		select {
		case <-until:
		case <-ctx.Done():
		}
	}
	c := s.current.Load()
	for ; c.index < q.GetIndex() && ctx.Err() == nil; c = s.current.Load() {
		wait(c.replaced)
	}
	if q.GetRecovers() {
		c.recoverTargets(ctx)
	}
	report := &edgev1.HealthReport{}
	g := c.groups[q.GetTargetGroupArn()]
	if g == nil {
		return report
	}
	if g.GetInstant() {
		var checks []<-chan struct{}
		for _, m := range g.members {
			checks = append(checks, m.health.checkNow())
		}
		for _, done := range checks {
			wait(done)
		}
	}
	for _, m := range g.members {
		if health := m.health.state(); health != nil {
			if m.isDrainingUnhealthy() {
				health = proto.CloneOf(health)
				health.State = new(loadbalancer.UnhealthyDraining)
			}
			target := &elbv2v1.TargetDescription{Id: new(m.GetAddress()), Port: new(int32(m.GetPort()))}
			report.Targets = append(report.Targets, &elbv2v1.TargetHealthDescription{Target: target, TargetHealth: health})
		}
	}
	return report
}

// recoverTargets checks each target that is not healthy without a pause, until it is healthy or a check fails.
func (c *configuration) recoverTargets(ctx context.Context) {
	var checking sync.WaitGroup
	for _, g := range c.groups {
		for _, m := range g.members {
			checking.Go(func() { m.health.recover(ctx) })
		}
	}
	checking.Wait()
}

func (t *target) recover(ctx context.Context) {
	for isRecovering := true; isRecovering && t.state().GetState() != loadbalancer.Healthy; {
		select {
		case <-t.checkNow():
		case <-ctx.Done():
			return
		}
		t.mu.Lock()
		isRecovering = t.health != nil && t.streak > 0
		t.mu.Unlock()
	}
}

// checkNow requests a check. It returns a channel that is closed when that check has ended.
func (t *target) checkNow() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	sched.Signal(t.wake)
	return t.next
}
