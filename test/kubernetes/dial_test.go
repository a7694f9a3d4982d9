package kubernetes

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

const (
	// connectTimeout is how long the first attempt to connect may take.
	connectTimeout = 2 * time.Second
	// dialsPerRetry is the number of connections for which the test tolerates one retry.
	dialsPerRetry = 200
)

// A dialer connects from the source ports that the kernel chooses, and repeats an attempt that hangs, once.
//
// Linux's connection tracking occasionally keeps a closed connection as established, for five minutes. A new connection
// from the same port then goes to the same pod, and hangs if that pod is gone. Nothing else is repeated: a failed
// lookup, a refused connection and a broken request all count as failures.
type dialer struct{ dials, retries atomic.Int64 }

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	target, err := net.ResolveTCPAddr("tcp4", address)
	if err != nil {
		return nil, err
	}
	d.dials.Add(1)
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, network, target.String())
	if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() || ctx.Err() != nil {
		return conn, err
	}
	d.retries.Add(1)
	return new(net.Dialer).DialContext(ctx, network, target.String())
}

// checkRetries fails if retries are too frequent to be accidents of connection tracking.
func (d *dialer) checkRetries(t *testing.T) {
	dials := d.dials.Load()
	retries := d.retries.Load()
	t.Logf("%d of %d connections needed a retry", retries, dials)
	if limit := 1 + dials/dialsPerRetry; retries > limit {
		t.Errorf("%d connections needed a retry, want at most %d", retries, limit)
	}
}
