package controlplane

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/auth"
	"github.com/posternhq/postern/controlplane/api/rpc"
	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/dnsfeed"
	"github.com/posternhq/postern/controlplane/fsm"
	"github.com/posternhq/postern/controlplane/model/delay"
	"github.com/posternhq/postern/controlplane/publish"
	"github.com/posternhq/postern/controlplane/service/acm"
	"github.com/posternhq/postern/controlplane/service/apigateway"
	"github.com/posternhq/postern/controlplane/snapshot"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// initPublisher creates the publisher, which sends snapshots to edges and DNS servers, and the barrier, which
// tracks the versions that they have.
func (s *Server) initPublisher(keyring *pki.Keyring) error {
	s.barrier = publish.NewBarrier(publish.BarrierConfig{
		View:     s.leaderView,
		Store:    s.node.Store(),
		Term:     s.node.Term,
		Faults:   s.cfg.Faults,
		Schedule: delay.Schedule{Now: s.node.Now},
		Timing:   s.node.Timing,

		BeforeWait: func(ctx context.Context) error { return s.publisher.CheckKeyHistory(ctx) },
	})
	var err error
	s.publisher, err = publish.New(publish.Config{
		Node:  s.cfg.ID,
		Store: s.node.Store(),
		Sources: map[syncv1.Domain]snapshot.Source{
			syncv1.Domain_DOMAIN_EDGE: snapshot.NewBuilder(snapshot.Config{
				Keyring: keyring,
				Logger:  s.cfg.Logger.With("component", "snapshot", "node", s.cfg.ID),
			}),
			syncv1.Domain_DOMAIN_DNS: dnsfeed.NewBuilder(),
		},
		Signer:          s.cfg.Identity,
		Register:        s.registerPlaces,
		ReadView:        s.node.ReadView,
		Cluster:         s.describeCluster,
		KeyDir:          s.cfg.KeyDir,
		Record:          s.recordUsage,
		Authorize:       s.authorizeSubscription,
		Group:           auth.GroupOf,
		SignCertificate: s.signCertificate,
		Barrier:         s.barrier,
		Nodes:           s.node.MemberAddresses,
		Leader:          s.leaderConn,
		Timing:          s.node.Timing,
		Now:             s.node.Now,
		Faults:          s.cfg.Faults,
		Logger:          s.cfg.Logger.With("component", "publish", "node", s.cfg.ID),
		Registerer:      s.cfg.Registerer,
	})
	s.splitter.OnFailure = s.recordFailedHandshake
	return err
}

// describeCluster returns the cluster's identity as edges and DNS servers check it.
func (s *Server) describeCluster() *syncv1.Cluster {
	identity := s.node.ClusterIdentity()
	described := &syncv1.Cluster{Id: identity.ID}
	if identity.RestoredAt.IsZero() {
		return described
	}
	described.RestoredUnixNano = identity.RestoredAt.UnixNano()
	described.FirstVersion = fsm.FirstIndex(s.node.StaleView().Index())
	if described.GetFirstVersion() == 0 {
		// The node is joining, and has learned the ID before it has received the state.
		return &syncv1.Cluster{}
	}
	return described
}

// checkNotDiscarded returns an error if the cluster's restore has discarded a version. The restored cluster's versions
// are higher, so a wait for that version would otherwise succeed although its write is lost.
func (s *Server) checkNotDiscarded(version uint64) error {
	identity := s.node.ClusterIdentity()
	first := fsm.FirstIndex(s.node.StaleView().Index())
	if identity.RestoredAt.IsZero() || version <= identity.BackupVersion || version >= first {
		return nil
	}
	return apierr.FailedPrecondition(apierr.BadRequest(
		"version %d is lost: the cluster was restored from a backup of version %d, and continued at "+
			"version %d. Repeat the write, and wait for its new version", version, identity.BackupVersion, first))
}

// registerPlaces records edges or DNS servers in the replicated state, so that waits for a version include them.
// It is an ordinary write.
func (s *Server) registerPlaces(ctx context.Context, req *adminv1.RegisterPlacesRequest) error {
	_, err := adminv1.NewAdminClient(s.rpc.Conn()).RegisterPlaces(s.withClusterRole(ctx), req)
	return err
}

// recordUsage commits, through the leader, the API key usage that edges have counted.
func (s *Server) recordUsage(ctx context.Context, req *clusterv1.RecordUsageRequest) error {
	conn, self := s.leaderConn()
	switch {
	case self:
		return apigateway.RecordUsage(ctx, s.serviceConfig, req.GetReports())
	case conn == nil:
		return rpc.ErrNotLeader
	}
	_, err := clusterv1.NewPeerClient(conn).RecordUsage(ctx, req)
	return err
}

// leaderView returns the current state by a linearizable read, or publish.ErrNotLeader if this node is not
// the leader.
func (s *Server) leaderView(ctx context.Context) (*state.View, error) {
	if !s.node.IsLeader() {
		return nil, publish.ErrNotLeader
	}
	return s.node.ReadView(ctx)
}

// signCertificate signs an edge's request for a TLS server certificate. The request may name only the
// default host names of APIs, in any region, existing custom domain names, and the names of requested certificates.
func (s *Server) signCertificate(ctx context.Context, csr []byte) ([][]byte, error) {
	if role, _, ok := auth.RoleOf(ctx); !ok || role != pki.RoleEdge {
		return nil, status.Error(codes.PermissionDenied, "only edges can have certificates for the names of APIs")
	}
	v := s.node.StaleView()
	chain, err := s.cfg.CA.SignServing(csr, nil, func(name string) bool {
		return apigateway.HasDomainName(v, name) || acm.HasName(v, name)
	})
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return chain, nil
}

// runBarrierLeadershipLoop notifies the barrier, which tracks the versions of edges and DNS servers, when this node
// gains or loses the leadership.
func (s *Server) runBarrierLeadershipLoop(ctx context.Context) error {
	for {
		changed := s.node.LeadershipChanged()
		s.barrier.SetLeading(s.node.IsLeader())
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// leaderConn returns a connection to the leader, or nil if there is none. self reports whether this node is
// the leader.
func (s *Server) leaderConn() (conn grpc.ClientConnInterface, self bool) {
	if s.node.IsLeader() {
		return nil, true
	}
	_, address := s.node.Leader()
	if address == "" {
		return nil, false
	}
	conn, err := s.peers.Conn(address)
	if err != nil {
		return nil, false
	}
	return conn, false
}
