package dnsprop

import (
	"net/netip"
	"sync/atomic"

	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/resolver"
)

// bySource serves VPC clients at the public resolver's address, and picks the VPC by the query's source
// address. It is used on networks without address translation, where this server can't bind a VPC's base
// address + 2.
type bySource struct {
	public *resolver.Resolver
	vpcs   atomic.Pointer[[]origin]
}

// origin is an address range of a VPC.
type origin struct {
	network  netip.Prefix
	resolver *resolver.Resolver
}

// of returns the resolver of the VPC with the smallest range that contains a source. It
// is the public resolver if there is none, or if several VPCs claim that range.
func (b *bySource) of(source netip.Addr) *resolver.Resolver {
	vpcs := b.vpcs.Load()
	if vpcs == nil {
		return b.public
	}
	source = source.Unmap()
	found, bits := b.public, -1
	for _, o := range *vpcs {
		switch {
		case !o.network.Contains(source) || o.network.Bits() < bits:
		case o.network.Bits() == bits && o.resolver != found:
			found = b.public
		default:
			found, bits = o.resolver, o.network.Bits()
		}
	}
	return found
}

// Respond implements message.Responder.
func (b *bySource) Respond(q message.Query) message.Reply { return b.of(q.Source).Respond(q) }

// route rebuilds the table with which s.sources picks a VPC's resolver by a query's source address. The
// table covers the VPCs whose resolvers have no socket of their own. s.mu is held.
func (s *Server) route() {
	var all []origin
	for _, v := range s.vpcs {
		if v.socket != nil {
			continue
		}
		for _, p := range v.network.ranges {
			all = append(all, origin{p, v.resolver})
		}
	}
	if len(all) == 0 {
		s.sources.vpcs.Store(nil)
		return
	}
	s.sources.vpcs.Store(&all)
}
