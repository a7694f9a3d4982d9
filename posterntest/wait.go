package posterntest

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/display/progress"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// Wait blocks until all edges (gateway servers) and DNS servers have applied every change made so far. It does not
// wait for the edges that StopEdge has stopped. A fault can hold a change back, so give ctx a deadline.
func (c *Cluster) Wait(ctx context.Context) error {
	if err := c.deregisterStoppedEdges(ctx); err != nil {
		return err
	}
	// Use only the address, so that a Cluster value can also describe a cluster that Start did not create.
	conn, err := c.connect()
	if err != nil {
		return err
	}
	defer conn.Close()
	m, err := progress.Await(ctx, adminv1.NewAdminClient(conn), &adminv1.WaitRequest{})
	if err != nil {
		return fmt.Errorf("wait for the latest version: %w", err)
	}
	if !m.GetReached() {
		return fmt.Errorf("a place refused version %d: %v", m.GetIndex(), m.GetBlocking())
	}
	return nil
}

// AdvanceDNS moves the DNS clock forward, like `postern dns advance`. TTLs and the delays of the faults `dns ... lag`
// and `endpoints ... late` follow that clock. Call Wait afterwards to be sure that the edges use the new time too.
func (c *Cluster) AdvanceDNS(ctx context.Context, by time.Duration) error {
	if _, err := c.admin.AdvanceDns(ctx, &adminv1.AdvanceDnsRequest{DurationMs: by.Milliseconds()}); err != nil {
		return fmt.Errorf("advance the DNS clock: %w", err)
	}
	return nil
}

// deregisterStoppedEdges removes the edges that StopEdge has stopped. The control plane waits for an unreachable edge,
// because that edge may still be serving.
func (c *Cluster) deregisterStoppedEdges(ctx context.Context) error {
	if c.local == nil {
		return nil
	}
	for _, id := range c.local.StoppedEdges() {
		_, err := c.admin.RemovePlace(ctx, &adminv1.RemovePlaceRequest{Id: id, Force: true})
		if err != nil && status.Code(err) != codes.NotFound {
			return fmt.Errorf("deregister the stopped edge %s: %w", id, err)
		}
	}
	return nil
}
