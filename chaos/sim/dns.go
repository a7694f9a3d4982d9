package sim

import (
	"context"
	"net/netip"
	"strings"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/dnsprop"
	"github.com/posternhq/postern/dnsprop/message"
	dnsreceive "github.com/posternhq/postern/dnsprop/receive"
)

// dnsProcess is a simulated DNS server: the real authorities and resolvers, which clients call directly
// instead of through sockets.
type dnsProcess struct {
	p        *process
	server   *dnsprop.Server
	receiver *dnsreceive.Receiver
	handler  *message.Handler
}

func (l *cluster) startDNS(m *member) error {
	p := m.process
	random := l.world.random
	d := &dnsProcess{p: p}
	var err error
	if d.server, err = dnsprop.New(dnsprop.Config{
		ID: m.name, Network: stubNetwork{}, Sched: p, Now: p.wallClock, Pick: random.IntN, Shuffle: random.Shuffle,
		Logger:   l.recorder.logger(p),
		FaultHit: l.countDNSFaultHit,
	}); err != nil {
		return err
	}
	if d.receiver, err = dnsreceive.New(dnsreceive.Config{
		ID: m.name, Server: d.server, Servers: l.nodes,
		Dial:   func(name string) (grpc.ClientConnInterface, error) { return grpcChannel{l, p, name}, nil },
		Dir:    "dns",
		Files:  m.dir,
		Seal:   fakeSealer{},
		Verify: fakeSealer{}.verify,
		Logger: l.recorder.logger(p),
		Sched:  p,
		Clock:  p.monotonicClock,
		Rand:   l.randomReader(),
	}); err != nil {
		return err
	}
	d.handler = d.server.Handler("public")
	m.dns = d
	p.Go(func() { _ = d.receiver.Run(context.Background()) })
	return nil
}

const typeA = 1

// queryResolver looks up a name at a resolver, which may be nil. The address is "" if the name has none.
func queryResolver(resolver *message.Handler, name string, from netip.Addr) (address string, ttl uint32, answered bool) {
	if resolver == nil || !resolver.Ready() {
		return "", 0, false
	}
	name = strings.ToLower(name) + "."
	reply := resolver.Responder.Respond(message.Query{Name: name, Key: name, Type: typeA, Source: from})
	const noError, noName = 0, 3
	if reply.Rcode != noError && reply.Rcode != noName {
		return "", 0, false
	}
	for _, rr := range reply.Answer {
		fields := strings.Fields(rr.String())
		if _, err := netip.ParseAddr(fields[len(fields)-1]); err == nil {
			return fields[len(fields)-1], rr.Header().Ttl, true
		}
	}
	return "", 0, true
}
