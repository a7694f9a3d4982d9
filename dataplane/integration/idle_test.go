package integration

import (
	"math/rand/v2"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// idleConn is a connection that can only be closed.
type idleConn struct{ net.Conn }

func (idleConn) Close() error { return nil }

// Whatever the pauses between bursts of POSTs are, a backend gets no more connections than the largest burst needs, and no POST
// gets a connection that the backend may be closing.
func TestConnectionsFollowConcurrentCalls(t *testing.T) {
	pauses := []time.Duration{minIdle, 100 * time.Millisecond, onceTimeout + time.Millisecond, 10 * time.Second}
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 4))
			d := &direct{once: onceTimeout}
			defer d.CloseIdleConnections()
			largest := 0
			for range 40 {
				burst := 1 + r.IntN(1+int(seed))
				largest = max(largest, burst)
				var inUse []*line
				for range burst {
					l := d.take(origin{}, false)
					if l == nil {
						l = &line{conn: newConn(idleConn{}), open: func() bool { return true }}
					} else if idle := time.Since(l.since); idle < minIdle || idle > onceTimeout {
						t.Fatalf("seed %d: a POST got a connection that was idle for %v", seed, idle)
					}
					inUse = append(inUse, l)
				}
				for _, l := range inUse {
					d.keep(l)
				}
				d.mu.Lock()
				idle := d.count
				d.mu.Unlock()
				if idle > largest {
					t.Fatalf("seed %d: %d connections are idle after at most %d concurrent calls", seed, idle, largest)
				}
				time.Sleep(pauses[r.IntN(len(pauses))])
			}
		})
	}
}
