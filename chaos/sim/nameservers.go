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

// injectDNSFault injects a DNS fault through the admin API, which stores it in the cluster's state, and
// returns the fault's ID.
func (b *faultInjector) injectDNSFault(ctx context.Context, f fault.Fault) (id string, err error) {
	err = b.callAnyNode(ctx, func(ctx context.Context, client adminv1.AdminClient) error {
		set, err := client.SetDnsFault(ctx, fault.Record(f))
		id = set.GetFault().GetId()
		return err
	})
	return id, err
}

// clearDNSFault ends an injected fault of the name servers. That requires a leader, so the fault stays active until
// there is one.
func (b *faultInjector) clearDNSFault(id string) {
	for {
		err := b.callAnyNode(context.Background(), func(ctx context.Context, client adminv1.AdminClient) error {
			_, err := client.ClearDnsFaults(ctx, &adminv1.ClearDnsFaultsRequest{Ids: []string{id}})
			return err
		})
		if err == nil || status.Code(err) == codes.NotFound {
			return
		}
	}
}

// callAnyNode tries a command on each node in turn.
func (b *faultInjector) callAnyNode(ctx context.Context, do func(context.Context, adminv1.AdminClient) error) (err error) {
	for range 10 {
		for _, name := range b.nodes {
			one, cancel := sched.WithTimeout(ctx, b.clients, requestTimeout, nil)
			err = do(one, adminv1.NewAdminClient(grpcChannel{b.cluster, b.clients, name}))
			cancel()
			if err == nil {
				return nil
			}
		}
		b.clients.Wait(ctx, time.Second)
	}
	return err
}
