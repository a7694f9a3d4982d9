package dataplane

import (
	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/listen"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/delivery"
)

// pending returns the effects of the installed versions that have not started at this edge yet.
func (n *Node) pending() []delivery.Pending {
	return append(n.timetable.Pending(clock.Now().UnixNano()), n.balancers.Pending()...)
}

// lateInterfaces returns the instants from which delayed interfaces in this edge's zones accept connections.
func (n *Node) lateInterfaces(t *compile.Table) (starts []delivery.Start) {
	const reason = "an interface of the endpoint does not accept connections yet"
	now := clock.Now().UnixNano()
	for _, l := range t.Listeners() {
		for _, eni := range t.Endpoint(l.Endpoint).ENIs {
			served := partition.Covers(n.cfg.AZs, eni.AZ) || listen.Forwards(n.cfg.EndpointListeners, eni.Address)
			if eni.AcceptsAt > now && served {
				starts = append(starts, delivery.Start{Resource: l.Endpoint, Reason: reason, At: eni.AcceptsAt})
			}
		}
	}
	return starts
}
