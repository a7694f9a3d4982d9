package compile

import (
	"net/netip"

	"github.com/posternhq/postern/internal/outage"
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
