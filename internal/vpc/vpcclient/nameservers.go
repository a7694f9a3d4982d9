package vpcclient

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/vpc/intercept"
)

// nameservers answers an intercepted program's DNS queries with the resolver of the program's simulated
// network, such as its VPC. Names that this resolver does not serve are forwarded to the name server that
// the program originally addressed.
type nameservers struct {
	proxy *Proxy
	ctx   context.Context
	where Where
	// isService is set if the program is in no simulated network. It selects the names that resolve to ServicesAddress.
	isService func(name string) bool

	mu sync.Mutex
	// relays is keyed by the name server's original address.
	relays map[netip.AddrPort]*relays
}

// relays holds the local TCP and UDP addresses to which a program's queries for one name server are
// redirected.
type relays struct{ tcp, udp netip.AddrPort }

// maxQueries bounds the DNS exchanges in flight for one name server, and the
// connections of programs.
const maxQueries = 256

// routeQuery returns the local relay to which a DNS query for the name server at to is redirected, and starts
// that relay on first use. It returns false if the query should be left alone.
func (n *nameservers) routeQuery(network string, to netip.AddrPort) (intercept.Route, bool, error) {
	own, err := n.shouldRedirect(to.Addr())
	if !own || err != nil {
		return intercept.Route{}, false, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	r := n.relays[to]
	if r == nil {
		if r, err = n.startRelays(to); err != nil {
			n.proxy.reportFailure(n.ctx, connectRequest{host: to.String()}, err)
			return intercept.Route{}, false, err
		}
		n.relays[to] = r
	}
	if network == "tcp" {
		return intercept.Route{To: r.tcp}, true, nil
	}
	return intercept.Route{To: r.udp}, true, nil
}

// shouldRedirect reports whether DNS queries to an address should go to the client's simulated resolver. That
// is so for this machine's name servers, for the resolver's own address, and for inbound Resolver endpoints.
func (n *nameservers) shouldRedirect(a netip.Addr) (bool, error) {
	if isSystemNameserver(a) {
		return true, nil
	}
	// Go connects to port 53 of each address of a name, merely to sort the addresses.
	if !a.IsPrivate() || n.isService != nil || n.proxy.origins.isOfAPI(a) {
		return false, nil
	}
	place, err := n.proxy.placementSince(n.ctx, n.where, time.Now().Add(-placementMaxAge))
	if err != nil {
		return false, err
	}
	return place.isSimulatedResolver(a), nil
}

// isSystemNameserver reports whether this machine sends its DNS queries to an address.
func isSystemNameserver(a netip.Addr) bool {
	return slices.Contains(systemNameservers("/etc/resolv.conf"), a)
}

// systemNameservers returns the addresses in a resolv.conf(5).
func systemNameservers(file string) []netip.Addr {
	var all []netip.Addr
	// If the file is missing, the default below applies.
	text, _ := os.ReadFile(file)
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		if len(words) < 2 || words[0] != "nameserver" {
			continue
		}
		if a, err := netip.ParseAddr(words[1]); err == nil {
			all = append(all, a.WithZone("").Unmap())
		}
	}
	if len(all) == 0 {
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	}
	return all
}

// startRelays starts the relays for a name server.
func (n *nameservers) startRelays(original netip.AddrPort) (*relays, error) {
	const free = "127.0.0.1:0"
	network := n.proxy.cfg.Network
	streams, err := network.Listen(n.ctx, "tcp", free)
	if err != nil {
		return nil, fmt.Errorf("listen for DNS queries: %w", err)
	}
	packets, err := network.ListenPacket(n.ctx, "udp", free)
	if err != nil {
		streams.Close()
		return nil, fmt.Errorf("listen for DNS queries: %w", err)
	}
	context.AfterFunc(n.ctx, func() { streams.Close(); packets.Close() })
	go n.serveStreams(streams, original)
	go n.servePackets(packets, original)
	return &relays{tcp: netip.MustParseAddrPort(streams.Addr().String()), udp: netip.MustParseAddrPort(packets.LocalAddr().String())}, nil
}

