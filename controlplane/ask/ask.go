// Package ask declares how a node questions edges and DNS servers, and combines their replies. The admin service and the
// trace share it. Package controlplane delivers the questions.
package ask

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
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

// IsComplete reports whether every edge or DNS server that is registered in v has answered. The domain selects which.
func (a *Asked) IsComplete(v *state.View, domain syncv1.Domain) bool {
	heard := map[string]bool{}
	for _, r := range a.Replies {
		if r.GetAnswer() != nil {
			heard[r.GetCarrier()] = true
		}
	}
	if domain == syncv1.Domain_DOMAIN_DNS {
		return len(UnreachedServers(v, a, heard)) == 0
	}
	return len(Unreached(v, a, "edge", func(edge string) bool { return heard[edge] })) == 0
}

// Unreached lists the edges or DNS servers of the given kind that did not answer a query, each with the reason. A
// process with two connections counts as having answered even if one connection is dead.
//
// A silent node appears only in the reasons. Each process registers before it serves, so the node's clients either have
// answered through another node, or are listed by their own names.
func Unreached(v *state.View, f *Asked, kind string, answered func(carrier string) bool) map[string]string {
	unconnected := "not connected to any node that answered"
	if len(f.Silent) > 0 {
		unconnected += "; no response from " + Listed(f.Silent)
	}
	missed := map[string]string{}
	for r := range v.All(statev1.Type_TYPE_PLACE) {
		p := r.GetPlace()
		if carrier := cmp.Or(p.GetCarrier(), p.GetId()); p.GetKind() == kind && !answered(carrier) {
			missed[carrier] = unconnected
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
	return missed
}

// Listed formats processes with their reasons, in the order of their names.
func Listed(m map[string]string) string {
	if len(m) == 0 {
		return "none"
	}
	var items []string
	for _, name := range slices.Sorted(maps.Keys(m)) {
		items = append(items, name+" ("+m[name]+")")
	}
	return strings.Join(items, ", ")
}

// HarmfulFaults returns the matching harmful faults among those of a reply. It skips the faults of a later release,
// which it cannot read.
func HarmfulFaults(texts []string, matches func(fault.Fault) bool) []fault.Fault {
	var faults []fault.Fault
	for _, text := range texts {
		if f, err := fault.Parse(text); err == nil && f.Harm() != fault.Harmless && matches(f) {
			faults = append(faults, f)
		}
	}
	return faults
}
