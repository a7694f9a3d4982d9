package trace

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/vpc/hopkind"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// noTimeout is the timeout of a caller that waits for ever.
const noTimeout = time.Duration(math.MaxInt64)

// judgeDegradations returns the hops of a leg to a target as a request meets them. A degradation lets every connection
// pass, but can fail all requests. It then ends the hops, and p gets the injected status.
func (f forwarding) judgeDegradations(p *adminv1.ConnectionPath, leg reach.Leg) []reach.Hop {
	if !leg.Passes() {
		return leg.Hops
	}
	timeout := noTimeout
	idle, err := time.ParseDuration(balancing.BalancerAttributes(f.balancer.LoadBalancer)[loadbalancer.IdleTimeout] + "s")
	if err == nil {
		timeout = idle
	}
	hops := slices.Clone(leg.Hops)
	for i, hop := range hops {
		if hop.Degradation == nil {
			continue
		}
		all, some := outage.List{hop.Degradation}.Failing(timeout)
		hops[i].Partial = some != nil
		if all == nil {
			continue
		}
		hops[i].Passes = false
		if f.canInjectStatus(leg) {
			p.Status = all.GetStatus()
		}
		return hops[:i+1]
	}
	return hops
}

// canInjectStatus reports whether a load balancer sees the request in clear text. Otherwise it closes the connection.
func (f forwarding) canInjectStatus(leg reach.Leg) bool {
	handsOver := reach.BalancerAt(f.view, leg.To) != nil && leg.Source == f.source && f.source != f.node.Address()
	return f.protocol != loadbalancer.TCP || handsOver || f.target.url != nil && f.target.url.Scheme == "http"
}

// stopAtFailingFunction ends p if an outage fails every call of a function, and reports whether it did. An edge leaves
// that case open for a non-proxy integration, whose responses can give the failure any status.
func (t *trace) stopAtFailingFunction(p *adminv1.ConnectionPath, arn string) bool {
	all, _ := reach.Outages(t.view).OfFunction(arn).Failing(noTimeout)
	if all.GetStatus() == 0 || !p.GetReached() {
		return false
	}
	detail := fmt.Sprintf("the fault %q fails every call of the function", all.GetFault())
	addHops(p, reach.Hop{Kind: hopkind.Outage, Faults: []string{all.GetFault()}, Detail: detail})
	return true
}
