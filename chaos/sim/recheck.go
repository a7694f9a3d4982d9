package sim

import (
	"context"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
)

// recheck runs the client that tests the barrier in DNS, until ctx ends.
func (l *load) recheck(ctx context.Context) {
	if l.lifetime.Slow() {
		return
	}
	for n := 0; l.p.Wait(ctx, waitEvery) != sched.Ended; n++ {
		if l.rests() {
			l.p.Wait(ctx, sched.Forever, l.resumed)
			continue
		}
		node := l.byName[l.nodes[n%len(l.nodes)]]
		step, cancel := sched.WithTimeout(ctx, l.p, patience, nil)
		l.busy++
		l.rechecker.Step(step, l.conn(node), func() (uint64, error) { return l.waitAt(step, node, []string{history.DNS}) })
		l.busy--
		cancel()
	}
}

// resolveInVPC implements Rechecker.Resolve.
func (l *load) resolveInVPC(ctx context.Context, name string, found func(server, address string)) {
	for _, m := range l.members {
		server := m.dns
		if server == nil {
			continue
		}
		link := l.network.connect(l.p, m.process)
		if link == nil {
			continue
		}
		var address string
		var answered bool
		err := l.exchange(ctx, link, overhead, func(context.Context) {
			address, _, answered = resolve(server.server.Handler(l.rechecker.VPC), name, internet)
		})
		if err == nil && answered {
			found(m.name, address)
		}
	}
}
