package load

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/requestfeed"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	"github.com/posternhq/postern/internal/watchdog"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Sockets is the Transport to a cluster of real processes.
type Sockets struct {
	// IsBesideProgram is true if the user's program runs too. The load's requests then do not count as hits.
	IsBesideProgram bool

	Record  *history.Recorder
	Members func() []Member
	Roots   *x509.CertPool
	// Shared is true if the cluster may have other users. Their writes are then recorded too.
	Shared bool

	client vpcclient.Placement
	// edgeConnections holds an *http.Transport for the address of each edge.
	edgeConnections sync.Map
}

var nodeConnections = &http.Transport{MaxIdleConnsPerHost: maxInFlight, IdleConnTimeout: 10 * time.Second}

// RoundTrip implements Transport.
func (s *Sockets) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.IsBesideProgram {
		r = r.Clone(r.Context())
		r.Header.Set(requestfeed.UncountedHeader, "true")
	}
	return nodeConnections.RoundTrip(r)
}

// Close closes the idle connections.
func (s *Sockets) Close() {
	nodeConnections.CloseIdleConnections()
	for _, transport := range s.edgeConnections.Range {
		transport.(*http.Transport).CloseIdleConnections()
	}
}

// EnterVPC implements Transport.
func (s *Sockets) EnterVPC(ctx context.Context, admin adminv1.AdminClient, vpc string) (err error) {
	placer := vpcclient.Placer{Admin: admin, AllowIncomplete: true}
	s.client, err = placer.Place(ctx, vpcclient.Where{VPC: vpc})
	return err
}

// Locate implements Transport.
func (s *Sockets) Locate(ctx context.Context, host string) ([]string, error) {
	return traffic.LocateByName(&s.client, host, httpsPort)(ctx)
}

// transportFor returns the transport for a request that ends with ctx.
func (s *Sockets) transportFor(ctx context.Context, r EdgeRequest) *http.Transport {
	transport := &http.Transport{
		// Go's post-quantum key share would make the handshake larger and more costly than that of curl.
		TLSClientConfig:     &tls.Config{RootCAs: s.Roots, CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP256}},
		TLSHandshakeTimeout: requestTimeout,
		DisableKeepAlives:   !r.MayReuse,
		DialContext: func(dialing context.Context, network, _ string) (net.Conn, error) {
			if r.Edge == "" {
				// The context dialing lacks the request's deadline.
				return traffic.Dialer(s.client.Dial).InTurn(ctx, r.Addresses)
			}
			return new(net.Dialer).DialContext(dialing, network, r.Edge)
		},
	}
	if !r.MayReuse {
		return transport
	}
	shared, _ := s.edgeConnections.LoadOrStore(r.Edge, transport)
	return shared.(*http.Transport)
}

// Dial implements Transport. The audit log attributes the connection's writes to the load.
func (s *Sockets) Dial(node Member) (Conn, error) {
	return channel.ToCluster("passthrough:///"+node.API, insecure.NewCredentials(), grpc.WithUserAgent(UserAgent(s.Record)))
}

// Guard implements Transport.
func (*Sockets) Guard(ctx context.Context, node Member, limit time.Duration, step func(context.Context) error) error {
	return watchdog.Guard(ctx, node.API, limit, step)
}

// Get implements Transport.
func (s *Sockets) Get(ctx context.Context, r EdgeRequest) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+r.Host+"/live", nil)
	if err != nil {
		return nil, nil, err
	}
	// The agent keeps the edges from reporting this request as one of the user's.
	s.Identify(req)
	maps.Copy(req.Header, r.Header)
	resp, err := s.transportFor(ctx, r).RoundTrip(req)
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return resp, body, err
}

// Resolve implements Transport.
func (*Sockets) Resolve(ctx context.Context, address, name string) history.Line {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		return netx.Host().Dial(ctx, network, address)
	}
	return traffic.NameServer{ID: address, Address: address, Dial: dial}.Resolve(ctx, name)
}

// ResolveInVPC implements Transport.
func (s *Sockets) ResolveInVPC(ctx context.Context, client *adminv1.EnsureClientResponse, name string) (results []history.Line) {
	for _, port := range client.GetDnsPorts() {
		results = append(results, s.Resolve(ctx, net.JoinHostPort(client.GetResolver(), fmt.Sprint(port)), name))
	}
	return results
}

// Wait implements Transport.
func (s *Sockets) Wait(ctx context.Context, node Member, kinds []string) (uint64, error) {
	conn, err := s.Dial(node)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	last, err := progress.Await(ctx, adminv1.NewAdminClient(conn), &adminv1.WaitRequest{Kinds: kinds})
	if last.GetReached() {
		return last.GetIndex(), nil
	}
	err = cmp.Or(err, errors.New("a place refused the version"))
	for _, p := range last.GetBlocking() {
		err = fmt.Errorf("%s has version %d, not %d: %w", p.GetId(), p.GetVersion(), last.GetIndex(), err)
	}
	return 0, err
}

// Identify marks a request as one of the load's.
func (s *Sockets) Identify(req *http.Request) {
	req.Header.Set("User-Agent", UserAgent(s.Record))
	if s.IsBesideProgram {
		req.Header.Set(requestfeed.UncountedHeader, "true")
	}
}
