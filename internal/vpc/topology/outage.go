package topology

import (
	"net/netip"
	"slices"

	"github.com/posternhq/postern/internal/outage"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

// OutagesAt returns the outages of a host, its zone and its region.
func (n *Network) OutagesAt(e End) outage.List {
	if len(n.Outages) == 0 {
		return nil
	}
	return n.OutagesOf(hostCarriers(Destination, e))
}

// OutagesBetween returns the outages that affect a connection, which are those of its carriers.
func (n *Network) OutagesBetween(from, to End) outage.List {
	if len(n.Outages) == 0 {
		return nil
	}
	return n.OutagesOf(n.Carriers(from, to))
}

// OutagesOnWayOut returns the total outages that keep a host from a public address. An invalid address stands for a
// public API.
func (n *Network) OutagesOnWayOut(from End, to netip.Addr) outage.List {
	return n.OutagesBetween(from, End{Address: to}).Where(outage.IsTotal)
}

// OutagesOf returns the outages that affect any of a connection's carriers.
func (n *Network) OutagesOf(carriers []Carrier) outage.List {
	return n.Outages.Where(func(o *outagev1.Outage) bool {
		return slices.ContainsFunc(carriers, func(c Carrier) bool { return n.outageAffects(o, c) })
	})
}

// outageAffects is the rule by which an outage reaches a connection.
func (n *Network) outageAffects(o *outagev1.Outage, c Carrier) bool {
	isAlternative := func(zone string) bool {
		return zone != o.GetZone() && n.Outages.AtInterface("", zone, "").Total() == nil
	}
	switch {
	case o.GetRegion() != "":
		return o.GetRegion() == c.Region
	case o.GetZone() != "":
		return slices.Contains(c.Zones, o.GetZone()) && !slices.ContainsFunc(c.Zones, isAlternative)
	case o.GetLink() != "":
		return o.GetLink() == c.ID
	}
	// A degraded host responds badly, but the connections that it opens or forwards are not affected.
	return slices.Contains(o.GetInterfaces(), c.ID) && (c.Role == Destination || outage.IsTotal(o))
}

// outageHops returns the hops for the outages that affect a connection.
func (n *Network) outageHops(from, to End) []Hop {
	outages := n.OutagesBetween(from, to)
	if total := outages.Total(); total != nil {
		return []Hop{stoppedBy(total)}
	}
	var hops []Hop
	for _, o := range outages {
		if !isAppliedByBalancer(o, from, to) {
			continue
		}
		failsRequests := o.GetDelayNanos() == 0
		hops = append(hops, Hop{
			Kind:        KindOutage,
			Passes:      true,
			Partial:     failsRequests,
			Detail:      describeOutage(o),
			Faults:      []string{o.GetFault()},
			Degradation: o,
		})
	}
	return hops
}

// isAppliedByBalancer reports whether a load balancer applies a degradation to a connection. An edge applies and reports
// the other degradations of the requests to an endpoint. Nothing applies them between two programs.
func isAppliedByBalancer(o *outagev1.Outage, from, to End) bool {
	if from.isBalancer() {
		// Only the load balancer knows whether the request has met the zone before.
		return to.Kind != Passive || outage.DegradesZone(o)
	}
	// A load balancer's own interface is degraded only as the target of another load balancer.
	return to.isBalancer() && len(o.GetInterfaces()) == 0
}

// ZonesMetAtSource returns the degraded zones of a connection that its source has applied, as a load balancer does.
func (n *Network) ZonesMetAtSource(from, to End) []string {
	if !from.isBalancer() || IsVPCLink(to, from.Address) {
		return nil
	}
	return n.OutagesBetween(from, to).DegradedZones()
}

func stoppedBy(o *outagev1.Outage) Hop {
	return Hop{Kind: KindOutage, Detail: describeOutage(o), Faults: []string{o.GetFault()}}
}

func describeOutage(o *outagev1.Outage) string {
	return "the fault \"" + o.GetFault() + "\" is in force"
}
