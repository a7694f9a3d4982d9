package dnsprop

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

func forward(domain string, from int64, targets ...*dnsv1.ForwardTarget) *dnsv1.ForwardRule {
	return &dnsv1.ForwardRule{Id: "rslvr-rr-" + domain, Domain: domain, From: from, Targets: targets}
}

// corporate starts a server that resolves every name to the same address.
func (l *lab) corporate(at, address string) {
	l.net.peers[at] = func(c net.Conn) {
		defer c.Close()
		conn := &dns.Conn{Conn: c}
		q, err := conn.ReadMsg()
		if err != nil {
			return
		}
		m := new(dns.Msg).SetReply(q)
		m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: 60}, A: net.ParseIP(address)}}
		_ = conn.WriteMsg(m)
	}
}

// The most specific rule decides. Private zones exempt their names from the rules of wider
// domains, and a rule wins against a zone of the same name (Route 53 Developer Guide, "How
// Resolver determines whether the domain name in a query matches any rules").
func TestForwardRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		l.corporate("192.0.2.53:53", "192.0.2.1")
		corporate := &dnsv1.ForwardTarget{Address: "192.0.2.53:53"}
		inbound := &dnsv1.ForwardTarget{Address: "10.7.1.53:53", Vpc: "vpc-7"}
		l.hosted("instant", private1, opening("www 60 A 10.0.0.1")...)
		l.vpc(7, func(v *dnsv1.Vpc) {
			privateDNS("10.7.1.10")(v)
			v.InboundAddresses = []string{"10.7.1.53"}
		})
		later := l.now().Add(time.Hour)
		l.vpc(8, func(v *dnsv1.Vpc) {
			associated(private1)(v)
			v.ForwardRules = []*dnsv1.ForwardRule{
				forward(".", 0, corporate), forward("free.test.", 0), forward("late.free.test.", later.UnixNano(), corporate),
				forward(apiZone, 0, inbound),
			}
		})
		l.vpc(9, func(v *dnsv1.Vpc) {
			associated(private1)(v)
			v.ForwardRules = []*dnsv1.ForwardRule{forward(private1.GetName(), 0, corporate)}
		})
		ruled, same := inVPC(8, 1), inVPC(9, 1)
		l.expect(ruled, "host.corp.test.", "192.0.2.1 60")
		l.expect(ruled, "free.test.", "REFUSED")          // a SYSTEM rule
		l.expect(ruled, "www.example.com.", "10.0.0.1 0") // a private zone below the domain of the rule
		l.expect(same, "www.example.com.", "192.0.2.1 60")
		l.expect(inVPC(7, 1), "host.corp.test.", "REFUSED")
		// The inbound endpoint resolves the private names of its VPC, both for VPCs and for other clients.
		l.expect(ruled, "abc."+apiZone, "10.7.1.10 0")
		l.expect(vantage{"127.7.1.53:4753", "127.0.0.1"}, "abc."+apiZone, "10.7.1.10 0")
		l.expect(ruled, "x.late.free.test.", "REFUSED")
		l.until(later)
		l.expect(ruled, "x.late.free.test.", "192.0.2.1 60")
	})
}

// Rules that form a cycle cause a failure, not an endless series of queries.
func TestForwardingInACircle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		for octet, to := range map[int]string{7: "vpc-8", 8: "vpc-7"} {
			l.vpc(octet, func(v *dnsv1.Vpc) {
				v.ForwardRules = []*dnsv1.ForwardRule{forward("corp.test.", 0, &dnsv1.ForwardTarget{Address: "10.0.0.1:53", Vpc: to})}
			})
		}
		l.expect(inVPC(7, 1), "a.corp.test.", "SERVFAIL")
	})
}

// A target that does not respond leaves time to try the next target.
func TestSecondTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		l.net.peers["192.0.2.53:53"] = func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }
		l.corporate("192.0.2.54:53", "192.0.2.2")
		l.vpc(7, func(v *dnsv1.Vpc) {
			v.ForwardRules = []*dnsv1.ForwardRule{forward("corp.test.", 0, &dnsv1.ForwardTarget{Address: "192.0.2.53:53"}, &dnsv1.ForwardTarget{Address: "192.0.2.54:53"})}
		})
		l.expect(inVPC(7, 1), "a.corp.test.", "192.0.2.2 60")
	})
}
