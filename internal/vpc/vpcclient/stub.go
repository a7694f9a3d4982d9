package vpcclient

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/internal/netx"
)

// These are the defaults of resolv.conf(5).
const (
	stubTimeout  = 5 * time.Second
	stubAttempts = 2
)

// LookupRetryTimeout is how long a lookup outlasts servers that refuse its queries. A program's C library repeats a failed query.
const LookupRetryTimeout = stubAttempts * ResolverRetryTimeout

// Lookup returns the IPv4 addresses of a name, in the order of the answer. Like getaddrinfo, it has no cache, asks for IPv4 and
// IPv6 addresses over UDP, and needs both answers.
func (p *Placement) Lookup(ctx context.Context, host string) ([]netip.Addr, error) {
	var ipv6 errgroup.Group
	ipv6.Go(func() error {
		_, err := p.askAsStub(ctx, host, dnsmessage.TypeAAAA)
		return err
	})
	m, err := p.askAsStub(ctx, host, dnsmessage.TypeA)
	if err := cmp.Or(err, ipv6.Wait()); err != nil {
		return nil, fmt.Errorf("resolve %s: %w", host, err)
	}
	var addresses []netip.Addr
	for _, answer := range m.Answers {
		if record, ok := answer.Body.(*dnsmessage.AResource); ok {
			addresses = append(addresses, netip.AddrFrom4(record.A))
		}
	}
	switch {
	case len(addresses) > 0:
		return addresses, nil
	case m.RCode == dnsmessage.RCodeServerFailure:
		return nil, fmt.Errorf("resolve %s: the answer is SERVFAIL", host)
	}
	return nil, fmt.Errorf("resolve %s: no such host", host)
}

// askAsStub repeats a query after a timeout, and over TCP after a truncated answer.
func (p *Placement) askAsStub(ctx context.Context, host string, kind dnsmessage.Type) (m dnsmessage.Message, err error) {
	for range stubAttempts {
		if m, err = p.ask(ctx, "udp", host, kind); err == nil || ctx.Err() != nil || dialKind(err) != failTimeout {
			break
		}
	}
	if err == nil && m.Truncated {
		return p.ask(ctx, "tcp", host, kind)
	}
	return m, err
}

func (p *Placement) ask(ctx context.Context, network, host string, kind dnsmessage.Type) (m dnsmessage.Message, err error) {
	name, err := dnsmessage.NewName(normalizeName(host) + ".")
	if err != nil {
		return m, err
	}
	m.Header = dnsmessage.Header{ID: uint16(rand.Uint32()), RecursionDesired: true}
	m.Questions = []dnsmessage.Question{{Name: name, Type: kind, Class: dnsmessage.ClassINET}}
	query, err := m.Pack()
	if err != nil {
		return m, err
	}
	via := p.Via
	if via == nil {
		via = netx.Host()
	}
	ctx, cancel := context.WithTimeout(ctx, stubTimeout)
	defer cancel()
	response, err := p.queryResolver(ctx, via, network, LookupRetryTimeout, query)
	if err == nil {
		err = m.Unpack(response)
	}
	return m, err
}
