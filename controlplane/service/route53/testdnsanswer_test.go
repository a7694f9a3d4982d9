package route53

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/dnschange"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

func TestTestDNSAnswer(t *testing.T) {
	l := newZoneLab(t)
	l.Profile("aws")
	id := l.makeZone("example.com", "")
	l.Now = l.Now.Add(time.Hour)
	ask := func(name, rtype, resolver string) string {
		t.Helper()
		req := &route53v1.TestDNSAnswerRequest{Hostedzoneid: &id, Recordname: &name, Recordtype: &rtype}
		if resolver != "" {
			req.Resolverip = &resolver
		}
		answer, err := l.TestDNSAnswer(l.Ctx(), req)
		a := servicetest.Must(t, answer, err)
		return strings.TrimSpace(a.GetResponseCode() + " " + strings.Join(a.GetRecordData(), ","))
	}
	// Commit an endpoint's name directly, as the target of an alias.
	l.Cluster.Put(l.T, dnschange.Record(&statev1.DnsChange{
		Id: "C1", Profile: "instant", Region: servicetest.Region, Attempts: []int64{l.Now.UnixNano()},
		Records: []*statev1.RecordChange{{Name: "vpce-1-x.execute-api.us-west-2.vpce.amazonaws.com.", Type: "A", After: &statev1.RRset{Ttl: 60, Addresses: []string{"10.0.0.7"}}}},
	}))
	l.mustChange(id, "CREATE www.example.com 300 A 192.0.2.1|192.0.2.2", `CREATE t.example.com 1 TXT "a" "b"`, "CREATE c.example.com 1 CNAME www.example.com",
		"CREATE e.example.com ALIAS A Z1YSA3EXCYUU9Z vpce-1-x.execute-api.us-west-2.vpce.amazonaws.com", "CREATE sub.example.com 1 NS ns.elsewhere.test")
	if got := ask("www.example.com", "A", ""); got != "NXDOMAIN" {
		t.Errorf("at once: %s", got)
	}
	// Resolvers ask different authorities, which show the change at different times.
	seen := map[string]bool{}
	for range 300 {
		l.Now = l.Now.Add(time.Second)
		var now []string
		for i := range 8 {
			now = append(now, ask("www.example.com", "A", fmt.Sprintf("192.0.2.%d", i)))
		}
		slices.Sort(now)
		seen[strings.Join(slices.Compact(now), " and ")] = true
	}
	const shown = "NOERROR 192.0.2.1,192.0.2.2"
	if !seen["NXDOMAIN"] || !seen[shown] || !seen[shown+" and NXDOMAIN"] && !seen["NOERROR 192.0.2.1,192.0.2.2 and NXDOMAIN"] && !seen["NXDOMAIN and "+shown] {
		t.Errorf("seen %v", seen)
	}
	for _, c := range []struct{ name, rtype, want string }{
		{"WWW.example.com.", "AAAA", "NOERROR"}, {"t.example.com", "TXT", `NOERROR "a" "b"`}, {"c.example.com", "A", "NOERROR www.example.com."},
		{"e.example.com", "A", "NOERROR 10.0.0.7"}, {"x.sub.example.com", "A", "NOERROR"}, {"nothing.example.com", "A", "NXDOMAIN"},
	} {
		if got := ask(c.name, c.rtype, ""); got != c.want {
			t.Errorf("%s %s: %s, want %s", c.name, c.rtype, got, c.want)
		}
	}
	// Faults that affect how authorities answer.
	l.Cluster.Put(l.T, &statev1.Record{Key: global(service.Caller{}, statev1.Type_TYPE_DNS_FAULT, "f").Proto(), Value: &statev1.Record_DnsFault{DnsFault: &statev1.DnsFault{Id: "f", Kind: "dns-down", Place: "ns1"}}})
	answer, err := l.TestDNSAnswer(l.Ctx(), &route53v1.TestDNSAnswerRequest{Hostedzoneid: &id, Recordname: new("www.example.com"), Recordtype: new("A")})
	if a := servicetest.Must(t, answer, err); a.GetNameserver() != "ns2.dns.postern.internal" || a.GetResponseCode() != "NOERROR" {
		t.Errorf("with ns1 down: %v", a)
	}
	l.Cluster.Put(l.T, &statev1.Record{Key: global(service.Caller{}, statev1.Type_TYPE_DNS_FAULT, "f").Proto(), Value: &statev1.Record_DnsFault{DnsFault: &statev1.DnsFault{Id: "f", Kind: "dns-servfail"}}})
	if got := ask("www.example.com", "A", ""); got != "SERVFAIL" {
		t.Errorf("while all fail: %s", got)
	}
	private := l.makeZone("corp.example", l.makeVPC())
	for name, req := range map[string]*route53v1.TestDNSAnswerRequest{
		"a private zone":  {Hostedzoneid: &private, Recordname: new("corp.example"), Recordtype: new("A")},
		"another name":    {Hostedzoneid: &id, Recordname: new("example.org"), Recordtype: new("A")},
		"a type":          {Hostedzoneid: &id, Recordname: new("example.com"), Recordtype: new("ANY")},
		"a resolver":      {Hostedzoneid: &id, Recordname: new("example.com"), Recordtype: new("A"), Resolverip: new("resolver")},
		"no name":         {Hostedzoneid: &id, Recordtype: new("A")},
		"a client subnet": {Hostedzoneid: &id, Recordname: new("example.com"), Recordtype: new("A"), Edns0Clientsubnetip: new("x")},
	} {
		_, err := l.TestDNSAnswer(l.Ctx(), req)
		t.Run(name, func(t *testing.T) { servicetest.WantCode(t, err, "InvalidInput") })
	}
}
