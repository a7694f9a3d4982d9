package dnsprop

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

func TestDegradedNameServers(t *testing.T) {
	const (
		name    = "abc." + apiZone
		delay   = 20 * time.Millisecond
		queries = 1000
	)
	for _, row := range []struct {
		fault *statev1.DnsFault
		// direct and resolved are the affected shares at ns1, and at a resolver that does not cache the name.
		direct, resolved float64
	}{
		{&statev1.DnsFault{Kind: "dns-servfail-30%", Place: "ns1"}, 0.3, 0},
		{&statev1.DnsFault{Kind: "dns-down-70%"}, 0.7, math.Pow(0.7, 4)},
		{&statev1.DnsFault{Kind: "dns-slow", Lag: int64(delay), Place: "ns2"}, 0, 0.25},
		{&statev1.DnsFault{Kind: "dns-slow-30%", Lag: int64(delay)}, 0.3, 0.3},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLab(t, "instant")
			l.set(name, "10.7.1.10")
			l.vpc(7, privateDNS("10.7.1.10"))
			l.fault(row.fault)
			for at, want := range map[vantage]float64{ns(1): row.direct, inVPC(7, 1): row.resolved} {
				affected := 0.0
				for range queries {
					began := time.Now()
					answer := l.ask(at, name, dns.TypeA)
					if answer == nil || answer.Rcode == dns.RcodeServerFailure || time.Since(began) == delay {
						affected++
					}
				}
				if got := affected / queries; math.Abs(got-want) > 6*math.Sqrt(want*(1-want)/queries) {
					t.Errorf("%s affects %.3f of the queries at %s, want %.3f", row.fault.GetId(), got, at.server, want)
				}
			}
			outcome := l.srv.Explain(&dnsv1.Question{Name: name, Place: "vpc-7/us-west-2a"}).GetPlaces()[0].GetOutcomes()[0]
			if answered(outcome.GetResult()) != "10.7.1.10" || len(outcome.GetLinks()[0].GetFaults()) == 0 {
				t.Errorf("under %s, the explanation is %v, want the address and the fault", row.fault.GetId(), outcome)
			}
		})
	}
}
