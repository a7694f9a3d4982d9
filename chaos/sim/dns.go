package sim

import (
	"context"

	"github.com/miekg/dns"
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
	m.dns = d
	p.Go(func() { _ = d.receiver.Run(context.Background()) })
	return nil
}

// respond answers a query at a name server or resolver of the process. dnsprop.Server.Handler lists the places.
func (d *dnsProcess) respond(place, name string) message.Reply {
	handler := d.server.Handler(place)
	if handler == nil || !handler.Ready() {
		return message.Reply{Rcode: dns.RcodeServerFailure}
	}
	name = dns.CanonicalName(name)
	return handler.Responder.Respond(message.Query{Name: name, Key: name, Type: dns.TypeA, Source: publicClientAddr})
}
