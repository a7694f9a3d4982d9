package chaos

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/usertraffic"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// networkInterval is the pause between two reads of the cluster's record of connections.
const networkInterval = time.Second

// networkWatch follows the cluster's record of connections. A node holds its part of that record in memory, so a single
// read at the end would miss what a killed node knew.
type networkWatch struct {
	admin adminv1.AdminClient
	tally *calls.Tally
	// hasClients is true if the experiment may run clients, whose requests need not reach an edge.
	hasClients bool
	// onlyAtEnd is true if the reads would count as hits of a fault, which must not look tested because of them.
	onlyAtEnd bool
	// stalls holds the time of the last stall for each destination. It may be read once the watch has stopped.
	stalls map[string]time.Time
}

func newNetworkWatch(e *experiment.Experiment, admin adminv1.AdminClient, tally *calls.Tally) *networkWatch {
	affectsClients := func(a *experiment.Activity) bool {
		p := a.Provider.Postern
		return p != nil && p.Fault.IsOnClientLink()
	}
	return &networkWatch{
		admin:      admin,
		tally:      tally,
		hasClients: e.HasOwnClients(),
		onlyAtEnd:  slices.ContainsFunc(e.Activities(), affectsClients),
	}
}

func (w *networkWatch) start(ctx context.Context) (stop func()) {
	const maxDestinations = 4096
	began := time.Now()
	w.stalls = map[string]time.Time{}
	read := func(ctx context.Context) {
		if !w.hasClients && w.tally.StatsOf(calls.Own).Calls == 0 {
			return
		}
		// An experiment may take the control plane down. The clients' silence at the edges then remains as evidence.
		network, err := usertraffic.ReadNetwork(ctx, w.admin, began)
		if err != nil {
			return
		}
		w.tally.SetBackends(network.Backends)
		for _, s := range network.Stalls {
			if last, known := w.stalls[s.Destination]; s.At.After(last) && (known || len(w.stalls) < maxDestinations) {
				w.stalls[s.Destination] = s.At
			}
		}
	}
	reading, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for pause := networkInterval / 2; !w.onlyAtEnd && sched.Sleep(reading, pause); pause = networkInterval {
			read(reading)
		}
	})
	return func() {
		cancel()
		running.Wait()
		read(ctx)
	}
}
