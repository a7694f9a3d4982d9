package compile

import (
	"fmt"
	"net/netip"

	"github.com/posternhq/postern/internal/netx"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Server is a program on this machine that acts as a server in a VPC.
type Server struct {
	// Name is in lower case, without a trailing dot.
	Name    string
	Address netip.Addr
	VPC     string
	// From is the source address from which APIs connect to the server. It is the local address that stands
	// for the VPC's router, which on AWS has the VPC's base address + 1.
	From netip.Addr

	ports map[uint16]netip.AddrPort
}

// At returns the local address and port on which this machine accepts connections for a port of the server.
// It returns false if the program does not listen on that port.
func (s *Server) At(port uint16) (netip.AddrPort, bool) {
	at, ok := s.ports[port]
	return at, ok
}

// serverKey identifies servers by account, region, and name or address.
type serverKey struct{ account, region, host string }

// Servers returns the servers of an account in a region that have this name or this
// address in a VPC.
func (t *Table) Servers(account, region, host string) []*Server {
	if t == nil || len(t.servers) == 0 {
		return nil
	}
	return t.servers[serverKey{account, region, host}]
}

func compileServers(v *VPC, list []*edgev1.Server) error {
	for _, m := range list {
		s := &Server{Name: m.GetName(), VPC: v.ID, ports: make(map[uint16]netip.AddrPort, len(m.GetPorts()))}
		var err error
		if s.Address, err = netip.ParseAddr(m.GetAddress()); err != nil {
			return fmt.Errorf("address of server %s: %w", s.Name, err)
		}
		if len(v.CIDRs) > 0 {
			s.From = netx.ToLoopback(uint32(v.LoopbackOctet), v.CIDRs[0].Addr().Next())
		}
		for _, p := range m.GetPorts() {
			at, err := netip.ParseAddrPort(p.GetBind())
			if err != nil {
				return fmt.Errorf("port %d of server %s: %w", p.GetPort(), s.Name, err)
			}
			s.ports[uint16(p.GetPort())] = at
		}
		v.servers = append(v.servers, s)
	}
	return nil
}

func serversOf(vpcs *shards[*VPC]) map[serverKey][]*Server {
	servers := map[serverKey][]*Server{}
	for _, v := range vpcs.all() {
		for _, s := range v.servers {
			for _, host := range []string{s.Name, s.Address.String()} {
				key := serverKey{v.Account, v.Region, host}
				servers[key] = append(servers[key], s)
			}
		}
	}
	return servers
}
