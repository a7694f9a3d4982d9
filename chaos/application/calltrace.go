package application

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/chaos/reserves"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// traceCalls brings the surveys of all calls up to date. Many calls are traced less often than the client's request.
func (a *Application) traceCalls(ctx context.Context) error {
	const (
		concurrentTraces = 4
		pausePerCall     = 100 * time.Millisecond
	)
	if err := a.calls.update(ctx, a.cfg.Admin); err != nil {
		return fmt.Errorf("read the application's calls: %w", err)
	}
	a.reassignRequests()
	isNew := func(c *call) bool { return c.err == nil && len(c.current) < max(len(c.routes), 1) }
	if time.Since(a.calls.tracedAt) < time.Duration(len(a.calls.calls))*pausePerCall && !slices.ContainsFunc(a.calls.calls, isNew) {
		return nil
	}
	a.calls.tracedAt = time.Now()
	var traces errgroup.Group
	traces.SetLimit(concurrentTraces)
	for _, c := range a.calls.calls {
		traces.Go(func() error {
			c.current, c.err = a.traceCall(ctx, c)
			return context.Cause(ctx)
		})
	}
	return traces.Wait()
}

// hostOnInternet is the address for which a server on this machine is traced. Outages treat such a server in the same way.
const hostOnInternet = "192.88.99.1"

// traceCall returns a survey for each of a call's routes, or a survey of its connection.
func (a *Application) traceCall(ctx context.Context, c *call) (surveys []*survey, err error) {
	question := &adminv1.ExplainConnectionRequest{
		Client:         c.caller.client,
		Subnet:         c.caller.subnet,
		SecurityGroups: splitList(c.caller.securityGroups),
		Routes:         splitList(c.caller.routes),
		Target:         c.host,
		Port:           c.port,
		Survey:         true,
		Admitted:       true,
	}
	address, _ := netip.ParseAddr(c.address)
	question.AwsCall = c.isToService()
	isLocal := c.external && address.IsLoopback()
	switch {
	case len(c.routes) == 0 && a.carriesOwnRequest(c):
		question.Target = ""
	case isLocal:
		question.Target = hostOnInternet
	case c.external:
		question.Target = c.address
	case c.kind == adminv1.FlowKind_FLOW_KIND_LOOKUP && !strings.Contains(c.host, "."):
		// A trace would take a name without a dot for the name of an API.
		question.Target = ""
	}
	for i := range max(len(c.routes), 1) {
		if len(c.routes) > 0 {
			question.Method = c.routes[i].method
			question.Target = c.routes[i].example()
		}
		response, err := a.explain(ctx, question)
		if err != nil {
			return nil, err
		}
		if c.kind == adminv1.FlowKind_FLOW_KIND_LOOKUP {
			keepOnlyLookup(response)
		}
		if isLocal {
			// The server only stands in for a host whose real place is unknown, so its route may be missing on purpose.
			response.Doubts = nil
		}
		surveys = append(surveys, surveyOf(response))
	}
	return surveys, nil
}

// carriesOwnRequest reports whether a call is the connection or the lookup of the client's own request.
func (a *Application) carriesOwnRequest(c *call) bool {
	u, err := url.Parse(a.cfg.Client.URL)
	return err == nil && c.source == a.source && strings.EqualFold(c.host, u.Hostname()) && (c.port == 0 || c.port == portOf(u))
}

func portOf(u *url.URL) uint32 {
	const httpPort, httpsPort = 80, 443
	if at, err := netip.ParseAddrPort("0.0.0.0:" + u.Port()); err == nil {
		return uint32(at.Port())
	}
	if u.Scheme == "http" {
		return httpPort
	}
	return httpsPort
}

// keepOnlyLookup removes from a trace everything that lies behind the name's addresses.
func keepOnlyLookup(response *adminv1.ExplainConnectionResponse) {
	response.Doubts = nil
	response.Paths = slices.DeleteFunc(response.Paths, func(p *adminv1.ConnectionPath) bool {
		_, err := netip.ParseAddr(p.GetAddress())
		return err == nil
	})
	s := response.GetSurvey()
	s.Gaps = nil
	s.Routing.Candidates = nil
	s.Dependencies = slices.DeleteFunc(s.Dependencies, func(d *adminv1.Dependency) bool {
		return !slices.Contains(kindsOnTheWayOfQueries, d.GetKind())
	})
}

