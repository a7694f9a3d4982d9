package sim

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// nameServers injects a DNS fault through the admin API, which stores it in the cluster's state, and
// returns the fault's ID.
func (b *breaker) nameServers(ctx context.Context, f fault.Fault) (id string, err error) {
	err = b.command(ctx, func(ctx context.Context, client adminv1.AdminClient) error {
		set, err := client.SetDnsFault(ctx, fault.Record(f))
		id = set.GetFault().GetId()
		return err
	})
	return id, err
}

// clear ends an injected fault of the name servers. That requires a leader, so the fault stays active until
// there is one.
func (b *breaker) clear(id string) {
	for {
		err := b.command(context.Background(), func(ctx context.Context, client adminv1.AdminClient) error {
			_, err := client.ClearDnsFaults(ctx, &adminv1.ClearDnsFaultsRequest{Ids: []string{id}})
			return err
		})
		if err == nil || status.Code(err) == codes.NotFound {
			return
		}
	}
}

// command tries a command on each node in turn.
func (b *breaker) command(ctx context.Context, do func(context.Context, adminv1.AdminClient) error) (err error) {
	for range 10 {
		for _, name := range b.nodes {
			one, cancel := sched.WithTimeout(ctx, b.clients, patience, nil)
			err = do(one, adminv1.NewAdminClient(channel{b.cluster, b.clients, name}))
			cancel()
			if err == nil {
				return nil
			}
		}
		b.clients.Wait(ctx, time.Second)
	}
	return err
}