func (n *nameservers) serveStreams(ln net.Listener, original netip.AddrPort) {
	queries := make(chan struct{}, maxQueries)
	slots := make(chan struct{}, maxQueries)
	for {
		conn, err := netx.Accept(ln)
		if err != nil {
			return
		}
		slots <- struct{}{}
		go func() {
			defer func() { <-slots }()
			n.serveStream(conn, original, queries)
		}()
	}
}

// serveStream answers the queries of a connection concurrently, because glibc sends those for A and AAAA together. slots limits
// the queries of all connections.
func (n *nameservers) serveStream(conn net.Conn, original netip.AddrPort, slots chan struct{}) {
	defer conn.Close()
	defer context.AfterFunc(n.ctx, func() { conn.Close() })()
	var answering sync.WaitGroup
	defer answering.Wait()
	in := bufio.NewReader(conn)
	for {
		conn.SetDeadline(time.Now().Add(idleTimeout))
		query, err := readMessage(in)
		if err != nil {
			return
		}
		slots <- struct{}{}
		answering.Go(func() {
			defer func() { <-slots }()
			// A message is a single Write, so two responses do not mix.
			if writeMessage(conn, n.answerOrServfail("tcp", original, query)) != nil {
				conn.Close()
			}
		})
	}
}

func (n *nameservers) servePackets(conn net.PacketConn, original netip.AddrPort) {
	slots := make(chan struct{}, maxQueries)
	buffer := make([]byte, maxDNSMessage)
	for {
		size, from, err := conn.ReadFrom(buffer)
		if err != nil {
			if n.ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			// The error means that an earlier answer could not be delivered.
			continue
		}
		query := append([]byte(nil), buffer[:size]...)
		select {
		case slots <- struct{}{}:
		default:
			// Too many queries are in flight. Drop this query, as an overloaded resolver would.
			continue
		}
		go func() {
			defer func() { <-slots }()
			// Ignore a write error, because DNS clients retry lost queries.
			_, _ = conn.WriteTo(truncateForUDP(query, n.answerOrServfail("udp", original, query)), from)
		}()
	}
}

// answerOrServfail returns the response to a query, or SERVFAIL if no server responds.
func (n *nameservers) answerOrServfail(network string, original netip.AddrPort, query []byte) []byte {
	response, err := n.resolveQuery(network, original, query)
	if err != nil {
		n.proxy.reportFailure(n.ctx, connectRequest{host: original.String()}, err)
		return withoutRecords(query, dnsmessage.RCodeServerFailure, false)
	}
	n.proxy.origins.recordResponse(response)
	return response
}

func (n *nameservers) resolveQuery(network string, original netip.AddrPort, query []byte) ([]byte, error) {
	if n.isService != nil {
		if n.isService(normalizeName(questionName(query))) {
			return answerForService(query)
		}
		return n.queryOriginalServer(network, original, query), nil
	}
	if n.proxy.cfg.Services != nil {
		return n.resolveWithServices(network, original, query)
	}
	place, err := n.proxy.quickPlacement(n.ctx, n.where, time.Now().Add(-placementMaxAge))
	if err != nil {
		return nil, newFailure(failGeneral, "place client %s: %w", n.where, err)
	}
	response, err := n.querySimulatedResolver(network, place.withNameserver(original.Addr()), query)
	if err != nil || !isForeign(response) || place.isSimulatedResolver(original.Addr()) {
		return response, err
	}
	return n.queryOriginalServer(network, original, query), nil
}

