package controlplane

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/metadata"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/admin"
	"github.com/posternhq/postern/controlplane/service/apigateway"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	"github.com/posternhq/postern/controlplane/service/elbv2"
	"github.com/posternhq/postern/controlplane/service/iam"
	"github.com/posternhq/postern/internal/clock"
	"github.com/posternhq/postern/internal/pki"
	"github.com/posternhq/postern/internal/sched"
)

// upkeepInterval is how often the leader runs its periodic cleanup and advances the day for SigV4 signing
// keys. Neither is urgent: edges already have the keys for the next days, and expired sessions do no harm.
const upkeepInterval = time.Minute

// dnsChangePruneInterval is how often the leader deletes old DNS changes. It limits how many of them accumulate.
const dnsChangePruneInterval = 10 * time.Second

// serverExpiryInterval is how often the leader looks for expired leases of the local programs that act as servers in
// simulated VPCs.
const serverExpiryInterval = 2 * time.Second

// runServerExpiryLoop removes the servers in VPCs whose leases have not been renewed, while this node is the
// leader.
func (s *Server) runServerExpiryLoop(ctx context.Context) error {
	self := envelope.With(ctx, metadata.Pairs(envelope.Role, pki.Name(pki.RoleServer, s.cfg.ID)))
	for {
		attempt, cancel := context.WithTimeout(self, time.Minute)
		if err := s.servers.Expire(attempt, s.node.IsLeader()); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Info("servers in VPCs can't be removed; retrying", "component", "upkeep", "node", s.cfg.ID, "error", err)
		}
		cancel()
		if !sched.Sleep(ctx, serverExpiryInterval) {
			return nil
		}
	}
}

// placeExpiryInterval is how often the leader looks for ephemeral edges and DNS servers that have vanished.
const placeExpiryInterval = time.Second

// runPlaceExpiryLoop removes the expired registrations of edges and DNS servers, while this node is the leader.
func (s *Server) runPlaceExpiryLoop(ctx context.Context) error {
	for sched.Sleep(ctx, placeExpiryInterval) {
		attempt, cancel := context.WithTimeout(ctx, time.Minute)
		if err := admin.ExpirePlaces(attempt, s.serviceConfig, s.barrier.Expired); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Info("expired places can't be removed; retrying", "component", "upkeep", "node", s.cfg.ID, "error", err)
		}
		cancel()
	}
	return nil
}

// outageExpiryInterval is how much longer than requested an outage can last.
const outageExpiryInterval = 250 * time.Millisecond

// runOutageExpiryLoop ends the outages whose time is over, while this node is the leader.
func (s *Server) runOutageExpiryLoop(ctx context.Context) error {
	for sched.Sleep(ctx, outageExpiryInterval) {
		if !s.node.IsLeader() {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, time.Minute)
		if err := admin.ExpireOutages(attempt, s.serviceConfig); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Info("expired outages can't be cleared; retrying", "component", "upkeep", "node", s.cfg.ID, "error", err)
		}
		cancel()
	}
	return nil
}

// drainingExpiryInterval is how much longer than its group's delay a deregistered target can keep its connections.
const drainingExpiryInterval = 250 * time.Millisecond

// runDrainingExpiryLoop removes the targets that have drained, while this node is the leader.
func (s *Server) runDrainingExpiryLoop(ctx context.Context) error {
	for sched.Sleep(ctx, drainingExpiryInterval) {
		if !s.node.IsLeader() {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, time.Minute)
		if err := elbv2.ExpireDraining(attempt, s.serviceConfig); err != nil && ctx.Err() == nil {
			s.cfg.Logger.Info("drained targets can't be removed; retrying", "component", "upkeep", "node", s.cfg.ID, "error", err)
		}
		cancel()
	}
	return nil
}

// runDNSChangePruneLoop deletes the DNS changes that are no longer needed, while this node is the leader. It
// ignores jumps of the wall clock. After a jump ahead, a change could look finished although name servers
// still need it.
func (s *Server) runDNSChangePruneLoop(ctx context.Context) error {
	began, cfg := time.Now(), s.serviceConfig
	cfg.Now = clock.Steady(cfg.Now, func() time.Duration { return time.Since(began) })
	for {
		if s.node.IsLeader() {
			attempt, cancel := context.WithTimeout(ctx, time.Minute)
			if _, err := dnschange.Forget(attempt, cfg); err != nil && ctx.Err() == nil {
				s.cfg.Logger.Info("old DNS changes can't be deleted; retrying", "component", "upkeep", "node", s.cfg.ID, "error", err)
			}
			cancel()
		}
		if !sched.Sleep(ctx, dnsChangePruneInterval) {
			return nil
		}
	}
}

// runDNSClockLoop keeps the DNS clock from going back with a wall clock, while this node is the leader.
func (s *Server) runDNSClockLoop(ctx context.Context) error {
	keeper := dnschange.NewClockKeeper(s.serviceConfig, s.newClusterQuerier())
	log := s.cfg.Logger.With("component", "upkeep", "node", s.cfg.ID)
	for sched.Sleep(ctx, dnschange.ClockCheckInterval) {
		if !s.node.IsLeader() {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, time.Minute)
		skipped, err := keeper.CatchUp(attempt)
		cancel()
		if err != nil && ctx.Err() == nil {
			log.Info("the DNS clock can't be advanced; retrying", "error", err)
		}
		if skipped > 0 {
			log.Warn("advanced the DNS clock, because an earlier write used a clock that was ahead", "by", skipped.String())
		}
	}
	return nil
}

// runUpkeepLoop does the leader's periodic work. It writes the current day into the state, which determines the
// SigV4 signing keys that edges get. Edges thus switch keys when they receive that write, not at midnight
// by their own clocks. runUpkeepLoop also deletes expired sessions, old API key usage, stacks that were deleted
// long ago, and responses stored for retries that can no longer come.
func (s *Server) runUpkeepLoop(ctx context.Context) error {
	self := envelope.With(ctx, metadata.Pairs(envelope.Role, pki.Name(pki.RoleServer, s.cfg.ID)))
	for {
		changed := s.node.LeadershipChanged()
		if s.node.IsLeader() {
			attempt, cancel := context.WithTimeout(self, upkeepInterval)
			err := errors.Join(
				iam.WriteSigningDay(attempt, s.serviceConfig),
				iam.ClearSessions(attempt, s.serviceConfig),
				service.DeleteExpiredResponses(attempt, s.serviceConfig),
				apigateway.ClearUsage(attempt, s.serviceConfig),
				s.clearDeletedStacks(attempt),
			)
			if err != nil && ctx.Err() == nil {
				s.cfg.Logger.Info("upkeep failed; retrying", "component", "upkeep", "node", s.cfg.ID, "error", err)
			}
			cancel()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(upkeepInterval):
		}
	}
}
