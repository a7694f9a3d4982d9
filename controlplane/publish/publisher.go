package publish

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/snapshot"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Signer signs snapshots. Sign signs the hash of the whole set of resources at an index, and returns the
// signature with the signer's certificate.
type Signer interface {
	Sign(domain int32, index uint64, setHash []byte) (signature, certDER []byte, err error)
}

// Config configures a Publisher.
type Config struct {
	// Node is this node's ID, which it includes in its status reports to the leader.
	Node    string
	Store   Store
	Sources map[syncv1.Domain]snapshot.Source
	Signer  Signer
	// Register records edges, name servers and resolvers in the replicated state, through the leader. If it
	// is nil, clients are accepted without being registered.
	Register func(ctx context.Context, req *adminv1.RegisterPlacesRequest) error
	// ReadView makes a linearizable read. If it is nil, clients of other clusters are not detected.
	ReadView func(ctx context.Context) (*state.View, error)
	// Cluster returns the identity of this node's cluster, whose ID may be empty. If Cluster is nil, the node behaves like
	// a node of a release without identities.
	Cluster func() *syncv1.Cluster
	// KeyDir is the directory of the cluster's private keys; see CheckKeyHistory. It may be empty.
	KeyDir string
	// Record commits the API key usage that edges have counted, through the leader. If it is nil, their
	// usage reports get no response.
	Record func(ctx context.Context, req *clusterv1.RecordUsageRequest) error
	// Authorize returns an error if the peer in ctx may not subscribe. domain selects the edge or the DNS
	// resources, and carrier is the ID that the client process claims. If Authorize is nil, every peer may
	// subscribe.
	Authorize func(ctx context.Context, domain syncv1.Domain, carrier string) error
	// Group returns the name of the group credential of the peer in ctx, or "". It may be nil.
	Group func(ctx context.Context) string
	// SignCertificate signs an edge's certificate request. If it is nil, the RPC is unimplemented.
	SignCertificate func(ctx context.Context, csr []byte) (chain [][]byte, err error)
	// Barrier tracks the versions of all edges and DNS servers in the cluster. It is used only while this
	// node leads.
	Barrier *Barrier
	// Leader returns a connection to the leader, or self = true if this node leads,
	// or neither if the leader is unknown. If it is nil, this node always leads.
	Leader func() (conn grpc.ClientConnInterface, self bool)
	// Nodes returns the addresses of the cluster's members. If it is nil, clients learn no addresses.
	Nodes func() []string
	// Faults holds injected faults that corrupt the snapshots being sent. It may be nil.
	Faults *fault.Set
	// Sched defaults to ordinary goroutines and real time.
	Sched      sched.Scheduler
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// Timing determines how long other nodes may take. It may be nil.
	Timing liveness.Source
	// Now returns the time with which clients compare their clocks. If it is nil, they do not.
	Now func() time.Time
}

// Publisher streams configuration snapshots from one node to its edges and DNS servers. It implements the
// gRPC service EdgeSync.
type Publisher struct {
	syncv1.UnimplementedEdgeSyncServer
	cfg     Config
	feeds   map[syncv1.Domain]*feed
	clients *clientRegistry
	usage   usageQueue
	metrics *metrics
	// stopped is closed when Run returns.
	stopped chan struct{}
	// cutOff is true while this node has lost contact with the leader. SetLeaderContactLost sets it.
	cutOff atomic.Bool
	// lagging is true while this node is more than liveness.Lag behind the leader. SetLagging sets it.
	lagging atomic.Bool
	// edges is the number of edges that share the rate limits, as last reported by the leader, or 0 if
	// unknown.
	edges atomic.Uint32
	// keysChecked is true once CheckKeyHistory has finished. checkingKeys has capacity 1, and is that method's lock.
	keysChecked  atomic.Bool
	checkingKeys chan struct{}
}