// resolveWithServices answers a DNS query when Config.Services is set. In that mode, the host names of AWS's
// services must never resolve to the real AWS.
func (n *nameservers) resolveWithServices(network string, original netip.AddrPort, query []byte) ([]byte, error) {
	name := questionName(query)
	if servicehost.IsService(name) {
		return answerForService(query)
	}
	offline := n.proxy.cfg.Offline
	if offline != nil && offline.WithoutResolver {
		return nil, newFailure(failNoName, "resolve %s: a Resolver rule could forward the query out of the cluster", name)
	}
	var response []byte
	place, err := n.proxy.quickPlacement(n.ctx, n.where, time.Now().Add(-placementMaxAge))
	if err == nil {
		response, err = n.querySimulatedResolver(network, place.withNameserver(original.Addr()), query)
	}
	switch {
	case err == nil && !isForeign(response):
		return response, nil
	case offline != nil && err == nil && !servicehost.IsAWS(name):
		return offline.answer(query)
	case offline == nil && !servicehost.IsAWS(name) && isSystemNameserver(original.Addr()):
		return n.queryOriginalServer(network, original, query), nil
	case err != nil:
		return nil, err
	}
	return nil, newFailure(failNoName, "resolve %s: Postern has no such name, and does not ask the real DNS for it", name)
}

// querySimulatedResolver sends a DNS query to the resolver of the client's simulated network. If the name does not
// exist, it also reports that through Config.Failed.
func (n *nameservers) querySimulatedResolver(network string, place Placement, query []byte) ([]byte, error) {
	response, err := n.proxy.queryDNS(n.ctx, network, place, query)
	if err != nil {
		return nil, newFailure(failUnreachable, "query resolver %s: %w", place.Resolver, err)
	}
	if name := missingName(response); name != "" {
		n.proxy.reportFailure(n.ctx, connectRequest{host: name},
			newFailure(failNoName, "resolve %s by %s: no such host", name, place.Resolver))
	}
	return response, nil
}

// queryOriginalServer sends a query to the name server that the program originally addressed.
func (n *nameservers) queryOriginalServer(network string, original netip.AddrPort, query []byte) []byte {
	response, err := exchangeDNS(n.ctx, query, func(ctx context.Context) (net.Conn, error) {
		return n.proxy.cfg.Network.Dial(ctx, network, original.String())
	})
	if err != nil {
		n.proxy.log.Debug("name server of this machine does not answer", "address", original, "error", err)
		return withoutRecords(query, dnsmessage.RCodeServerFailure, false)
	}
	return response
}

// missingName returns the name in the question if the response says that it does not exist.
func missingName(response []byte) string {
	var m dnsmessage.Message
	if m.Unpack(response) != nil || m.RCode != dnsmessage.RCodeNameError || len(m.Questions) == 0 {
		return ""
	}
	return strings.TrimSuffix(m.Questions[0].Name.String(), ".")
}

// isForeign reports whether a resolver refused a name because it is in none of its zones.
// A VPC without DNS support refuses every name, but does not offer recursion.
func isForeign(response []byte) bool {
	var m dnsmessage.Message
	return m.Unpack(response) == nil && m.RCode == dnsmessage.RCodeRefused && m.RecursionAvailable
}

// smallMessage is the size that every client accepts over UDP. A client that sends EDNS accepts
// usualMessage (RFC 6891, 6.2.5).
const (
	smallMessage = 512
	usualMessage = 1232
)

// truncateForUDP returns the response or, if it is too long for the client to accept over UDP, a truncated
// response that makes the client retry over TCP. A long response can come from the client-side cache, which
// may have received it over TCP.
func truncateForUDP(query, response []byte) []byte {
	var asked dnsmessage.Message
	limit := smallMessage
	// An additional record in the query indicates EDNS, which allows larger responses.
	if asked.Unpack(query) == nil && len(asked.Additionals) > 0 {
		limit = usualMessage
	}
	if len(response) <= limit {
		return response
	}
	return withoutRecords(query, dnsmessage.RCodeSuccess, true)
}

// withoutRecords builds a response that echoes the query's question and contains no records.
func withoutRecords(query []byte, rcode dnsmessage.RCode, truncated bool) []byte {
	var asked dnsmessage.Message
	if asked.Unpack(query) != nil || len(asked.Questions) != 1 {
		return nil
	}
	out := dnsmessage.Message{Questions: asked.Questions, Header: dnsmessage.Header{
		ID: asked.ID, OpCode: asked.OpCode, RecursionDesired: asked.RecursionDesired,
		Response: true, RecursionAvailable: true, RCode: rcode, Truncated: truncated,
	}}
	// A question that was unpacked can always be packed.
	text, _ := out.Pack()
	return text
}
