package dnsprop

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/message"
	"github.com/posternhq/postern/internal/delivery"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// oddServer returns a server that has names with 1, 3 and 200 addresses, a name whose change is in the
// future, users' zones, and a VPC with private zones. Its clock is stopped, and it reverses addresses
// instead of shuffling them.
func oddServer(t testing.TB) *Server {
	t.Helper()
	s, err := New(Config{
		ID: "plain", Network: newMemNet(), Now: func() time.Time { return time.Unix(1e9, 0) },
		Shuffle: func(n int, swap func(i, j int)) {
			for i := range n / 2 {
				swap(i, n-1-i)
			}
		},
		Pick: func(int) int { return 0 },
	})
	if err != nil {
		t.Fatal(err)
	}
	addresses := make([]string, 200)
	for i := range addresses {
		addresses[i] = netip.AddrFrom4([4]byte{10, 7, 1, byte(i)}).String()
	}
	record := func(name string, ttl uint32, a ...string) *statev1.RecordChange {
		return &statev1.RecordChange{Name: name, Type: "A", After: &statev1.RRset{Ttl: ttl, Addresses: a}}
	}
	hosted := func(id string, zone *statev1.ZoneRef, lines ...string) delivery.Resource {
		return resource("change/"+id, &dnsv1.Change{Index: 3, Change: &statev1.DnsChange{
			Id: id, Profile: "instant", Attempts: []int64{1}, Zone: zone, Records: hostedRecords(zone, lines...),
		}})
	}
	vpc := &dnsv1.Vpc{
		Id: "vpc-7", LoopbackOctet: 7, Cidrs: []string{"10.7.0.0/16"}, EnableDnsSupport: true, EnableDnsHostnames: true,
		PrivateZones: []*dnsv1.PrivateZone{{Name: apiZone, Ttl: 60, Addresses: addresses[:20]}},
	}
	associated(private1, private2)(vpc)
	if rejected := s.Install(context.Background(), delivery.Update{Index: 1, Full: true, Changed: []delivery.Resource{
		resource("vpc/vpc-7", vpc),
		hosted("C3", public1, opening("@ 300 A 192.0.2.1", "www 300 CNAME six.example.com.", "six 60 AAAA 2001:db8::2,2001:db8::1", "*.wild 60 A 192.0.2.2",
			"sub 60 NS ns.elsewhere.test.", "deep.er 60 TXT \"x\"")...),
		hosted("C4", private1, `@ 60 SOA NS.Example.com. Host.example.com. 1 2 3 4 5`, "@ 60 NS ns.example.com.", "one 60 A 10.7.1.1"),
		hosted("C5", private2, "@ 60 SOA a.a.corp.example.com. a.corp.example.com. 1 2 3 4 5", "@ 60 NS ns.example.com.", "six 60 AAAA 2001:db8::3"),
		resource("settings", &dnsv1.Settings{Profile: "aws", Regions: []string{region}}),
		resource("change/C1", &dnsv1.Change{Index: 1, Change: &statev1.DnsChange{
			Id: "C1", Profile: "instant", Attempts: []int64{1},
			Records: []*statev1.RecordChange{
				record(apiName, 60, "127.0.0.1"), record("many."+apiZone, 30, addresses...),
				record(aliasName, 300, addresses[:3]...), record("a.below."+apiZone, 60, addresses[0]),
			},
		}}),
		resource("change/C2", &dnsv1.Change{Index: 2, Change: &statev1.DnsChange{
			Id: "C2", Profile: "instant", Attempts: []int64{2e18},
			Records: []*statev1.RecordChange{record("later."+apiZone, 60, addresses[1]), record(apiName, 60, addresses[2])},
		}}),
	}}); rejected != nil {
		t.Fatalf("the resources %v were rejected, want none", rejected)
	}
	return s
}

