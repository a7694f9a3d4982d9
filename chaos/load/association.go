package load

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/sched"
)

const (
	// associationTimeout limits the wait for a new name, in real time.
	associationTimeout = 2 * time.Minute
	// associationInterval is the pause between the queries for a new name.
	associationInterval = 10 * time.Millisecond
)

// MeasureAssociation associates a new API with the endpoint. It returns how long after the response each name server, the early
// client and the patient client first resolved the new name, on the DNS clock. Those that never did are missing.
func (l *Load) MeasureAssociation(ctx context.Context) (map[string]measure.Arrival, error) {
	servers := slices.DeleteFunc(slices.Clone(l.cfg.Members()), func(m Member) bool { return m.DNS == "" })
	if len(servers) < 2 {
		return nil, errors.New("the two clients need separate resolvers; give the cluster two DNS servers with zones: [a, b]")
	}
	clock := l.cfg.Sched
	// A name is published only when its endpoint is no longer pending.
	sched.Pause(ctx, clock, min(l.dnsLimits.Pending, associationTimeout))
	nodes := Member{Name: history.Nodes, API: l.cfg.API}
	var api struct{ ID string }
	request := map[string]any{"name": "new association", "endpointConfiguration": map[string]any{"types": []string{"PRIVATE"}}}
	request["tags"] = apiTags
	if _, err := l.callAPIGateway(ctx, nodes, "POST", "/restapis", "", request, &api); err != nil {
		return nil, err
	}
	name := l.aliasHost(&alias{api: api.ID})
	// The early client's first query precedes the association, so that a stall cannot make the client patient.
	l.resolve(ctx, servers[0].DNS, name)
	requested := clock.Now()
	if _, err := l.changeAssociation(ctx, nodes, api.ID, "add"); err != nil {
		return nil, err
	}
	began := clock.Now()
	onDNSClock := func(d time.Duration) time.Duration { return time.Duration(float64(d) * l.dnsLimits.Speed) }
	var mu sync.Mutex
	arrivals := map[string]measure.Arrival{}
	await := func(who, address string, lastMiss time.Time) {
		for ctx.Err() == nil && clock.Now().Sub(began) < associationTimeout {
			sent := clock.Now()
			if l.resolve(ctx, address, name).Value != "" {
				mu.Lock()
				arrivals[who] = measure.Arrival{
					Delay:       onDNSClock(clock.Now().Sub(began)),
					Uncertainty: onDNSClock(max(clock.Now().Sub(lastMiss), began.Sub(requested))),
				}
				mu.Unlock()
				return
			}
			lastMiss = sent
			sched.Pause(ctx, clock, associationInterval)
		}
	}
	early := sched.NewGroup(clock, 1)
	early.Go(func() { await(experiment.EarlyClient, servers[0].DNS, began) })
	nameServers := sched.NewGroup(clock, len(servers[1].NameServers))
	for i, address := range servers[1].NameServers {
		nameServers.Go(func() { await(propagation.AuthorityName(i), address, began) })
	}
	nameServers.Wait()
	await(experiment.PatientClient, servers[1].DNS, clock.Now())
	early.Wait()
	return arrivals, context.Cause(ctx)
}

// changeAssociation adds the endpoint to an API, or removes the endpoint.
func (l *Load) changeAssociation(ctx context.Context, node Member, api, operation string) (version uint64, err error) {
	return l.callAPIGateway(ctx, node, "PATCH", "/restapis/"+api, "", map[string]any{
		"patchOperations": []any{
			map[string]string{"op": operation, "path": "/endpointConfiguration/vpcEndpointIds", "value": l.private.endpoint},
		},
	}, nil)
}
