package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/controlplane/api/awshttp"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

const (
	// requestTimeout is how long a client waits for a response, and queryTimeout for a DNS answer.
	requestTimeout = calls.RequestTimeout
	queryTimeout   = 2 * time.Second
)

// publicClientAddr is the source address of clients that are outside every VPC.
var publicClientAddr = netip.MustParseAddr("127.0.0.1")

var errNoAnswer = errors.New("no answer")

// transport implements load.Transport on the simulated network. The address of a node or an edge is its name. The address of
// a name server or resolver has the form PROCESS/PLACE.
type transport struct {
	*cluster
	rests    *restSchedule
	balancer *balancer
	// vpc and vpcClientAddr describe the client that calls the private API.
	vpc           string
	vpcClientAddr netip.Addr
	// hashers contains the cached state hash of each node.
	hashers map[string]*stateHasher
}

func (t *transport) loadMembers() (all []load.Member) {
	for _, m := range t.members {
		one := load.Member{Name: m.name, MaxStaleness: t.maxStaleness.Of(m.name)}
		switch m.role {
		case fault.Node:
			one.API = m.name
		case fault.Edge:
			one.Public = m.name
		default:
			one.DNS = m.name + "/public"
			for i := range propagation.Authorities {
				one.NameServers = append(one.NameServers, m.name+"/"+propagation.AuthorityName(i))
			}
		}
		all = append(all, one)
	}
	return all
}

// clientConn is a connection of the load. It holds nothing between calls.
type clientConn struct{ grpcChannel }

func (clientConn) Close() error { return nil }

// Dial implements load.Transport.
func (t *transport) Dial(node load.Member) (load.Conn, error) {
	return clientConn{grpcChannel{t.cluster, t.clients, node.Name}}, nil
}

// Guard implements load.Transport.
func (t *transport) Guard(ctx context.Context, _ load.Member, limit time.Duration, step func(context.Context) error) error {
	ctx, cancel := sched.WithTimeout(ctx, t.clients, min(limit, prepareTimeout), nil)
	defer cancel()
	return step(ctx)
}

// gateway translates REST requests to gRPC calls. All runs share it, because it is immutable and costly to create.
var gateway = sync.OnceValues(func() (*awshttp.Gateway, error) { return awshttp.New(awshttp.Config{Conn: contextConn{}}) })

// contextConn passes each unary call to the grpcChannel that the call's context holds under channelKey.
type contextConn struct{ grpc.ClientConnInterface }

type channelKey struct{}

func (contextConn) Invoke(ctx context.Context, method string, in, out any, opts ...grpc.CallOption) error {
	// The gateway's request ID does not depend on the seed. Without it, the node draws its own.
	md, _ := metadata.FromOutgoingContext(ctx)
	md.Delete(envelope.RequestID)
	return ctx.Value(channelKey{}).(grpcChannel).Invoke(metadata.NewOutgoingContext(ctx, md), method, in, out, opts...)
}

// RoundTrip implements load.Transport.
func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == balancerAddress {
		return t.balancer.forward(r)
	}
	return t.callNode(r.Context(), r.URL.Host, r)
}

func (l *cluster) callNode(ctx context.Context, node string, r *http.Request) (*http.Response, error) {
	g, err := gateway()
	if err != nil {
		return nil, err
	}
	r = r.WithContext(context.WithValue(ctx, channelKey{}, grpcChannel{l, l.clients, node}))
	r.Host = "localhost"
	r.RequestURI = r.URL.RequestURI()
	if r.Body == nil {
		r.Body = http.NoBody
	}
	w := httptest.NewRecorder()
	g.ServeHTTP(w, r)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return responseOf(w), nil
}

// responseOf returns a response as a client would parse it, with canonical header names.
func responseOf(w *httptest.ResponseRecorder) *http.Response {
	header := make(http.Header, len(w.Header()))
	for name, values := range w.Header() {
		header[http.CanonicalHeaderKey(name)] = values
	}
	return &http.Response{StatusCode: w.Code, Status: http.StatusText(w.Code), Header: header, Body: io.NopCloser(w.Body)}
}

// These are the approximate sizes of the load's messages. Endpoints use TLS 1.2, which needs a second round trip.
var (
	tls12Handshake = []messageSizes{{300, 1300}, {100, 50}}
	tls13Handshake = []messageSizes{{300, 1400}}
	apiCall        = messageSizes{200, 400}
	dnsQuery       = messageSizes{80, 140}
)

// EnterVPC implements load.Transport.
func (t *transport) EnterVPC(ctx context.Context, admin adminv1.AdminClient, vpc string) error {
	client, err := admin.EnsureClient(ctx, &adminv1.EnsureClientRequest{Vpc: vpc})
	if err != nil {
		return err
	}
	t.vpc = vpc
	t.vpcClientAddr, err = netip.ParseAddr(client.GetBindAddress())
	return err
}

