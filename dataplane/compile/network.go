package compile

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unique"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/prefixtrie"
	"github.com/posternhq/postern/internal/vpc/topology"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Endpoint is a VPC endpoint.
type Endpoint struct {
	ID      string
	Account string
	Region  string
	VPC     string
	// Policy is the endpoint's policy. If it is nil, the endpoint allows every request.
	Policy *policy.Program
	ENIs   []Eni

	// bound is Policy, partly evaluated with the values that all anonymous requests through the endpoint
	// share, such as aws:SourceVpce.
	bound *policy.Program
	// settled is true if the partly evaluated policy in the field bound gives the same decision for every
	// request.
	settled bool
	place   unique.Handle[endpointPlace]

	// network is set only in the copy that a Table returns. latest holds the most recent such copy.
	network *network
	latest  *atomic.Pointer[Endpoint]

	// The remaining fields list the admitted clients, for a VPC without facts. filters has an entry for each interface.
	filters []packetFilters
	cidrs   []netip.Prefix
	groups  []string
	admit   prefixtrie.Set
}

// Eni is a network interface of a VPC endpoint. It has an address in the VPC and a corresponding address on
// this machine.
type Eni struct {
	ID      string
	AZ      string
	Address netip.Addr
	Bind    netip.Addr
	// AcceptsAt is the time from which the interface accepts connections, in Unix
	// nanoseconds; 0 means always.
	AcceptsAt int64
}

// packetFilters holds the filters that apply to the clients of one interface.
type packetFilters [][]packetRule

// packetRule allows or denies the clients in an address range.
type packetRule struct {
	cidr  netip.Prefix
	allow bool
}

// passes reports whether every filter admits the client. A filter admits it if the first rule that matches
// its address allows it, or if no rule matches.
func (f packetFilters) passes(source netip.Addr) bool {
	for _, rules := range f {
		for _, r := range rules {
			if r.cidr.Contains(source) {
				if !r.allow {
					return false
				}
				break
			}
		}
	}
	return true
}

// lists reports whether the endpoint's resource lists source as a client of the interface with the address to.
func (e *Endpoint) lists(source, to netip.Addr) bool {
	source = source.Unmap()
	if !e.admit.Contains(source) {
		return false
	}
	for i := range e.ENIs {
		if e.ENIs[i].Address == to {
			return e.filters[i].passes(source)
		}
	}
	return true
}

// Accepts reports whether the interface with this VPC address accepts
// connections at the time now.
func (e *Endpoint) Accepts(address netip.Addr, now time.Time) bool {
	for i := range e.ENIs {
		if n := &e.ENIs[i]; n.Address == address {
			return n.AcceptsAt == 0 || n.AcceptsAt <= now.UnixNano()
		}
	}
	return true
}

// OutsideEndpoint returns an endpoint without a policy and without interfaces, for a dry run.
func OutsideEndpoint(id string, m *edgev1.OutsideEndpoint) *Endpoint {
	e := &Endpoint{ID: id, Region: m.GetRegion(), VPC: m.GetVpcId()}
	e.bind()
	return e
}

func compileEndpoint(m *edgev1.VpcEndpoint) (*Endpoint, error) {
	e := &Endpoint{ID: m.GetId(), Account: m.GetAccount(), Region: m.GetRegion(), VPC: m.GetVpcId(), groups: m.GetIngressGroups()}
	var err error
	if e.Policy, err = compilePolicy(m.GetPolicy()); err != nil {
		return nil, err
	}
	e.bind()
	e.latest = &atomic.Pointer[Endpoint]{}
	for _, n := range m.GetEnis() {
		eni := Eni{ID: n.GetId(), AZ: n.GetAz(), AcceptsAt: n.GetAcceptsAt()}
		if eni.Address, err = netip.ParseAddr(n.GetAddress()); err != nil {
			return nil, fmt.Errorf("address of %s: %w", n.GetId(), err)
		}
		if eni.Bind, err = netip.ParseAddr(n.GetBindAddress()); err != nil {
			return nil, fmt.Errorf("bind address of %s: %w", n.GetId(), err)
		}
		var filters packetFilters
		for _, f := range n.GetFilters() {
			rules := make([]packetRule, 0, len(f.GetRules()))
			for _, r := range f.GetRules() {
				p, err := netip.ParsePrefix(r.GetCidr())
				if err != nil {
					return nil, fmt.Errorf("packet filter of %s: %w", n.GetId(), err)
				}
				rules = append(rules, packetRule{p, r.GetAllow()})
			}
			filters = append(filters, rules)
		}
		e.ENIs, e.filters = append(e.ENIs, eni), append(e.filters, filters)
	}
	if e.cidrs, err = prefixes(m.GetIngressCidrs()); err != nil {
		return nil, err
	}
	return e, nil
}

// admitting returns a copy of the endpoint with its set of admitted client addresses computed: the CIDR
// ranges of its ingress rules, plus the current members of the security groups that the rules refer to. An
// unknown group admits no one.
func (e *Endpoint) admitting(groups *edit[*group]) *Endpoint {
	resolved := *e
	resolved.latest = &atomic.Pointer[Endpoint]{}
	resolved.admit = prefixtrie.NewSet()
	for _, p := range e.cidrs {
		resolved.admit.Insert(p)
	}
	for _, id := range e.groups {
		if g, ok := groups.get(id); ok {
			for _, a := range g.members {
				resolved.admit.Insert(netip.PrefixFrom(a, a.BitLen()))
			}
		}
	}
	return &resolved
}