// oddQuestions are queries of many forms.
func oddQuestions(t testing.TB) [][]byte {
	t.Helper()
	var packets [][]byte
	add := func(q *dns.Msg) {
		b, err := q.Pack()
		if err != nil {
			t.Fatal(err)
		}
		packets = append(packets, b, b[:len(b)-1], append(b[:len(b):len(b)], 0))
	}
	for _, name := range []string{
		apiName, "A1b2C3D4e5.Execute-API.us-west-2.AMAZONAWS.com.", aliasName, "many." + apiZone, "below." + apiZone, "a.below." + apiZone,
		"later." + apiZone, "nobody." + apiZone, "x." + apiName, apiZone, vpceZone, "example.com.", "com.", ".", `a\.b.` + apiZone, `a\000.` + apiZone, "*." + apiZone,
		"www.example.com.", "six.example.com.", "SIX.example.com.", "x.wild.example.com.", "er.example.com.", "no.Example.com.", "x.sub.example.com.",
		"one.example.com.", "corp.example.com.", "a.corp.example.com.", "A.a.corp.example.com.", "six.corp.example.com.", "a.a.a.corp.example.com.",
	} {
		for _, qtype := range []uint16{dns.TypeA, dns.TypeAAAA, dns.TypeANY, dns.TypeAXFR} {
			add(new(dns.Msg).SetQuestion(name, qtype))
			for _, size := range []uint16{0, 512, 600, 1232, 4096} {
				q := new(dns.Msg).SetQuestion(name, qtype).SetEdns0(size, size == 600)
				q.RecursionDesired, q.CheckingDisabled, q.AuthenticatedData = size != 600, size == 600, size == 512
				add(q)
			}
			cookie := new(dns.Msg).SetQuestion(name, qtype).SetEdns0(1232, false)
			cookie.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_COOKIE{Code: dns.EDNS0COOKIE, Cookie: "0102030405060708"}}
			add(cookie)
			future := new(dns.Msg).SetQuestion(name, qtype).SetEdns0(1232, false)
			future.IsEdns0().SetVersion(1)
			add(future)
		}
		chaos := new(dns.Msg).SetQuestion(name, dns.TypeA)
		chaos.Question[0].Qclass = dns.ClassCHAOS
		add(chaos)
	}
	return packets
}

// Noise, and queries with some changed bytes, must cause no panic.
func TestNoise(t *testing.T) {
	packets := 200_000
	if testing.Short() {
		packets /= 100
	}
	s := oddServer(t)
	seeds := oddQuestions(t)
	rng := rand.New(rand.NewPCG(1, 2))
	buf := make([]byte, 0, 600)
	places := []message.Responder{s.authorities[1], s.public, s.vpcs["vpc-7"].resolver}
	for i := range packets {
		if i%4 == 0 {
			buf = buf[:rng.IntN(100)]
			for j := range buf {
				buf[j] = byte(rng.Uint32())
			}
		} else {
			buf = append(buf[:0], seeds[rng.IntN(len(seeds))]...)
			for range rng.IntN(4) {
				buf[rng.IntN(len(buf))] = byte(rng.Uint32())
			}
		}
		h := message.Handler{Responder: places[i%len(places)], Logger: s.cfg.Logger, Panicked: func() { t.Fatalf("packet %x: a panic was recovered", buf) }}
		h.Handle(buf, netip.MustParseAddr("127.7.0.1"), i%2 == 0)
	}
}

// After noise on real sockets, the server still answers. serving checks that no
// goroutine is left.
func TestNoiseOnSockets(t *testing.T) {
	s := serving(t, nil)
	authorities, public := s.Addresses()
	seeds := oddQuestions(t)
	rng := rand.New(rand.NewPCG(3, 4))
	for _, server := range []string{authorities[0], public} {
		udp, err := net.Dial("udp", server)
		if err != nil {
			t.Fatal(err)
		}
		for range 20_000 {
			packet := bytes.Clone(seeds[rng.IntN(len(seeds))])
			for range rng.IntN(5) {
				packet[rng.IntN(len(packet))] = byte(rng.Uint32())
			}
			if _, err := udp.Write(packet); err != nil {
				t.Fatal(err)
			}
		}
		udp.Close()
		for range 200 {
			tcp, err := net.Dial("tcp", server)
			if err != nil {
				t.Fatal(err)
			}
			noise := make([]byte, rng.IntN(2000))
			for i := range noise {
				noise[i] = byte(rng.Uint32N(40)) // small sizes, so that some packets are whole
			}
			_, _ = tcp.Write(noise) // the server may have closed it
			tcp.(*net.TCPConn).CloseWrite()
			tcp.SetReadDeadline(time.Now().Add(20 * time.Second))
			if _, err := io.Copy(io.Discard, tcp); err != nil {
				if nerr, ok := err.(net.Error); ok && nerr.Timeout() {
					t.Fatal("the server holds on to a connection that has ended")
				}
			}
			tcp.Close()
		}
		m, _, err := (&dns.Client{Net: "tcp", Timeout: 20 * time.Second}).ExchangeContext(t.Context(), new(dns.Msg).SetQuestion(apiName, dns.TypeA), server)
		if err != nil || say(m) != "127.0.0.1 60" {
			t.Errorf("afterwards: %v %v", m, err)
		}
	}
}
