package chaos

import (
	"context"
	"slices"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/lab"
	"github.com/posternhq/postern/chaos/load"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// watchOutages makes the cluster count a hit for each total outage that meets the experiment's traffic. The traffic
// counts from the call of start. clients is nil if the run has no load.
func watchOutages(
	e *experiment.Experiment, cluster *lab.Lab, admin adminv1.AdminClient, clients *load.Load,
) (start func(context.Context), stop func()) {
	needsWitness := func(a *experiment.Activity) bool {
		return a.Provider.Postern != nil && cluster.NeedsWitness(a.Provider.Postern.Fault)
	}
	if !slices.ContainsFunc(e.Activities(), needsWitness) {
		return func(context.Context) {}, func() {}
	}
	witness := application.NewWitness(admin)
	if clients != nil && !e.HasOwnClients() {
		// The load must not stand in for the user's clients, whose requests take other paths.
		witness.AddCall(clients.PrivatePath())
	}
	cluster.FollowOutage = witness.Follow
	cluster.HasLoad = clients != nil
	stopWitness := func() {}
	start = func(ctx context.Context) { stopWitness = witness.Start(ctx) }
	return start, func() { stopWitness() }
}
