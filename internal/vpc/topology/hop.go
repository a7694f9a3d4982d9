package topology

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/outage"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
	hopv1 "github.com/posternhq/postern/proto/postern/hop/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

// These are the kinds of checks (hops) that a connection passes, in the order in which they apply.
const (
	KindRoute       = "route"
	KindPeering     = "peering"
	KindGateway     = "transit gateway"
	KindBack        = "return route"
	KindGatewayBack = "transit gateway, return"
	KindOutage      = "outage"
	KindACL         = "network ACLs"
	KindEgress      = "egress rules"
	KindIngress     = "ingress rules"
)

// Hop is one check on the path from a client to an address. A list of hops ends at the first hop that does not pass.
type Hop struct {
	Kind string
	// Subject holds the IDs of the deciding resources, such as a route table, a peering connection or
	// security groups.
	Subject string
	// GatewayOwner is set if a route table of a transit gateway decides. It is the account that may see that table.
	GatewayOwner string
	// Passes is false for the hop that stops the connection.
	Passes bool
	// Ignored is set if Postern lets the connection pass where AWS would not.
	Ignored bool
	// Unknown is set, together with Passes, if the result depends on a resource of a real account that was not loaded.
	Unknown bool
	// Partial is set, together with Passes, if the hop stops only some connections. Loss is then their share.
	Partial bool
	Loss    float64
	// Detail describes the hop for people. Programs decide by the other fields.
	Detail string
	// Command is a command that says more about the hop, or is "".
	Command string
	Reason  hopv1.Reason
	// Faults lists the injected faults to which the result is due.
	Faults []string
	// Port is the port of a listener.
	Port int32
	// LeadsTo identifies the next resource, such as a route's target.
	LeadsTo string
	// CIDR is the range of the matching route or security group rule.
	CIDR string
	// Degradation is set if the hop is an outage that lets connections pass, but affects their requests.
	Degradation *outagev1.Outage

	// strictDetail is the Detail that an ignored hop would have in strict mode.
	strictDetail string
}

// Stops reports whether the hops stop every connection.
func Stops(hops []Hop) bool { return len(hops) > 0 && !hops[len(hops)-1].Passes }

// Obstacle returns the hop that stops all connections, or else the hop that stops some. Its Loss is the share of the
// stopped connections. The result is the zero Hop if all connections pass.
func Obstacle(hops []Hop) Hop {
	for _, hop := range slices.Backward(hops) {
		if !hop.Passes {
			hop.Loss = 1
		}
		if hop.Loss > 0 {
			return hop
		}
	}
	return Hop{}
}

// String returns the hop as one line.
func (h Hop) String() string { return strings.TrimSpace(h.Kind+" "+h.Subject) + ": " + h.Detail }

// Path returns the outcome of hops in the form in which edges dial it. from and to are addresses on this host.
func Path(hops []Hop, from string, to *edgev1.Socket) *edgev1.Path {
	switch obstacle := Obstacle(hops); obstacle.Loss {
	case 0:
		return &edgev1.Path{From: from, To: to, Degradations: Degradations(hops)}
	case 1:
		return &edgev1.Path{Failure: obstacle.String(), Down: obstacle.Kind == KindOutage}
	default:
		return &edgev1.Path{From: from, To: to, Failure: obstacle.String(), Loss: obstacle.Loss, Degradations: Degradations(hops)}
	}
}

// Degradations returns the outages among hops that affect single requests.
func Degradations(hops []Hop) outage.List {
	var all outage.List
	for _, hop := range hops {
		if hop.Degradation != nil {
			all = append(all, hop.Degradation)
		}
	}
	return all
}

// Drops reports whether the connection from a port of this host belongs to the lost share of connections. The host
// chooses ports from its own range, so the port only serves as a draw that stays the same for one connection. Port 0
// stands for an unknown port, and passes if any port does.
func Drops(loss float64, port uint16) bool {
	// Multiples of the golden ratio spread consecutive ports evenly.
	_, draw := math.Modf(float64(port) * math.Phi)
	return 1-draw <= loss
}

// Lenient turns a hop that stops connections on AWS into the hop that this cluster has: in a lenient cluster, the
// connections pass.
func (n *Network) Lenient(hop Hop) Hop {
	if n.Strict || hop.Passes && !hop.Partial || hop.Kind == KindOutage {
		return hop
	}
	return ignored(hop, "Postern enforces this only in strict mode")
}

// ignored returns a hop that passes for the given reason, although AWS would stop the connection.
func ignored(hop Hop, reason string) Hop {
	return Hop{
		Kind:         hop.Kind,
		Subject:      hop.Subject,
		Passes:       true,
		Ignored:      true,
		Detail:       hop.Detail + ", which stops the connection on AWS; " + reason,
		GatewayOwner: hop.GatewayOwner,
		Reason:       hop.Reason,
		LeadsTo:      hop.LeadsTo,
		CIDR:         hop.CIDR,
		strictDetail: hop.Detail,
	}
}

// StrictDetail returns the detail without the remark that Lenient adds.
func (h Hop) StrictDetail() string { return cmp.Or(h.strictDetail, h.Detail) }
