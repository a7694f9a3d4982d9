package vpcclient

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"time"

	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
)

// maxDNSMessage is the largest DNS message; dnsTimeout bounds one exchange.
const (
	maxDNSMessage = 64 << 10
	dnsTimeout    = 10 * time.Second
)

// queryDNS answers a query from the client-side cache, if there is one, or the
// client's resolver. Over "udp", the resolver may truncate its answer.
func (p *Proxy) queryDNS(ctx context.Context, network string, place Placement, query []byte) (response []byte, err error) {
	p.logLookup(query)
	finish := p.recordLookup(place, query)
	defer func() { finish(response) }()
	exchange := func() ([]byte, error) {
		return place.queryResolver(ctx, p.networkFor(place), network, p.resolverRetryTimeout, query)
	}
	if p.cfg.Cache == nil {
		return exchange()
	}
	// The cache key omits the resolver's port, because all DNS servers serve the same resolver at one
	// address and differ only in their ports.
	return p.answers.lookupOrExchange(ctx, place.Resolver.Addr().String()+" "+place.LocalAddr.String(), query, exchange)
}

// queryResolver sends a query to the client's DNS servers. It uses the client's address, on which the answer depends.
func (p *Placement) queryResolver(
	ctx context.Context, via netx.Network, network string, retryFor time.Duration, query []byte,
) ([]byte, error) {
	var opts []netx.Option
	if p.LocalAddr.IsValid() {
		opts = append(opts, netx.From(p.LocalAddr))
	}
	servers := append([]netip.AddrPort{p.Resolver}, p.Fallbacks...)
	return AskServers(ctx, sched.Goroutines{}, retryFor, servers, func(ctx context.Context, server netip.AddrPort) ([]byte, error) {
		return exchangeDNS(ctx, query, func(ctx context.Context) (net.Conn, error) {
			return via.Dial(ctx, network, server.String(), opts...)
		})
	})
}

// exchangeDNS sends a DNS query on a new connection and returns the answer. It chooses the TCP or UDP message
// format by the type of the connection, because some networks return a stream even when dialed with "udp".
func exchangeDNS(ctx context.Context, query []byte, dial func(context.Context) (net.Conn, error)) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	conn, err := dial(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.SetDeadline(time.Now()) })()
	if _, packets := conn.(net.PacketConn); !packets {
		if err := writeMessage(conn, query); err != nil {
			return nil, err
		}
		return readMessage(conn)
	}
	if _, err := conn.Write(query); err != nil {
		return nil, err
	}
	response := make([]byte, maxDNSMessage)
	n, err := conn.Read(response)
	return response[:n], err
}

// readMessage and writeMessage transfer a DNS message over TCP (RFC 1035, 4.2.2).
func readMessage(r io.Reader) ([]byte, error) {
	var length [2]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	message := make([]byte, binary.BigEndian.Uint16(length[:]))
	_, err := io.ReadFull(r, message)
	return message, err
}

func writeMessage(w io.Writer, message []byte) error {
	if len(message) >= maxDNSMessage {
		return errors.New("DNS message is too long")
	}
	_, err := w.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(message))), message...))
	return err
}

// resolverConn is the client's end of an in-memory connection to a DNS resolver (see Proxy.newResolverConn). If a
// query fails, Read returns the reason instead of io.EOF.
type resolverConn struct {
	net.Conn
	// err is the reason why a query got no answer. It is set before the other end is closed.
	err error
}

func (c *resolverConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if errors.Is(err, io.EOF) && c.err != nil {
		err = c.err
	}
	return n, err
}

// newResolverConn returns an in-memory connection that behaves like a resolver over TCP. queryDNS answers its queries,
// using the given network.
func (p *Proxy) newResolverConn(ctx context.Context, network string, place Placement) net.Conn {
	pipe, server := net.Pipe()
	client := &resolverConn{Conn: pipe}
	go func() {
		defer server.Close()
		for {
			query, err := readMessage(server)
			if err != nil {
				return
			}
			response, err := p.queryDNS(ctx, network, place, query)
			if err != nil {
				client.err = err
				return
			}
			if writeMessage(server, response) != nil {
				return
			}
		}
	}()
	return client
}
