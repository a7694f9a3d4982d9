package traffic

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
)

// lane receives a fixed share of a Bench's requests. Each lane has its own queue and connections, so that a stalled
// lane can neither pass its requests to another lane nor delay the other lanes.
type lane struct {
	client     *Client
	ownsClient bool
	// edge is the edge that must respond. It is AnyEdge if the lane is a single connection to an address.
	edge        string
	connections int
	// service sends requests to the addresses that real clients use. It takes over while the lane's edge is gone.
	service *Client
	// misses counts the consecutive requests that found no listener of the lane's edge.
	misses atomic.Int64
}

// splitIntoLanes divides a number of connections into one lane for each edge at each of its addresses. If the edges cannot be
// told apart, each connection is a lane, and the connections are spread over the addresses.
func (c *Client) splitIntoLanes(connections int) []*lane {
	var lanes []*lane
	asUser := c.dialAsUser()
	if len(c.cfg.Edges) == 0 || c.SawUnnamedEdge() {
		if c.cfg.DialShared != nil {
			asUser = c.cfg.Dial
		}
		for i := range max(connections, len(c.cfg.Addresses)) {
			single := c.derive(asUser, c.cfg.Addresses[i%len(c.cfg.Addresses)])
			lanes = append(lanes, &lane{client: single, edge: AnyEdge, connections: 1, service: single})
		}
		return lanes
	}
	for _, id := range c.cfg.Edges {
		for _, address := range c.cfg.AddressesOf[id] {
			lanes = append(lanes, &lane{client: c.derive(asUser, address), ownsClient: true, edge: id})
		}
		if len(c.cfg.AddressesOf[id]) == 0 {
			lanes = append(lanes, &lane{client: c, edge: id})
		}
	}
	for i, l := range lanes {
		l.connections = max(shareOf(connections, i, len(lanes)), 1)
		l.service = c.derive(asUser, c.cfg.Addresses...)
	}
	return lanes
}

func (l *lane) close() {
	l.service.Close()
	if l.ownsClient {
		l.client.Close()
	}
}

// shareOf returns how many of total items go to the lane with index i, if the items are dealt to n lanes in turn.
func shareOf(total, i, n int) int { return (total - i + n - 1) / n }

// send sends one request. If edges share an address, a new connection may lead to another edge. That response says
// nothing about the lane's edge, which may be stalled, so send repeats the request. If the edge is gone, the request goes
// where a real client's request would go. searched is the time of the discarded attempts, which no real client spends.
func (l *lane) send(ctx context.Context) (line history.Line, searched time.Duration) {
	for began := time.Now(); l.edge != AnyEdge && !l.isGone(); searched = time.Since(began) {
		if line, missed := l.tryEdge(ctx); !missed {
			return line, searched
		}
	}
	return l.service.Send(ctx, AnyEdge), searched
}

// tryEdge sends a request that is meant for the lane's edge. missed is true if another edge responded, or if the edge's
// own address refused the connection. Any other failure could also happen to a real client.
func (l *lane) tryEdge(ctx context.Context) (line history.Line, missed bool) {
	line, refused := l.client.send(ctx, l.client.takeIdleConn(l.edge), l.edge)
	missed = line.Target != l.edge || refused && l.client.OwnAddress(l.edge) != ""
	if missed {
		l.misses.Add(1)
	} else {
		l.misses.Store(0)
	}
	return line, missed
}

// isGone reports whether too many connections have missed the lane's edge for that to be chance.
func (l *lane) isGone() bool {
	return l.misses.Load() >= int64(attemptsPerEdge*max(len(l.client.cfg.Edges), len(l.client.cfg.Addresses)))
}

// watchForReturn looks for the lane's edge while it is gone, until ctx ends. Its requests are no part of the load.
func (l *lane) watchForReturn(ctx context.Context) {
	for l.edge != AnyEdge && sched.Sleep(ctx, time.Second) {
		if l.isGone() {
			l.tryEdge(ctx)
		}
	}
}
