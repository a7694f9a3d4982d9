package application

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const (
	// witnessInterval is the pause between two reads of the traffic. Programs report their flows more often than that.
	witnessInterval = 300 * time.Millisecond
	// witnessTimeout limits how long a Witness delays the beginning or the end of an outage.
	witnessTimeout = 3 * time.Second
)

// Witness finds out whether total outages meet the traffic of an experiment that has no Client. The edges cannot count
// the hits of such an outage, because a silenced connection carries no request, and a client that has failed over sends
// none. A Witness therefore traces the calls that the cluster has recorded. It is safe for concurrent use.
type Witness struct {
	mu sync.Mutex
	// app has no client of its own. It holds the calls, and the dependencies that they had before each outage.
	app *Application
	// public holds the requests from outside any VPC, which have no recorded connection.
	public call
	// declared holds the calls that AddCall has added.
	declared []*call
}

// NewWitness returns a Witness, which knows no traffic until Start is called.
func NewWitness(admin adminv1.AdminClient) *Witness {
	now := time.Now()
	return &Witness{
		app:    &Application{cfg: Config{Admin: admin}, session: &session{calls: callRecord{began: now, readAt: now}}},
		public: call{caller: caller{client: "internet"}},
	}
}

// AddCall adds connections from a VPC to an endpoint, which the cluster does not record.
func (w *Witness) AddCall(vpc, endpoint string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.declared = append(w.declared, &call{caller: caller{client: vpc}, host: endpoint})
}

// Start collects the traffic from now on, until stop is called.
func (w *Witness) Start(ctx context.Context) (stop func()) {
	began := time.Now()
	var hasCalls bool
	readAnew := func(ctx context.Context) {
		w.app.calls = callRecord{began: began, readAt: began}
		w.readTraffic(ctx)
		hasCalls = len(w.app.calls.calls) > 0
	}
	w.locked(ctx, readAnew)
	// A connection that an earlier test has just closed is listed as open until its program reports again.
	if hasCalls && sched.Sleep(ctx, 2*witnessInterval) {
		w.locked(ctx, readAnew)
	}
	return repeatInBackground(ctx, func(ctx context.Context) { w.locked(ctx, w.readTraffic) })
}

// Follow must be called right before an outage begins, and the returned function right before the outage ends. That
// function reports whether the outage has affected a resource that the traffic has used, before or during the outage. The
// outage can also be a fault of the processes of the user's servers.
func (w *Witness) Follow(ctx context.Context, f fault.Fault) (finish func() (met bool)) {
	ctx = context.WithoutCancel(ctx)
	isMet := func(surveys []*survey) bool { return w.isMetBy(f, surveys) }
	w.locked(ctx, func(ctx context.Context) {
		if f.IsOfUserServers() {
			servers := w.serversOf(ctx, f)
			isMet = func(surveys []*survey) bool { return w.leadsTo(servers, surveys) }
		}
		for _, s := range w.survey(ctx) {
			for _, d := range s.GetDependencies() {
				w.app.dependencies.add(w.app.labels.describe(d))
			}
		}
	})
	met := false
	check := func(ctx context.Context) {
		if !met {
			w.locked(ctx, func(ctx context.Context) { met = isMet(w.survey(ctx)) })
		}
	}
	stop := repeatInBackground(ctx, check)
	return func() bool {
		stop()
		check(ctx)
		if !met {
			// The last call may not have been reported yet.
			sched.Sleep(ctx, witnessInterval)
			check(ctx)
		}
		return met
	}
}

