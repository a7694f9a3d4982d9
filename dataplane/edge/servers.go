package edge

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/integration"
)

// FindServer implements integration.Servers. It finds the backend server in a VPC that has the given host name
// or address. An API can reach only servers in its own account and region. On AWS, a VPC link would select
// the VPC. In a lenient cluster, Postern needs no link, and prefers the VPC through which the API was called.
func (q *request) FindServer(host string, port uint16) (integration.Server, bool, error) {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	all := q.snapshot.Servers(q.api.Account, q.api.Region, host)
	if len(all) == 0 {
		return q.findOwnAPI(host, port)
	}
	if q.snapshot.Strict() {
		return integration.Server{}, true, fmt.Errorf("%s is a server in a VPC, "+
			"which API Gateway reaches only through a VPC link and a load balancer", host)
	}
	near := all
	if vpc := q.arrival.VPC; vpc != "" {
		if own := serversInVPC(vpc, all); len(own) > 0 {
			near = own
		}
	}
	if len(serversInVPC(near[0].VPC, near)) < len(near) {
		return integration.Server{}, true,
			fmt.Errorf("several VPCs have a server %s: call the API through an endpoint in one of them, or use different names",
				host)
	}
	// Several servers with the same name are instances of one service, so start with a random one to spread
	// the load.
	first := rand.IntN(len(near))
	failure := fmt.Errorf("server %s in %s: %w on port %d", host, near[0].VPC, integration.ErrNotListening, port)
	stoppingFault := ""
	for i := range near {
		s := near[(first+i)%len(near)]
		if o := q.snapshot.OutagesOnPath(netip.Addr{}, s.VPC, s.Address).Total(); o != nil {
			failure = fmt.Errorf("server %s in %s: %w because of the fault %q", host, s.VPC, integration.ErrNotListening, o.GetFault())
			stoppingFault = o.GetFault()
		} else if at, ok := s.At(port); ok {
			return integration.Server{Name: host, At: at, From: s.From}, true, nil
		}
	}
	if stoppingFault != "" {
		q.probe.noteStoppingFault(stoppingFault)
	}
	return integration.Server{}, true, failure
}

func serversInVPC(vpc string, all []*compile.Server) (in []*compile.Server) {
	for _, s := range all {
		if s.VPC == vpc {
			in = append(in, s)
		}
	}
	return in
}
