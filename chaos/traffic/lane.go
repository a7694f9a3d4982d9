package traffic

import (
	"context"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
)

// lane receives a fixed share of a Bench's requests. Each lane has its own queue and connections, so that a stalled
// lane can neither pass its requests to another lane nor delay the other lanes.
type lane struct {
	client *Client
	// edge is the edge that must respond. It is AnyEdge if the lane is a single connection to an address.
	edge        string
	connections int
}

// splitIntoLanes divides a number of connections into one lane for each edge. If the edges cannot be told apart, each
// connection is a lane, and the connections are spread over the addresses.
func (c *Client) splitIntoLanes(connections int) []lane {
	var lanes []lane
	if edges := c.cfg.Edges; len(edges) > 0 && !c.SawUnnamedEdge() {
		for i, id := range edges {
			lanes = append(lanes, lane{c, id, max(shareOf(connections, i, len(edges)), 1)})
		}
		return lanes
	}
	for i := range max(connections, len(c.cfg.Addresses)) {
		lanes = append(lanes, lane{c.forAddress(c.cfg.Addresses[i%len(c.cfg.Addresses)]), AnyEdge, 1})
	}
	return lanes
}

// shareOf returns how many of total items go to the lane with index i, if the items are dealt to n lanes in turn.
func shareOf(total, i, n int) int { return (total - i + n - 1) / n }

// send sends one request. If edges share an address, a new connection may lead to another edge. That response says
// nothing about the lane's edge, so send repeats the request until the right edge responds or the timeout has passed.
func (l lane) send(ctx context.Context) history.Line {
	ctx, cancel := context.WithTimeout(ctx, l.client.cfg.Timeout)
	defer cancel()
	for pause := time.Millisecond; ; pause *= 2 {
		line := l.client.Send(ctx, l.edge)
		if l.edge == AnyEdge || line.Target == l.edge {
			return line
		}
		if !sched.Sleep(ctx, pause) {
			const reason = "every new connection led to another edge"
			return history.Line{Kind: line.Kind, Key: line.Key, Target: l.edge, Outcome: history.Failed, Error: reason}
		}
	}
}

// close closes the connections that belong to the lane alone.
func (l lane) close() {
	if l.edge == AnyEdge {
		l.client.Close()
	}
}
