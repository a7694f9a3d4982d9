package edge

import (
	"context"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// DefaultDrainTimeout is how long requests in flight have to finish when an edge stops. It covers the 10 seconds of an
// authorizer and the 29 seconds of a buffered integration.
const DefaultDrainTimeout = 40 * time.Second

// AwaitDispatch returns when a stopping edge takes no more requests, and no request in flight has yet to connect to
// its backend, or when ctx ends. Until then, the load balancers behind VPC links must accept connections.
func (e *Edge) AwaitDispatch(ctx context.Context) {
	select {
	case <-e.listen.Quiet():
	case <-ctx.Done():
	}
	for e.undispatched.Load() > 0 && sched.Sleep(ctx, 10*time.Millisecond) {
	}
}

// Dispatch implements integration.Dispatcher. It removes the request from the count that AwaitDispatch watches.
func (q *request) Dispatch() {
	if q.undispatched != nil {
		q.undispatched.Add(-1)
		q.undispatched = nil
	}
}
