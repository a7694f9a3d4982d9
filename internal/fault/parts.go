package fault

import "strings"

// Parts is a set of the parts of a cluster that a fault can disturb.
type Parts uint8

// These are the parts of a cluster.
const (
	PartNodes Parts = 1 << iota
	PartEdges
	PartDNS
	// PartClients are the clients of nodes, whose requests or responses may be lost.
	PartClients
)

// PartsOf returns the parts to which the named members belong. An address belongs to no part.
func PartsOf(members ...string) (parts Parts) {
	for _, member := range members {
		switch {
		case member == Clients:
			parts |= PartClients
		case strings.Contains(member, ":"):
		case strings.HasPrefix(member, "edge"):
			parts |= PartEdges
		case strings.HasPrefix(member, "dns"):
			parts |= PartDNS
		default:
			parts |= PartNodes
		}
	}
	return parts
}

// Disturbs returns the parts of the cluster that the fault can disturb. Its targets must have been resolved to names.
func (f Fault) Disturbs() Parts {
	if f.form().disturbs == nil {
		return 0
	}
	return f.form().disturbs(f)
}

func nameServers(Fault) Parts    { return PartDNS }
func itsTargets(f Fault) Parts   { return PartsOf(f.On...) }
func itsReceivers(f Fault) Parts { return PartsOf(f.On...) &^ PartNodes }

func linkEnds(f Fault) Parts {
	from, to := PartsOf(f.On...), PartsOf(f.To...)
	return dependents(from, to) | dependents(to, from)
}

// dependents returns the parts that are disturbed if callers have a faulty link to servers. Every part depends on the nodes,
// and the answers of DNS servers to clients may be lost or duplicated.
func dependents(callers, servers Parts) (parts Parts) {
	if servers&PartNodes != 0 {
		parts = callers
	}
	if callers&PartClients != 0 {
		parts |= servers & PartDNS
	}
	return parts
}
