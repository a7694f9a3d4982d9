package traffic

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/pace"
)

// probeInterval is the time between two new connections to one address.
const probeInterval = 250 * time.Millisecond

// AddressCheck describes how one address treated new connections.
type AddressCheck struct {
	// Address is HOST:PORT.
	Address string
	// Attempts counts the new connections, and Failures counts those on which the server did not respond.
	Attempts, Failures int
	// Error is the error of the first failure.
	Error string
	// Denied is true if an edge denied the request at this address.
	Denied bool
}

func (a *AddressCheck) add(line history.Line) {
	a.Attempts++
	if line.Outcome != history.OK {
		a.Failures++
		a.Error = cmp.Or(a.Error, line.Error)
	}
}

// WatchAddresses runs load, and meanwhile checks that each address accepts new connections. A Bench cannot show
// that, because it keeps its connections open, and reaches each edge at an address that has already worked.
//
// A connection counts as accepted only when the server has responded, because the simulated network completes the TCP
// handshake of a connection that it drops. During the load, the check uses TLS handshakes, which use up no rate limit.
// After the load, it sends the request once to each address.
func (c *Client) WatchAddresses(ctx context.Context, addresses []string, load func()) []AddressCheck {
	loading, stop := context.WithCancel(ctx)
	checks := make([]AddressCheck, len(addresses))
	var running sync.WaitGroup
	for i, address := range addresses {
		running.Go(func() { checks[i] = c.watchAddress(ctx, loading, address) })
	}
	load()
	stop()
	running.Wait()
	return checks
}

// watchAddress checks one address. The context loading ends with the load.
func (c *Client) watchAddress(ctx, loading context.Context, address string) AddressCheck {
	check := AddressCheck{Address: address}
	var mu sync.Mutex
	record := func(line history.Line) {
		mu.Lock()
		defer mu.Unlock()
		// An interruption says nothing about the address.
		if ctx.Err() == nil {
			check.add(line)
		}
	}
	// Send the final request while the last handshakes end, so that an edge that hangs costs only one timeout.
	dial := c.cfg.Dial
	if address == c.name {
		dial = c.dialAsUser()
	}
	single := c.derive(dial, address)
	defer single.Close()
	final := make(chan history.Line, 1)
	sending, stop := context.WithCancel(ctx)
	defer stop()
	context.AfterFunc(loading, func() { final <- single.Send(sending, AnyEdge) })
	if !c.cfg.Request.Plain {
		schedule := pace.Schedule{
			Every:    probeInterval,
			InFlight: int(c.cfg.Timeout/probeInterval) + 2,
			Start:    time.Now().Add(-probeInterval),
		}
		schedule.Run(loading, func(int, time.Time) { record(single.Handshake(ctx, address, c.cfg.Timeout)) })
	}
	<-loading.Done()
	if check.Attempts > 0 && check.Failures == check.Attempts {
		// The address is dead, so the request would only wait for another timeout.
		stop()
		<-final
		return check
	}
	line := <-final
	record(line)
	check.Denied = line.Value == history.Denied
	return check
}

// derive returns a client with connections of its own, whose requests count toward c's usage.
func (c *Client) derive(dial Dialer, addresses ...string) *Client {
	cfg := c.cfg
	cfg.Dial = dial
	cfg.Addresses = addresses
	derived := New(cfg)
	derived.counter = c.counter
	return derived
}
