package dnsprop

import (
	"net"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/internal/netx"
)

// Servers differ in how they echo the question.
func TestForwarderAccepts(t *testing.T) {
	for _, c := range []struct {
		name  string
		reply func(*dns.Msg)
		want  int
	}{
		{"another letter case", func(m *dns.Msg) { m.Question[0].Name = strings.ToLower(m.Question[0].Name) }, dns.RcodeSuccess},
		{"no question in an error", func(m *dns.Msg) { m.Question, m.Rcode = nil, dns.RcodeRefused }, dns.RcodeRefused},
	} {
		t.Run(c.name, func(t *testing.T) {
			packets, err := net.ListenPacket("udp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			target := &dns.Server{PacketConn: packets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, r *dns.Msg) {
				// An answer to another question comes first, and is ignored.
				other := new(dns.Msg).SetReply(r)
				other.Question = []dns.Question{{Name: "other.example.", Qtype: dns.TypeA, Qclass: dns.ClassINET}}
				_ = w.WriteMsg(other)
				m := new(dns.Msg).SetReply(r)
				c.reply(m)
				_ = w.WriteMsg(m)
			})}
			go func() { _ = target.ActivateAndServe() }()
			defer packets.Close()
			question := new(dns.Msg).SetQuestion("Db.Example.", dns.TypeA)
			got, err := forwarder{network: netx.Host(), address: packets.LocalAddr().String()}.exchange(t.Context(), question)
			if err != nil || got.Rcode != c.want || len(got.Question) == 1 && got.Question[0].Name == "other.example." {
				t.Errorf("got %v, %v", got, err)
			}
		})
	}
}
