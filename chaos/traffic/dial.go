package traffic

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// Locator returns the addresses at which a client would now look for a service, as HOST:PORT.
type Locator func(context.Context) ([]string, error)

// Network is a client's view of the simulated network. *vpcclient.Placement implements it.
type Network interface {
	Lookup(ctx context.Context, host string) ([]netip.Addr, error)
	Simulates(netip.AddrPort) bool
}

// LocateByName returns a Locator that resolves a name each time. It never returns an address outside the simulation.
func LocateByName(client Network, host string, port uint16) Locator {
	return func(ctx context.Context) (addresses []string, err error) {
		found, err := client.Lookup(ctx, host)
		for _, ip := range found {
			if address := netip.AddrPortFrom(ip, port); client.Simulates(address) {
				addresses = append(addresses, address.String())
			}
		}
		if err == nil && len(addresses) == 0 {
			err = fmt.Errorf("%s resolves to %v, where nothing of this cluster listens", host, found)
		}
		return addresses, err
	}
}

// InTurn connects to the first of the addresses that accepts the connection. As in curl, each address but the last gets half
// of the remaining time.
func (dial Dialer) InTurn(ctx context.Context, addresses []string) (net.Conn, error) {
	last := len(addresses) - 1
	for _, address := range addresses[:last] {
		attempt, cancel := ctx, func() {}
		if deadline, ok := ctx.Deadline(); ok {
			attempt, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		}
		conn, err := dial(attempt, "tcp", address)
		cancel()
		if err == nil {
			return conn, nil
		}
	}
	return dial(ctx, "tcp", addresses[last])
}

// locating returns a Dialer that asks the Locator for each connection. It begins with the requested address if the Locator
// has returned that address.
func (dial Dialer) locating(locate Locator) Dialer {
	return func(ctx context.Context, _, preferred string) (net.Conn, error) {
		addresses, err := locate(ctx)
		if err != nil {
			return nil, err
		}
		first := max(slices.Index(addresses, preferred), 0)
		return dial.InTurn(ctx, slices.Concat(addresses[first:], addresses[:first]))
	}
}

// UseName makes a Bench resolve the request's host for each new connection, and returns the name as an address for
// WatchAddresses. No request may be in flight.
func (c *Client) UseName(client Network, port uint16) string {
	host := c.tlsConfig().ServerName
	c.locate = LocateByName(client, host, port)
	c.name = net.JoinHostPort(host, fmt.Sprint(port))
	return c.name
}

// dialAsUser returns a Dialer that connects as real clients do.
func (c *Client) dialAsUser() Dialer {
	dial, locate := c.cfg.Dial, c.locate
	if c.cfg.DialShared != nil {
		dial = c.cfg.DialShared
	}
	if locate == nil {
		locate = func(context.Context) ([]string, error) { return c.cfg.Addresses, nil }
	}
	return dial.locating(locate)
}
