package chaos

import (
	"context"
	"slices"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/lab"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/internal/channel"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// watchOutages makes the cluster count a hit for each total outage that meets the experiment's traffic. The traffic
// counts from the call of start. clients is nil if the run has no load.
func watchOutages(e *experiment.Experiment, cluster *lab.Lab, clients *load.Load) (start func(context.Context), stop func(), err error) {
	isTotalOutage := func(a *experiment.Activity) bool {
		return a.Provider.Postern != nil && a.Provider.Postern.Fault.IsTotalOutage()
	}
	if !slices.ContainsFunc(e.Activities(), isTotalOutage) {
		return func(context.Context) {}, func() {}, nil
	}
	conn, err := channel.ToCluster("passthrough:///"+cluster.APIAddress(), insecure.NewCredentials())
	if err != nil {
		return nil, nil, err
	}
	witness := application.NewWitness(adminv1.NewAdminClient(conn))
	if clients != nil && !e.HasOwnClients() {
		// The load must not stand in for the user's clients, whose requests take other paths.
		witness.AddCall(clients.PrivatePath())
	}
	cluster.FollowOutage = witness.Follow
	cluster.HasLoad = clients != nil
	stopWitness := func() {}
	start = func(ctx context.Context) { stopWitness = witness.Start(ctx) }
	stop = func() {
		stopWitness()
		conn.Close()
	}
	return start, stop, nil
}