var kindsOnTheWayOfQueries = []adminv1.DependencyKind{
	adminv1.DependencyKind_DEPENDENCY_KIND_RESOLVER_ENDPOINT,
	adminv1.DependencyKind_DEPENDENCY_KIND_PEERING,
	adminv1.DependencyKind_DEPENDENCY_KIND_ATTACHMENT,
}

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

// describeCall returns a clause such as "the function orders calls db.internal:5432".
func (a *Application) describeCall(c *call) string {
	who := "a program in " + a.labels.of(c.caller.client, "")
	if len(c.current) > 0 && c.current[0].GetClient() != nil {
		d := a.labels.describe(c.current[0].GetClient())
		if d.Name == c.current[0].GetClient().GetAddress() {
			// The trace has begun at another address in the caller's subnet.
			d.Name = cmp.Or(c.source, d.Name)
		}
		who = "the " + d.Kind + " " + d.Name
	}
	if c.source == a.source {
		who = "the client"
	}
	switch c.kind {
	case adminv1.FlowKind_FLOW_KIND_INVOCATION:
		return who + " is invoked"
	case adminv1.FlowKind_FLOW_KIND_LOOKUP:
		return who + " resolves " + c.host
	}
	return who + " calls " + c.destination()
}

// servingCalls returns the calls whose callers take part in serving the client, given the survey of the client's
// request. A standby, or a server behind a broken path, does not. A caller that no trace has ever reached may be called
// in a way that Postern cannot see, so it counts.
func (a *Application) servingCalls(request *survey) (serving []*call) {
	inUse := map[resourceKey]bool{}
	addInUse := func(s *survey) {
		for _, d := range s.GetDependencies() {
			inUse[keyOf(d)] = inUse[keyOf(d)] || !d.GetStandby()
		}
	}
	addInUse(request)
	for found := true; found; {
		found = false
		for _, c := range a.calls.calls {
			if len(c.current) == 0 || slices.Contains(serving, c) {
				continue
			}
			host := c.current[0].GetClient()
			if host.GetDown() || a.reached[keyOf(host)] && !inUse[keyOf(host)] && c.source != a.source {
				continue
			}
			found = true
			serving = append(serving, c)
			for _, s := range c.current {
				addInUse(s)
			}
		}
	}
	return serving
}

// callState is what a survey says about one route or connection that the application needs.
type callState struct {
	// text is the result of describeCall.
	text string
	// before is the survey without a fault. If the call was first seen under the fault, it is the same as now.
	before, now *survey
	// stop is a hop at which the fault stops the call, or nil.
	stop *adminv1.Hop
	// met is true if the caller has run into a failure of the call since the fault began.
	met bool
	// failed is when the caller last did so.
	failed time.Time
}

// statesOfCalls describes the calls that the healthy application makes, or that were made since a fault began.
func (a *Application) statesOfCalls(serving []*call) (states []callState) {
	for _, c := range serving {
		if !c.routine && (a.faultBegan.IsZero() || c.used.Before(a.faultBegan)) {
			continue
		}
		for i, now := range c.current {
			state := callState{text: a.describeCall(c), before: now, now: now, met: c.failed.After(a.faultBegan), failed: c.failed}
			isDueToFault := reserves.NamesFault
			if i < len(c.healthy) {
				state.before = c.healthy[i]
				isDueToFault = func(hop *adminv1.Hop) bool { return reserves.NamesFault(hop) || !state.before.stopsAt(hop) }
			}
			if stops := now.selectedStops(); slices.ContainsFunc(stops, isDueToFault) {
				state.stop = stops[slices.IndexFunc(stops, isDueToFault)]
			}
			states = append(states, state)
		}
	}
	return states
}

// lostInvocations describes the functions that the healthy application invokes, and that are down.
func (a *Application) lostInvocations() (lost []Dependency) {
	for _, c := range a.calls.calls {
		if c.kind == adminv1.FlowKind_FLOW_KIND_INVOCATION && c.routine && len(c.current) > 0 && c.current[0].GetClient().GetDown() {
			lost = append(lost, a.labels.describe(c.current[0].GetClient()))
		}
	}
	return lost
}

// isUnproven reports whether the client's successes say nothing about the call yet. A cache, an old connection or the
// choice of another subnet may have kept the caller away from the broken path.
func (c callState) isUnproven() bool { return !c.now.settled || c.stop != nil && !c.met }
