package compile

import (
	"net/netip"

	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/vpc/topology"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
)

func (n *next) putOutages(_ name, body []byte) error {
	m, err := decode(body, &outagev1.Outages{})
	if err != nil {
		return err
	}
	n.setOutages(m.GetOutages())
	return nil
}

func (n *next) setOutages(outages outage.List) {
	n.outages = outages
	n.revpc = true
}

// Outages returns all outages that are in force.
func (t *Table) Outages() outage.List {
	if t == nil {
		return nil
	}
	return t.outages
}

// OutagesOnPath returns the outages between a client and the network interface with the address to in a VPC. source is
// the client's address in its own network.
func (t *Table) OutagesOnPath(source netip.Addr, vpc string, to netip.Addr) outage.List {
	if len(t.Outages()) == 0 {
		return nil
	}
	end, ok := t.network.end(vpc, to)
	if !ok {
		return nil
	}
	return t.network.OutagesBetween(t.network.Locate(end, source.Unmap()), end)
}

// OutagesToEntrance is like OutagesOnPath, for the client of a load balancer.
func (t *Table) OutagesToEntrance(source netip.Addr, e *Entrance) outage.List {
	return t.OutagesOnPath(source, e.vpc, e.address)
}

// ZonesMetAtSource returns the degraded zones among OutagesOnPath that the client has applied, as a load balancer does.
func (t *Table) ZonesMetAtSource(source netip.Addr, vpc string, to netip.Addr) []string {
	end, ok := t.network.end(vpc, to)
	if !ok {
		return nil
	}
	return t.network.ZonesMetAtSource(t.network.Locate(end, source.Unmap()), end)
}

// ZonesMetBeforeEntrance is like ZonesMetAtSource, for the client of a load balancer.
func (t *Table) ZonesMetBeforeEntrance(source netip.Addr, e *Entrance) []string {
	return t.ZonesMetAtSource(source, e.vpc, e.address)
}

// OutagesOnWayOut returns the total outages and degraded zones between a peer on this host and a public address, if the
// peer is in a VPC. An invalid address stands for the public listener.
func (t *Table) OutagesOnWayOut(peer, to netip.Addr) outage.List {
	if len(t.Outages()) == 0 {
		return nil
	}
	from, found := t.hostOf(peer.Unmap())
	if !found {
		return nil
	}
	applies := func(o *outagev1.Outage) bool { return outage.IsTotal(o) || outage.DegradesZone(o) }
	return t.network.OutagesBetween(from, topology.End{Address: to}).Where(applies)
}

// IsCutOff reports whether a total outage lies between a peer on this host and a load balancer. source is the peer's
// address as the load balancer sees it.
func (t *Table) IsCutOff(peer, source netip.Addr, e *Entrance) bool {
	return t.OutagesToEntrance(source, e).Total() != nil || e.public.IsValid() && t.OutagesOnWayOut(peer, e.public).Total() != nil
}
