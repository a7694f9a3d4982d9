package sim

import (
	"context"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
)

func (l *load) runDNSBarrierChecker(ctx context.Context) {
	if l.lifetime.TooSlowToAwait() {
		return
	}
	for n := 0; l.p.Wait(ctx, waitInterval) != sched.Ended; n++ {
		if l.isIdle() {
			l.p.Wait(ctx, sched.Forever, l.resumed)
			continue
		}
		node := l.byName[l.nodes[n%len(l.nodes)]]
		step, cancel := sched.WithTimeout(ctx, l.p, requestTimeout, nil)
		l.inFlight++
		l.rechecker.WriteAndCheck(step, l.conn(node),
			func() (uint64, error) { return l.waitForNewestVersionAt(step, node, []string{history.DNS}) })
		l.inFlight--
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
		err := l.roundTrip(ctx, link, headerBytes, func(context.Context) {
			address, _, answered = queryResolver(server.server.Handler(l.rechecker.VPC), name, publicClientAddr)
		})
		if err == nil && answered {
			found(m.name, address)
		}
	}
}