// Locate implements load.Transport. It returns one address, because Get chooses among the edges of all zones.
func (t *transport) Locate(ctx context.Context, host string) ([]string, error) {
	servers := slices.DeleteFunc(slices.Clone(t.members), func(m *member) bool { return m.role != fault.DNSServer })
	ask := func(ctx context.Context, m *member) (message.Reply, error) {
		// The client also needs the answer to its query for IPv6 addresses.
		if t.losesQuery(ctx, m) {
			return message.Reply{}, errNoAnswer
		}
		return t.query(ctx, m, t.vpc, host)
	}
	reply, err := vpcclient.AskServers(ctx, t.clients, vpcclient.LookupRetryTimeout, servers, ask)
	if err != nil {
		return nil, err
	}
	for _, record := range reply.Answer {
		if a, ok := record.(*dns.A); ok {
			return []string{a.A.String() + ":443"}, nil
		}
	}
	return nil, fmt.Errorf("resolve %s: the answer is %s", host, dns.RcodeToString[reply.Rcode])
}

// losesQuery draws whether a DNS query or its answer is lost. If so, it waits until the client gives up.
func (t *transport) losesQuery(ctx context.Context, m *member) bool {
	isLost := t.network.dropsDatagram(t.clients.name, m.name) || t.network.dropsDatagram(m.name, t.clients.name)
	if isLost {
		t.clients.Wait(ctx, sched.Forever)
	}
	return isLost
}

// query sends a DNS query over UDP.
func (t *transport) query(ctx context.Context, m *member, place, name string) (reply message.Reply, err error) {
	if t.losesQuery(ctx, m) {
		return reply, errNoAnswer
	}
	err = t.exchange(ctx, m, dnsQuery, func(ctx context.Context) {
		// A query waits in the socket of a server that is starting.
		m.dns.p.Wait(ctx, sched.Forever, m.dns.receiver.Started())
		reply = m.dns.respond(place, name)
	})
	if err == nil && reply.Silent {
		t.clients.Wait(ctx, sched.Forever)
		err = errNoAnswer
	}
	return reply, err
}

// exchange runs serve in a member's process, over a new connection.
func (t *transport) exchange(ctx context.Context, m *member, sizes messageSizes, serve func(context.Context)) error {
	link := t.network.connect(t.clients, m.process)
	if link == nil {
		t.clients.Wait(ctx, minLatency)
		return errUnreachable
	}
	link.isDatagram = m.role == fault.DNSServer
	return t.roundTrip(ctx, link, sizes, serve)
}

// Get implements load.Transport.
func (t *transport) Get(ctx context.Context, r load.EdgeRequest) (*http.Response, []byte, error) {
	m := t.byName[r.Edge]
	if m == nil {
		m = t.drawListeningEdge()
	}
	if m == nil {
		return nil, nil, errUnreachable
	}
	from, to := publicClientAddr, netip.Addr{}
	handshake := tls13Handshake
	if r.Edge == "" {
		to = netip.MustParseAddrPort(r.Addresses[0]).Addr()
	}
	if to.IsPrivate() {
		from = t.vpcClientAddr
		to = netx.ToLoopback(uint32(from.As4()[1]), to)
		handshake = tls12Handshake
	}
	// On a healthy link, a handshake takes less time than the simulation can resolve.
	if r.MayReuse || !t.network.hasFaultBetween(t.clients.name, m.name) {
		handshake = nil
	}
	for _, flight := range handshake {
		if err := t.exchange(ctx, m, flight, func(context.Context) {}); err != nil {
			return nil, nil, err
		}
	}
	var w *httptest.ResponseRecorder
	err := t.exchange(ctx, m, apiCall, func(context.Context) { w = m.edge.serve(from, to, r.Host, r.Header) })
	if err != nil || w == nil {
		return nil, nil, cmp.Or(err, errNoAnswer)
	}
	return responseOf(w), w.Body.Bytes(), nil
}

// drawListeningEdge chooses among the edges that share an address, as the kernel does. A paused or unreachable edge still
// gets its share of the connections. The result is nil if no edge listens.
func (t *transport) drawListeningEdge() *member {
	listening := slices.DeleteFunc(slices.Clone(t.members), func(m *member) bool { return m.edge == nil || m.edge.edge.Table() == nil })
	if len(listening) == 0 {
		return nil
	}
	return listening[t.world.random.IntN(len(listening))]
}

// Resolve implements load.Transport.
func (t *transport) Resolve(ctx context.Context, address, name string) history.Line {
	ctx, cancel := sched.WithTimeout(ctx, t.clients, queryTimeout, nil)
	defer cancel()
	server, place, _ := strings.Cut(address, "/")
	reply, err := t.query(ctx, t.byName[server], place, name)
	if err != nil {
		return history.Line{Target: server, Outcome: history.Failed, Error: err.Error()}
	}
	result := history.Line{Target: server, Outcome: history.OK, Code: dns.RcodeToString[reply.Rcode]}
	for _, record := range reply.Answer {
		if a, ok := record.(*dns.A); ok {
			result.Value, result.TTL = a.A.String(), a.Hdr.Ttl
		}
	}
	return result
}

// ResolveInVPC implements load.Transport.
func (t *transport) ResolveInVPC(ctx context.Context, client *adminv1.EnsureClientResponse, name string) (results []history.Line) {
	for _, m := range t.members {
		if m.role == fault.DNSServer {
			results = append(results, t.Resolve(ctx, m.name+"/"+client.GetVpc(), name))
		}
	}
	return results
}
