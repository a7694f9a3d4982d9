package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Questions asks edges and DNS servers what only they know.
type Questions interface {
	// Ask sends a question to every client of a domain that is connected to a
	// reachable node. It returns an error if no client could be asked.
	Ask(ctx context.Context, domain syncv1.Domain, q *syncv1.Query) (*Asked, error)
}

// Asked is the result of a question.
type Asked struct {
	// Replies holds the result from each client that was asked. If one reply is conclusive, Replies holds
	// only that reply.
	Replies []*clusterv1.Reply
	// Silent maps the ID of each node whose clients could not be asked to the reason.
	Silent map[string]string
}

// unreached returns the clients that have a registered place of the kind and have
// not answered, and the nodes that could not be asked, with the reasons. A client
// with two connections, one of them dead, has answered.
func (a *server) unreached(f *Asked, kind string, answered func(carrier string) bool) map[string]string {
	missed := map[string]string{}
	for r := range a.cfg.Cluster.StaleView().All(statev1.Type_TYPE_PLACE) {
		p := r.GetPlace()
		if carrier := cmp.Or(p.GetCarrier(), p.GetId()); p.GetKind() == kind && !answered(carrier) {
			missed[carrier] = "not connected to any node that answered"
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
