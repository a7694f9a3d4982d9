package processes

import (
	"cmp"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/deploy/function"
	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/freeport"
	"github.com/posternhq/postern/internal/netx"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Layout is the cluster configuration that a start requests. For a zero field, an existing cluster keeps
// its current value, and a new cluster uses a default.
type Layout struct {
	Nodes, Edges, DNS int
	// AZs are the availability zones among which the members are distributed.
	AZs []string
	// MaxStaleness holds the value of --max-staleness for the first edge, the second edge and so on. Zero
	// means no limit.
	MaxStaleness []time.Duration
	// EdgeStaleness, if set, is the value of --max-staleness for all edges, including those that are added
	// later. In a new cluster, MaxStaleness overrides it for individual edges.
	EdgeStaleness *time.Duration
	// ElectionTimeout is --heartbeat of a new cluster's nodes. Zero selects the default.
	ElectionTimeout time.Duration
	// FreePorts picks a free port for every address that is not set here.
	FreePorts bool
	// These are listen addresses. API, Admin and Proxy are those of the whole cluster, GRPC is the first
	// node's, and Resolver is the first DNS server's. Port 0 means a free port.
	API, GRPC, Admin, Resolver, Proxy string
	// Host is the address on which API, Resolver and Proxy listen unless they are set.
	Host string
	// AuthorityPort is the first of four consecutive ports of the first DNS server.
	AuthorityPort, EdgePort int
	// DNSArgs are further arguments of the DNS servers.
	DNSArgs []string
	// OtherServices is --other-services of the nodes.
	OtherServices string
	// FunctionConcurrency limits the processes of each deployed function.
	FunctionConcurrency int
	// Settings and Accounts are committed once there is a leader; see setup.Config.
	Settings *adminv1.Settings `json:"-"`
	Accounts int
	// ReadyFile, if set, is written with the addresses when the cluster is ready, and removed when it
	// stops.
	ReadyFile string
}

// defaults is the layout of a new cluster. The addresses are those of `postern dev`.
var defaults = Layout{
	Nodes: 3, Edges: 2, DNS: 1,
	API: "127.0.0.1:4780", GRPC: "127.0.0.1:4781", Admin: "127.0.0.1:4782", Resolver: "127.0.0.1:4753", Proxy: "127.0.0.1:4790",
	AuthorityPort: 4754, EdgePort: 8443,
}

// Agrees returns an error if the layout conflicts with the existing cluster in the directory.
func (l *Layout) Agrees(s *State) error {
	for _, c := range []struct {
		flag   string
		role   fault.Role
		wanted int
	}{{"--nodes", fault.Node, l.Nodes}, {"--edges", fault.Edge, l.Edges}, {"--dns", fault.DNSServer, l.DNS}} {
		if has := s.countMembers(c.role); c.wanted != 0 && c.wanted != has {
			return usageError("%s %d: the cluster in this directory has %d; change it by "+
				"`postern cluster add %s` and `postern cluster remove`, or use another --dir for another cluster",
				c.flag, c.wanted, has, c.role)
		}
	}
	if len(l.AZs) > 0 && !slices.Equal(l.AZs, s.AZs) {
		return usageError("--azs %s: the cluster in this directory has %s; use another --dir for another cluster",
			strings.Join(l.AZs, ","), cmp.Or(strings.Join(s.AZs, ","), "none"))
	}
	return nil
}

// Differs returns an error if the layout asks for a change that needs a restart of the running cluster.
func (l *Layout) Differs(s *State) error {
	var differences []string
	is := func(flag, wanted, has string) {
		if wanted != "" && wanted != has {
			differences = append(differences, fmt.Sprintf("%s %s (not %s)", flag, cmp.Or(has, "unset"), wanted))
		}
	}
	address := func(flag, wanted, has string) {
		host, port, err := net.SplitHostPort(wanted)
		if hasHost, _, _ := net.SplitHostPort(has); err == nil && port == "0" && host == hasHost {
			// Port 0 asks for any free port, so the running cluster's port matches.
			return
		}
		is(flag, wanted, has)
	}
	number := func(flag string, wanted, has int) {
		if wanted != 0 {
			is(flag, strconv.Itoa(wanted), strconv.Itoa(has))
		}
	}
	a := s.Addresses
	node := s.firstMember(fault.Node)
	server := s.firstMember(fault.DNSServer)
	if host, _, _ := net.SplitHostPort(s.bindAddress(a.API)); l.API == "" {
		is("--host", l.Host, host)
	}
	address("--listen-api", l.API, s.bindAddress(a.API))
	address("--listen-grpc", l.GRPC, node.GRPC)
	address("--listen-admin", l.Admin, a.Admin)
	address("--listen-dns", l.Resolver, s.bindAddress(server.DNS))
	address("--listen-proxy", l.Proxy, s.bindAddress(a.Proxy))
	number("--authority-port", l.AuthorityPort, server.Authorities)
	number("--edge-port", l.EdgePort, a.EdgePort)
	number("--function-concurrency", l.FunctionConcurrency, cmp.Or(s.FunctionConcurrency, function.DefaultConcurrency))
	is("--other-services", l.OtherServices, s.OtherServices)
	if l.EdgeStaleness != nil {
		is("--max-staleness", l.EdgeStaleness.String(), s.MaxStaleness.String())
	}
	if l.DNSArgs != nil {
		is("the DNS options", strings.Join(l.DNSArgs, " "), strings.Join(s.DNSArgs, " "))
	}
	if len(differences) == 0 {
		return nil
	}
	return usageError("the cluster is already running with %s: to change that, run `postern cluster down`, then this command again",
		strings.Join(differences, ", "))
}

// applyTo applies the layout to the cluster's state. For a new cluster it creates the members. It then sets the
// requested addresses, and picks free ones for the rest.
func (l *Layout) applyTo(s *State, binary, data string) error {
	fresh := len(s.Members) == 0
	if l.EdgeStaleness != nil {
		s.MaxStaleness = *l.EdgeStaleness
		for i := range s.Members {
			if m := &s.Members[i]; m.Role == fault.Edge {
				m.MaxStaleness = s.MaxStaleness
			}
		}
	}
	if fresh {
		s.AZs = l.AZs
		s.ElectionTimeout = l.ElectionTimeout
		// Each availability zone gets a DNS server, so that the others keep working when the processes of one are killed.
		dnsServers := max(defaults.DNS, len(l.AZs))
		for _, role := range []struct {
			fault.Role
			wanted, otherwise int
		}{{fault.Node, l.Nodes, defaults.Nodes}, {fault.Edge, l.Edges, defaults.Edges}, {fault.DNSServer, l.DNS, dnsServers}} {
			for range cmp.Or(role.wanted, role.otherwise) {
				// Mark the initial members as joined. The first nodes are started with each other's
				// addresses (--peers), so they need not ask to join.
				s.addMember(role.Role).Joined = true
			}
		}
		bounds := l.MaxStaleness
		for i := range s.Members {
			if m := &s.Members[i]; m.Role == fault.Edge && len(bounds) > 0 {
				m.MaxStaleness, bounds = bounds[0], bounds[1:]
			}
		}
	}
	if l.DNSArgs != nil {
		s.DNSArgs = l.DNSArgs
	}
	s.OtherServices = cmp.Or(l.OtherServices, s.OtherServices)
	s.FunctionConcurrency = cmp.Or(l.FunctionConcurrency, s.FunctionConcurrency)
	a := &s.Addresses
	a.Data = data
	a.CA = filepath.Join(data, "ca.pem")
	a.Accounts = nil
	node, server := s.firstMember(fault.Node), s.firstMember(fault.DNSServer)
	open := []*string{&a.API, &a.Proxy, &server.DNS}
	for _, address := range open {
		*address = s.bindAddress(*address)
	}
	s.Bound = nil
	switch {
	case l.FreePorts:
		*a = setup.Addresses{Data: a.Data, CA: a.CA}
		for i := range s.Members {
			m := &s.Members[i]
			m.Admin = ""
			m.API = ""
			m.GRPC = ""
			m.Public = ""
			m.DNS = ""
			m.Authorities = 0
		}
	case fresh:
		a.API = defaults.API
		a.Admin = defaults.Admin
		a.Proxy = defaults.Proxy
		a.EdgePort = defaults.EdgePort
		node.GRPC = defaults.GRPC
		server.DNS = defaults.Resolver
		server.Authorities = defaults.AuthorityPort
	}
	if l.Host != "" {
		for _, address := range open {
			_, port, _ := net.SplitHostPort(*address)
			*address = net.JoinHostPort(l.Host, cmp.Or(port, "0"))
		}
	}
	a.API = cmp.Or(l.API, a.API)
	a.Admin = cmp.Or(l.Admin, a.Admin)
	a.Proxy = cmp.Or(l.Proxy, a.Proxy)
	a.EdgePort = cmp.Or(l.EdgePort, a.EdgePort)
	node.GRPC = cmp.Or(l.GRPC, node.GRPC)
	server.DNS = cmp.Or(l.Resolver, server.DNS)
	server.Authorities = cmp.Or(l.AuthorityPort, server.Authorities)
	for i := range s.Members {
		s.Members[i].Binary = binary
	}
	return s.assignAddresses()
}

func (s *State) firstMember(role fault.Role) *Member {
	i := slices.IndexFunc(s.Members, func(m Member) bool { return m.Role == role })
	// The cluster has at least one member of each role, so the index is valid.
	return &s.Members[i]
}

// addMember adds a member, without addresses. Availability zones are assigned round-robin.
func (s *State) addMember(role fault.Role) *Member {
	m := Member{Role: role}
	if len(s.AZs) > 0 {
		m.AZs = []string{s.AZs[s.countMembers(role)%len(s.AZs)]}
	}
	if role == fault.Edge {
		m.MaxStaleness = s.MaxStaleness
	}
	m.Name = s.allocateName(role)
	s.Members = append(s.Members, m)
	return &s.Members[len(s.Members)-1]
}

// assignAddresses fills in the missing addresses of the cluster and its members, and checks that the existing
// addresses are free. No member may be running.
func (s *State) assignAddresses() (err error) {
	var held freeport.Ports
	// Release the ports, so that the members can bind them.
	defer held.Release()
	a := &s.Addresses
	for _, c := range []struct {
		flag    string
		address *string
	}{{"--listen-api", &a.API}, {"--listen-admin", &a.Admin}, {"--listen-proxy", &a.Proxy}} {
		if *c.address, err = reserveAddress(&held, c.flag, *c.address); err != nil {
			return err
		}
	}
	if a.Public, err = reserveAddress(&held, "--edge-port", net.JoinHostPort("127.0.0.1", strconv.Itoa(a.EdgePort))); err != nil {
		return err
	}
	a.EdgePort = portOf(a.Public)
	for i := range s.Members {
		m := &s.Members[i]
		if err := m.assignAddresses(&held, m == s.firstMember(m.Role)); err != nil {
			return err
		}
	}
	for _, address := range []*string{&a.API, &a.Proxy, &s.firstMember(fault.DNSServer).DNS} {
		if here := netx.FromHere(*address); here != *address {
			if s.Bound == nil {
				s.Bound = map[string]string{}
			}
			s.Bound[here], *address = *address, here
		}
	}
	s.deriveClusterAddresses()
	return nil
}

// deriveClusterAddresses sets the cluster's addresses that are derived from the members' addresses.
func (s *State) deriveClusterAddresses() {
	s.Addresses.Console = setup.ConsoleAt(s.Addresses.API)
	s.Addresses.GRPC = nil
	for _, m := range s.Members {
		if m.Role == fault.Node {
			s.Addresses.GRPC = append(s.Addresses.GRPC, m.GRPC)
		}
	}
	s.Addresses.DNS = s.firstMember(fault.DNSServer).DNS
}

// assignAddresses fills in the addresses of one member. The first member of each role keeps its addresses, because
// clients know them.
func (m *Member) assignAddresses(held *freeport.Ports, first bool) (err error) {
	flag := func(name string) string {
		if first {
			return name
		}
		return ""
	}
	if m.Admin, err = reserveAddress(held, "", m.Admin); err != nil {
		return err
	}
	switch m.Role {
	case fault.Node:
		if m.GRPC, err = reserveAddress(held, flag("--listen-grpc"), m.GRPC); err != nil {
			return err
		}
		m.API, err = reserveAddress(held, "", m.API)
	case fault.Edge:
		m.Public, err = reserveAddress(held, "", m.Public)
	case fault.DNSServer:
		if m.DNS, err = reserveAddress(held, flag("--listen-dns"), m.DNS); err != nil {
			return err
		}
		if m.Authorities == 0 {
			m.Authorities, err = held.Block(4)
			return err
		}
		for port := m.Authorities; port < m.Authorities+4 && err == nil; port++ {
			err = held.Hold(net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		}
		if err != nil && first {
			return unusableAddressError("--authority-port", err)
		}
		if err != nil {
			m.Authorities, err = held.Block(4)
		}
	}
	return err
}

func portOf(address string) int {
	_, text, _ := net.SplitHostPort(address)
	port, _ := strconv.Atoi(text)
	return port
}

// reserveAddress reserves a listen address and returns it. If address is empty or has port 0, it picks a free
// port. flag names the command-line flag that sets the address, and is empty if there is none. An address
// without such a flag is replaced by a free address if another program has taken it.
func reserveAddress(held *freeport.Ports, flag, address string) (string, error) {
	host, port, err := net.SplitHostPort(address)
	if address != "" && err != nil {
		return "", usageError("%s %q: must be HOST:PORT", flag, address)
	}
	if port == "" || port == "0" {
		free, err := held.Block(1)
		return net.JoinHostPort(cmp.Or(host, "127.0.0.1"), strconv.Itoa(free)), err
	}
	err = held.Hold(address)
	if err != nil && flag == "" {
		return held.Address()
	}
	if err != nil {
		return "", unusableAddressError(flag, err)
	}
	return address, nil
}

// unusableAddressError adds advice to the error for an address that can't be used.
func unusableAddressError(flag string, err error) error {
	return fmt.Errorf("%w (%s sets another address, and --ports auto picks free ports for all)", err, flag)
}
