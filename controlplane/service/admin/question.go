package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Questions sends queries to edges and DNS servers, for information that is not in the replicated state.
type Questions interface {
	// Ask sends a query to all edges or to all DNS servers; domain selects which. It reaches only those
	// that are connected to a reachable node, and returns an error if none could be asked.
	Ask(ctx context.Context, domain syncv1.Domain, q *syncv1.Query) (*Asked, error)
}

// Asked holds the results of sending a query to all edges or all DNS servers.
type Asked struct {
	// Replies holds the result from each edge or DNS server that was asked. If one reply is conclusive,
	// Replies holds only that reply.
	Replies []*clusterv1.Reply
	// Silent lists the nodes through which the query could not be sent to edges or DNS servers. It maps
	// each node's ID to the reason.
	Silent map[string]string
}

// unreached lists the processes that did not answer a query, each with the reason. It covers the edges or
// DNS servers of the given kind, and the nodes through which the query could not be sent. A process with
// two connections counts as having answered even if one connection is dead.
func (a *server) unreached(f *Asked, kind string, answered func(carrier string) bool) map[string]string {
	missed := map[string]string{}
	for r := range a.cfg.Cluster.StaleView().All(statev1.Type_TYPE_PLACE) {
		p := r.GetPlace()
		if carrier := cmp.Or(p.GetCarrier(), p.GetId()); p.GetKind() == kind && !answered(carrier) {
			missed[carrier] = "not connected to any node that answered"
			if carrier == state.UnlistedCarrier {
				missed[carrier] = state.UnlistedReason
			}
		}
	}
	for _, r := range f.Replies {
		if !answered(r.GetCarrier()) {
			missed[r.GetCarrier()] = r.GetUnanswered()
			if missed[r.GetCarrier()] == "" {
				missed[r.GetCarrier()] = "it does not support the question"
			}
		}
	}
	for node, why := range f.Silent {
		missed["those of node "+node] = why
	}
	return missed
}

func listed(m map[string]string) string {
	if len(m) == 0 {
		return "none"
	}
	var items []string
	for _, name := range slices.Sorted(maps.Keys(m)) {
		items = append(items, name+" ("+m[name]+")")
	}
	return strings.Join(items, ", ")
}