// New returns a Publisher. It does nothing until Run is called.
func New(cfg Config) (*Publisher, error) {
	if cfg.Store == nil || cfg.Signer == nil || cfg.Barrier == nil {
		return nil, errors.New("publish: Store, Signer and Barrier are required")
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	cfg.Sched = sched.Or(cfg.Sched)
	if cfg.Nodes == nil {
		cfg.Nodes = func() []string { return nil }
	}
	if cfg.Cluster == nil {
		cfg.Cluster = func() *syncv1.Cluster { return nil }
	}
	if cfg.Leader == nil {
		cfg.Leader = func() (grpc.ClientConnInterface, bool) { return nil, true }
	}
	m, err := newMetrics(cfg.Registerer, placeCollector{cfg.Barrier, cfg.Store})
	if err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	p := &Publisher{
		cfg:     cfg,
		feeds:   map[syncv1.Domain]*feed{},
		clients: newClientRegistry(cfg.Sched),
		metrics: m,
		stopped: make(chan struct{}),
	}
	p.usage.wake = make(chan struct{}, 1)
	p.checkingKeys = make(chan struct{}, 1)
	for domain, source := range cfg.Sources {
		p.feeds[domain] = newFeed(domain, source, cfg.Signer, m.sent, cfg.Sched)
	}
	return p, nil
}

// Run follows the store and reports to the leader until ctx ends. It then
// closes the open streams.
func (p *Publisher) Run(ctx context.Context) error {
	wg := sched.NewGroup(p.cfg.Sched, len(p.feeds)+4)
	for _, domain := range slices.Sorted(maps.Keys(p.feeds)) {
		wg.Go(func() { p.feeds[domain].run(ctx, p.cfg.Store) })
	}
	wg.Go(func() { p.disconnectRemovedPlacesLoop(ctx) })
	wg.Go(func() { p.runReportLoop(ctx) })
	if p.cfg.Record != nil {
		wg.Go(func() { p.runUsageCommitLoop(ctx) })
	}
	if p.cfg.KeyDir != "" {
		wg.Go(func() { p.runKeyHistoryLoop(ctx) })
	}
	p.cfg.Sched.Wait(ctx, sched.Forever)
	close(p.stopped)
	wg.Wait()
	return nil
}

// SetLeaderContactLost records whether this node has lost contact with the leader. All clients are notified, so that
// they can move to another node.
func (p *Publisher) SetLeaderContactLost(cutOff bool) { p.setAndNotify(&p.cutOff, cutOff) }

// SetLagging records whether this node exceeds liveness.Lag. Its clients then move to a node that is up to date, if they
// reach one. New streams are still accepted, because a client may reach no other node.
func (p *Publisher) SetLagging(lagging bool) { p.setAndNotify(&p.lagging, lagging) }

func (p *Publisher) setAndNotify(flag *atomic.Bool, value bool) {
	if flag.Swap(value) == value {
		return
	}
	for _, f := range p.feeds {
		f.wakeStreams()
	}
}

// StreamCount returns the number of open streams.
func (p *Publisher) StreamCount() int {
	n := 0
	for _, f := range p.feeds {
		n += f.streamCount()
	}
	return n
}

// SignCertificate implements EdgeSync.
func (p *Publisher) SignCertificate(ctx context.Context, req *syncv1.SignCertificateRequest) (*syncv1.SignCertificateResponse, error) {
	if p.cfg.SignCertificate == nil {
		return nil, status.Error(codes.Unimplemented, "this node can't sign certificates")
	}
	chain, err := p.cfg.SignCertificate(ctx, req.GetCsr())
	if err != nil {
		return nil, err
	}
	return &syncv1.SignCertificateResponse{Chain: chain}, nil
}

func placeRecord(v *state.View, id string) *statev1.Place {
	return v.Get(state.Key{Type: statev1.Type_TYPE_PLACE, ID: id}).GetPlace()
}

// disconnectRemovedPlacesLoop ends the stream of an edge or DNS server that was removed from the cluster, or whose ID
// another process has taken over.
func (p *Publisher) disconnectRemovedPlacesLoop(ctx context.Context) {
	var at uint64
	for {
		v, err := waitForView(ctx, p.cfg.Sched, p.cfg.Store, func(v *state.View) bool { return v.Index() > at })
		if err != nil {
			return
		}
		ids, any := changedPlaces(v, at)
		at = v.Index()
		if !any || p.cfg.Register == nil {
			continue
		}
		// Check the newest state instead of v. The client may have registered again since v, and must not
		// then be treated as removed.
		stale := func(id, instance string) bool {
			return placeRecord(p.cfg.Store.View(), id).GetInstance() != instance
		}
		p.cfg.Barrier.removeStalePlaces(ids, stale)
		for _, s := range p.clients.removeStalePlaces(ids, stale) {
			// A revocation comes first, because it explains the removal.
			if p.cfg.Authorize != nil {
				if err := p.cfg.Authorize(s.rpc.Context(), s.feed.domain, s.carrier.key.id); err != nil {
					s.stop(err)
				}
			}
			// A removed edge loses its stream. A DNS server hosts several name servers and resolvers, so it
			// keeps serving the remaining ones.
			if s.feed.domain == syncv1.Domain_DOMAIN_EDGE {
				s.stop(s.unregisteredError())
			}
		}
	}
}

// changedPlaces returns the IDs of the edges, name servers and resolvers whose records changed after the
// version since. It returns nil and true if all of them may have changed.
func changedPlaces(v *state.View, since uint64) (ids map[string]bool, any bool) {
	changes, ok := v.ChangesSince(since, statev1.Type_TYPE_PLACE)
	if !ok {
		return nil, true
	}
	for _, c := range changes {
		if ids == nil {
			ids = map[string]bool{}
		}
		ids[c.Key.ID] = true
	}
	return ids, ids != nil
}
