package controlplane

import (
	"context"
	"sync"

	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/api/auth"
	"github.com/posternhq/postern/controlplane/publish"
	"github.com/posternhq/postern/internal/liveness"
	"github.com/posternhq/postern/internal/pki"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// Certificates asks every node which certificates it holds.
func (m membership) Certificates(ctx context.Context) ([]*adminv1.HeldCertificates, error) {
	peers, err := m.Node.Peers(ctx)
	if err != nil {
		return nil, clusterErrorToStatus(err)
	}
	ctx, cancel := context.WithTimeout(ctx, m.Timing().Duration(liveness.Call))
	defer cancel()
	all := make([]*adminv1.HeldCertificates, len(peers))
	var asked sync.WaitGroup
	for i, p := range peers {
		all[i] = &adminv1.HeldCertificates{Role: string(pki.RoleServer), Id: p.ID}
		if p.ID == m.ID() {
			all[i].Certificates = m.certificates()
			continue
		}
		asked.Go(func() {
			conn, err := m.peerConn(p.Address)
			if err == nil {
				var answer *clusterv1.ProgressResponse
				answer, err = clusterv1.NewPeerClient(conn).Progress(ctx, &clusterv1.ProgressRequest{})
				all[i].Certificates = answer.GetCertificates()
			}
			if err != nil {
				all[i].Unanswered = status.Convert(err).Message()
			}
		})
	}
	asked.Wait()
	return all, nil
}

// authorizeSubscription checks that an edge or DNS server may subscribe to snapshots, and that its certificate is
// not revoked. A subscriber with a revoked certificate is told that it was removed from the cluster, so
// that it stops serving from its cache.
func (s *Server) authorizeSubscription(ctx context.Context, domain syncv1.Domain, carrier string) error {
	if err := auth.CheckPlaces(ctx, domain, carrier); err != nil {
		return err
	}
	if err := s.guard.CheckRevoked(ctx); err != nil {
		return publish.NewRemovedError(status.Convert(err).Message())
	}
	return nil
}