// group holds the members of a security group, for the rules that refer to it.
type group struct{ members []netip.Addr }

func compileGroup(m *edgev1.SecurityGroup) (*group, error) {
	g := &group{}
	for _, s := range m.GetMemberAddresses() {
		a, err := netip.ParseAddr(s)
		if err != nil {
			return nil, fmt.Errorf("member address: %w", err)
		}
		g.members = append(g.members, a.WithZone("").Unmap())
	}
	return g, nil
}

// VPC maps addresses between a VPC and this machine.
type VPC struct {
	ID      string
	Account string
	Region  string
	ARN     string
	CIDRs   []netip.Prefix
	// LoopbackOctet is the x in 127.x.0.0/16, the loopback range that stands in for the VPC when it is
	// simulated on one machine. It is 0 if the VPC's addresses are used as they are.
	LoopbackOctet uint8

	arn   unique.Handle[string]
	facts *edgev1.VpcNetwork
	// routed holds the clients outside the VPC that have a route into it, keyed by their address on this
	// machine.
	routed  map[netip.Addr]routedClient
	servers []*Server
}

// routedClient is a client outside the VPC that has a route into it.
type routedClient struct {
	address netip.Addr
	// reaches lists the endpoint interfaces that the client can reach. Empty means all.
	reaches []netip.Addr
}

func compileVPC(m *edgev1.Vpc) (*VPC, error) {
	if m.GetLoopbackOctet() > 254 {
		return nil, fmt.Errorf("loopback octet %d: must be at most 254", m.GetLoopbackOctet())
	}
	v := &VPC{ID: m.GetId(), Account: m.GetAccount(), Region: m.GetRegion(), LoopbackOctet: uint8(m.GetLoopbackOctet())}
	v.ARN = "arn:" + policy.PartitionOf(v.Region) + ":ec2:" + v.Region + ":" + topology.Owner(m.GetNetwork(), v.Account) + ":vpc/" + v.ID
	v.facts = m.GetNetwork()
	v.arn = unique.Make(v.ARN)
	var err error
	if v.CIDRs, err = prefixes(m.GetCidrs()); err != nil {
		return nil, err
	}
	v.routed = make(map[netip.Addr]routedClient, len(m.GetRoutedClients()))
	for _, c := range m.GetRoutedClients() {
		bind, client, err := clientOf(c)
		if err != nil {
			return nil, fmt.Errorf("routed client: %w", err)
		}
		v.routed[bind] = client
	}
	return v, compileServers(v, m.GetServers())
}

// Source translates a peer's address on this machine to its address in the VPC. reachable reports whether
// the peer has a route to the interface with the address to; an invalid to stands for any interface. On a
// single machine every address can reach every other, so connections that a real network would drop must be
// refused here.
func (v *VPC) Source(peer, to netip.Addr) (source netip.Addr, reachable bool) {
	peer = peer.Unmap()
	if c, ok := v.routed[peer]; ok {
		return c.address, !to.IsValid() || len(c.reaches) == 0 || slices.Contains(c.reaches, to)
	}
	if v.LoopbackOctet == 0 {
		// The VPC is not simulated with loopback addresses. The peer's address is real, and the network has
		// already shown that it has a route.
		return peer, true
	}
	if !peer.Is4() {
		return netip.Addr{}, false
	}
	b := peer.As4()
	if b[0] != 127 || b[1] != v.LoopbackOctet {
		return netip.Addr{}, false
	}
	for _, p := range v.CIDRs {
		if !p.Addr().Is4() {
			continue
		}
		high := p.Addr().As4()
		if a := netip.AddrFrom4([4]byte{high[0], high[1], b[2], b[3]}); p.Contains(a) {
			return a, true
		}
	}
	return netip.Addr{}, false
}

func prefixes(list []string) ([]netip.Prefix, error) {
	out := make([]netip.Prefix, 0, len(list))
	for _, s := range list {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			return nil, fmt.Errorf("range %q: %w", s, err)
		}
		if p.Addr().Is4In6() {
			return nil, fmt.Errorf("range %q: write IPv4 ranges in IPv4 notation", s)
		}
		out = append(out, p.Masked())
	}
	return out, nil
}

func listenersOf(endpoints *shards[*Endpoint]) []Listener {
	var list []Listener
	for _, e := range endpoints.all() {
		for _, n := range e.ENIs {
			list = append(list, Listener{
				Bind:     n.Bind,
				Address:  n.Address,
				ENI:      n.ID,
				AZ:       n.AZ,
				Endpoint: e.ID,
				VPC:      e.VPC,
				Region:   e.Region,
			})
		}
	}
	slices.SortFunc(list, func(a, b Listener) int {
		return cmp.Or(a.Bind.Compare(b.Bind), strings.Compare(a.ENI, b.ENI))
	})
	return list
}