// repeatInBackground calls do at intervals. The returned function ends the calls, and waits for the last one.
func repeatInBackground(ctx context.Context, do func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for sched.Sleep(ctx, witnessInterval) {
			do(ctx)
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// locked calls do with the lock held. The time limit includes the wait for the lock.
func (w *Witness) locked(ctx context.Context, do func(context.Context)) {
	ctx, cancel := context.WithTimeout(ctx, witnessTimeout)
	defer cancel()
	w.mu.Lock()
	defer w.mu.Unlock()
	do(ctx)
}

// readTraffic reads the new flows and requests. An error only leaves evidence missing, and the next read catches up.
func (w *Witness) readTraffic(ctx context.Context) {
	a := w.app
	_ = a.calls.update(ctx, a.cfg.Admin)
	response, err := a.cfg.Admin.ReadRequests(ctx, &adminv1.ReadRequestsRequest{Cursor: a.served.cursor})
	if err != nil {
		return
	}
	a.served.cursor = response.GetCursor()
	for _, r := range response.GetRequests() {
		source, _ := netip.ParseAddr(r.GetSourceAddress())
		if !a.calls.addRequest(r) && source.IsLoopback() && r.GetUrl() != "" {
			w.public.addRequest(servedRequest{ServedRequest: r})
		}
	}
}

// survey traces all calls so far. A call that cannot be traced is no evidence, and neither is one that outages do not affect.
func (w *Witness) survey(ctx context.Context) (all []*survey) {
	w.readTraffic(ctx)
	calls := slices.Concat(w.app.calls.calls, w.declared)
	if len(w.public.routes) > 0 {
		calls = append(calls, &w.public)
	}
	for _, c := range calls {
		if surveys, err := w.app.traceCall(ctx, c); err == nil && c.missingPath(surveys) == nil {
			all = append(all, surveys...)
		}
	}
	return all
}

// isMetBy reports whether an outage affects the traffic, given the surveys under the outage.
func (w *Witness) isMetBy(f fault.Fault, surveys []*survey) bool {
	a := w.app
	servedBefore := func(d Dependency) bool { return !d.Standby && d.isHitBy(f) }
	isLostService := func(d Dependency) bool {
		return f.Kind == fault.Region && len(outage.List{{Region: f.On[0]}}.OfService(d.ID, d.Region)) > 0
	}
	isAffected := func(d *adminv1.Dependency) bool { return slices.Contains(d.GetFaults(), f.String()) && !w.isIdle(d) }
	meets := func(s *survey) bool {
		hitsCaller := f.Kind == fault.Zone && f.On[0] == s.GetClientZone() || f.Kind == fault.Region && f.On[0] == s.GetClientRegion()
		return hitsCaller || isAffected(s.GetClient()) || slices.ContainsFunc(s.GetDependencies(), isAffected)
	}
	return slices.ContainsFunc(a.dependencies, servedBefore) || slices.ContainsFunc(a.calls.awsCalls, isLostService) ||
		slices.ContainsFunc(surveys, meets)
}

// serversOf returns all replicas of the servers whose processes a fault names.
func (w *Witness) serversOf(ctx context.Context, f fault.Fault) []*statev1.Server {
	// Without a response, there are no servers, and the fault keeps its own hits.
	listed, _ := w.app.cfg.Admin.ListServers(ctx, &adminv1.ListServersRequest{})
	return slices.DeleteFunc(listed.GetServers(), func(s *statev1.Server) bool {
		name := strings.TrimSuffix(s.GetName(), ".internal")
		return !slices.ContainsFunc(f.On, func(process string) bool { return process == name || fault.IsReplicaName(process, name) })
	})
}

// leadsTo reports whether the traffic leads to any of the servers. It is true for a program that is no server, whose
// purpose no traffic shows.
func (w *Witness) leadsTo(servers []*statev1.Server, surveys []*survey) bool {
	var destinations []string
	for _, c := range w.app.calls.calls {
		if !c.used.Before(w.app.calls.began) {
			destinations = append(destinations, c.host, c.address)
		}
	}
	for _, s := range surveys {
		destinations = append(destinations, s.GetAbsentTargets()...)
		for _, d := range s.GetDependencies() {
			if d.GetKind() == adminv1.DependencyKind_DEPENDENCY_KIND_TARGET {
				destinations = append(destinations, d.GetAddress())
			}
		}
	}
	return len(servers) == 0 || slices.ContainsFunc(servers, func(s *statev1.Server) bool {
		return slices.Contains(destinations, s.GetName()) || slices.Contains(destinations, s.GetAddress())
	})
}

// isIdle reports whether a resource is a standby, and was a standby before the outages too. A failover makes the
// resource that has served a standby, so the present alone cannot tell.
func (w *Witness) isIdle(d *adminv1.Dependency) bool {
	now := w.app.labels.describe(d)
	return now.Standby && slices.ContainsFunc(w.app.dependencies, func(before Dependency) bool {
		return before.Standby && before.Kind == now.Kind && before.ID == now.ID && before.Region == now.Region
	})
}
