package dnsprop

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/miekg/dns"

	"github.com/posternhq/postern/dnsprop/zone"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

const routedName = "api.example.com."

// route commits a group of records to the public zone. A member is "POLICY VALUE [CHECK]", where POLICY is a failover
// role, a weight, a region or "multi". A value that begins with ">" is an alias that evaluates its target's health. The
// members' identifiers are a, b, c and so on.
func (l *lab) route(label, rtype string, members ...string) {
	l.t.Helper()
	group := &statev1.RRset{}
	for i, member := range members {
		words := append(strings.Fields(member), "")
		set := rr(public1, label+" 60 "+rtype+" "+words[1]).GetAfter()
		if target, ok := strings.CutPrefix(words[1], ">"); ok {
			set = &statev1.RRset{Alias: target, EvaluateTargetHealth: true}
		}
		set.HealthCheckId = words[2]
		set.Routing = parsePolicy(words[0])
		set.Routing.SetIdentifier = string(rune('a' + i))
		group.Members = append(group.Members, set)
	}
	c := l.change("unused.")
	c.Change.Profile = "instant"
	c.Change.Zone = public1
	c.Change.Records = append(hostedRecords(public1, opening()...),
		&statev1.RecordChange{Name: label + ".example.com.", Type: rtype, After: group})
	l.put(c)
}

func parsePolicy(word string) *statev1.RoutingPolicy {
	var weight uint32
	switch _, err := fmt.Sscan(word, &weight); {
	case err == nil:
		return &statev1.RoutingPolicy{Policy: &statev1.RoutingPolicy_Weight{Weight: weight}}
	case word == "multi":
		return &statev1.RoutingPolicy{Policy: &statev1.RoutingPolicy_MultiValue{MultiValue: true}}
	case word == zone.Primary || word == zone.Secondary:
		return &statev1.RoutingPolicy{Policy: &statev1.RoutingPolicy_Failover{Failover: word}}
	}
	return &statev1.RoutingPolicy{Policy: &statev1.RoutingPolicy_Region{Region: word}}
}

// fakeChecks makes the health check "bad" unhealthy, and the check "new" unsettled.
func (l *lab) fakeChecks() {
	synctest.Wait()
	set := *l.srv.zones.Load()
	set.Checks = map[string]zone.CheckStatus{"bad": {Timeline: zone.Timeline{{}}, Settled: true}, "new": {}}
	l.srv.zones.Store(&set)
}

// draw returns the addresses in each of n answers for routedName.
func (l *lab) draw(at vantage, n int) []string {
	var answers []string
	for range n {
		var addresses []string
		for _, record := range l.ask(at, routedName, dns.TypeA).Answer {
			if a, ok := record.(*dns.A); ok {
				addresses = append(addresses, a.A.String())
			}
		}
		answers = append(answers, strings.Join(addresses, " "))
	}
	return answers
}

func (l *lab) routing(name, place string) *dnsv1.Routing {
	return l.srv.Explain(&dnsv1.Question{Name: name, Place: place, Routing: true, FollowRules: true}).GetPlaces()[0].GetRouting()
}

// expectRouting checks whether a name's routing is settled, and all and the selected addresses of each candidate.
func (l *lab) expectRouting(name, place, want string) {
	l.t.Helper()
	routing := l.routing(name, place)
	got := fmt.Sprint("settled=", routing.GetSettled())
	for _, c := range routing.GetCandidates() {
		got += fmt.Sprintf(" %v>%v", c.GetAddresses(), c.GetSelected())
	}
	if got != want {
		l.t.Errorf("the routing of %s at %s is %s, want %s", name, place, got, want)
	}
}

func distinctWords(lines []string) string {
	return strings.Join(slices.Compact(slices.Sorted(strings.FieldsSeq(strings.Join(lines, " ")))), " ")
}

// Real answers, the outcomes of an explanation and the selected candidates all have the same addresses.
func TestRoutingPolicies(t *testing.T) {
	for _, row := range []struct{ name, rtype, members, want string }{
		{"healthy primary", "A", "SECONDARY 1.0.0.2, PRIMARY 1.0.0.1 good", "1.0.0.1"},
		{"unhealthy primary", "A", "PRIMARY 1.0.0.1 bad, SECONDARY 1.0.0.2", "1.0.0.2"},
		{"both unhealthy", "A", "SECONDARY 1.0.0.2 bad, PRIMARY 1.0.0.1 bad", "1.0.0.1"},
		{"weights", "A", "1 1.0.0.1, 2 1.0.0.2, 0 1.0.0.3, 9 1.0.0.4 bad", "1.0.0.1 1.0.0.2"},
		{"weight 0 as a standby", "A", "1 1.0.0.1 bad, 0 1.0.0.2", "1.0.0.2"},
		{"all weights 0", "A", "0 1.0.0.1, 0 1.0.0.2", "1.0.0.1 1.0.0.2"},
		{"no healthy weight", "A", "1 1.0.0.1 bad, 0 1.0.0.2 bad", "1.0.0.1"},
		{"nearest region", "A", "us-west-2 1.0.0.1, eu-west-1 1.0.0.2, us-east-1 1.0.0.3", "1.0.0.2"},
		{"next region", "A", "us-west-2 1.0.0.1, eu-west-1 1.0.0.2 bad, us-east-1 1.0.0.3", "1.0.0.3"},
		{"multivalue", "A", "multi 1.0.0.1, multi 1.0.0.2 bad, multi 1.0.0.3", "1.0.0.1 1.0.0.3"},
		{"healthy group", "A", "PRIMARY >up.example.com., SECONDARY 1.0.0.2", "2.0.0.2 2.0.0.3"},
		{"healthy group, failed check", "A", "PRIMARY >up.example.com. bad, SECONDARY 1.0.0.2", "1.0.0.2"},
		{"unhealthy group", "A", "PRIMARY >down.example.com., SECONDARY 1.0.0.2", "1.0.0.2"},
		{"loop", "A", "1 >api.example.com., 1 >api.example.com.", ""},
		{"CNAMEs", "CNAME", "1 up.example.com., 1 down.example.com.", "2.0.0.2 2.0.0.3 3.0.0.1"},
		{"alias of a CNAME", "CNAME", "PRIMARY >canonical.example.com., SECONDARY up.example.com.", "3.0.0.1"},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, "instant")
				l.vpc(7, func(v *dnsv1.Vpc) { v.Region = "eu-central-1" })
				l.route("up", "A", "1 2.0.0.1 bad", "1 2.0.0.2", "1 2.0.0.3")
				l.route("down", "A", "1 3.0.0.1 bad")
				l.route("canonical", "CNAME", "1 down.example.com.")
				l.route("api", row.rtype, strings.Split(row.members, ", ")...)
				l.fakeChecks()
				seen := map[string][]string{"answers": l.draw(inVPC(7, 1), 60), "outcomes": nil, "selected candidates": nil}
				for _, o := range l.explain(routedName, "A", "vpc-7/us-west-2a").GetOutcomes() {
					for _, record := range o.GetResult().GetRecords() {
						_, address, _ := strings.Cut(record, " IN A ")
						seen["outcomes"] = append(seen["outcomes"], address)
					}
				}
				for _, c := range l.routing(routedName, "vpc-7").GetCandidates() {
					seen["selected candidates"] = append(seen["selected candidates"], c.GetSelected()...)
				}
				for _, source := range slices.Sorted(maps.Keys(seen)) {
					if got := distinctWords(seen[source]); got != row.want {
						t.Errorf("the %s have the addresses %q, want %q", source, got, row.want)
					}
				}
			})
		})
	}
}

func TestDrawsFollowWeightsAndSeed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		draws := func(seed uint64) string {
			l := newLab(t, "instant")
			l.install(resource("settings", &dnsv1.Settings{Profile: "instant", Seed: seed}))
			l.route("api", "A", "1 1.0.0.1", "3 1.0.0.2")
			l.explain(routedName, "A", "ns1")
			return strings.Join(l.draw(ns(1), 1000), " ")
		}
		first := draws(1)
		if n := strings.Count(first, "1.0.0.1"); n < 200 || n > 300 {
			t.Errorf("a quarter of the weight got %d of 1000 answers, want about 250", n)
		}
		if same, other := draws(1) == first, draws(2) == first; !same || other {
			t.Errorf("the draws repeat with the same seed: %t, and with another seed: %t, want true and false", same, other)
		}
	})
}

func TestMultivalueAnswersWithEightRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		var members []string
		for i := range 10 {
			members = append(members, fmt.Sprint("multi 1.0.0.", i))
		}
		l.route("api", "A", members...)
		answers := l.draw(ns(1), 20)
		if one, all := strings.Fields(answers[0]), strings.Fields(distinctWords(answers)); len(one) != 8 || len(all) != 10 {
			t.Errorf("one answer has %v and all answers have %v, want 8 and 10 addresses", one, all)
		}
	})
}

func TestResolverCachesOneDraw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "aws")
		l.route("api", "A", "1 1.0.0.1", "1 1.0.0.2")
		if got := slices.Compact(l.draw(internet, 20)); len(got) != 1 {
			t.Errorf("within the TTL, the answers are %v, want the same one", got)
		}
		for allDraws, want := range map[bool]int{false: 1, true: 2} {
			got := l.srv.Explain(&dnsv1.Question{Name: routedName, Place: "public", AllDraws: allDraws}).GetPlaces()[0]
			if len(got.GetOutcomes()) != want {
				t.Errorf("with AllDraws %t, the explanation is %v, want %d outcomes", allDraws, got, want)
			}
		}
	})
}

func TestOutageOfAliasTargetPassesThroughCaches(t *testing.T) {
	for kind, target := range map[string]string{"endpoint": aliasName, "regional domain name": "d-abc." + apiZone} {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, "aws")
				l.vpc(7, func(v *dnsv1.Vpc) {
					only := &dnsv1.ServiceInterface{Id: "eni-1", Zone: "us-west-2a", Address: "10.7.1.10"}
					v.Services = []*dnsv1.Service{{Id: vpce, Interfaces: []*dnsv1.ServiceInterface{only}}}
				})
				l.route("api", "A", "PRIMARY >"+target, "SECONDARY 1.0.0.2")
				created := l.set(target, "10.7.1.10")
				l.expectRouting(routedName, "public", "settled=false []>[] [1.0.0.2]>[]")
				l.until(insync(t, created))
				l.expectRouting(routedName, "public", "settled=true [10.7.1.10]>[10.7.1.10] [1.0.0.2]>[]")

				outages := []*outagev1.Outage{{Region: region, Share: 1}}
				l.install(resource("settings", &dnsv1.Settings{Profile: "aws", Regions: l.regions, Outages: outages}))
				detected := l.now().Add(30 * time.Second)
				l.expectRouting(routedName, "public", "settled=false [10.7.1.10]>[10.7.1.10] [1.0.0.2]>[]")
				changes := time.Unix(0, l.explain(routedName, "A", "ns1").GetChangesAt())
				l.until(changes.Add(-time.Second))
				l.expect(internet, routedName, "10.7.1.10 60")
				l.until(changes)
				l.expect(ns(1), routedName, "1.0.0.2 60")
				l.expect(internet, routedName, "10.7.1.10 59")

				routing := l.routing(routedName, "public")
				if routing.GetDetectedAt() != detected.UnixNano() || routing.GetTtl() != int64(time.Minute) {
					t.Errorf("the routing is %v, want the detection at %d and a TTL of a minute", routing, detected.UnixNano())
				}
				l.until(time.Unix(0, routing.GetShownAt()))
				l.expectRouting(routedName, "public", "settled=true [10.7.1.10]>[] [1.0.0.2]>[1.0.0.2]")
			})
		})
	}
}

func TestRoutingFollowsRulesAndPrivateDNS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		l.vpc(7, privateDNS("10.7.1.10"))
		l.vpc(8, func(v *dnsv1.Vpc) {
			v.Region = "eu-west-1"
			v.ForwardRules = []*dnsv1.ForwardRule{forward(".", 0, &dnsv1.ForwardTarget{Address: "10.7.1.53:53", Vpc: "vpc-7"})}
		})
		l.hosted("instant", public1, opening("www 60 CNAME abc."+apiZone)...)
		l.route("api", "A", "eu-west-1 1.0.0.1 new", "us-west-2 1.0.0.2")
		l.fakeChecks()
		l.expectRouting("www.example.com", "vpc-8", "settled=true [10.7.1.10]>[10.7.1.10]")
		l.expectRouting(routedName, "vpc-8", "settled=false [1.0.0.1]>[] [1.0.0.2]>[1.0.0.2]")
		l.expect(inVPC(8, 1), routedName, "1.0.0.2 0")
	})
}

// A resolver and a name server both list each link of the selected chain with its own TTL, and know its last change.
func TestRoutingListsParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		l.profile = "aws"
		l.settings()
		l.vpc(7, func(*dnsv1.Vpc) {})
		l.route("api", "A", "PRIMARY 1.0.0.1 bad", "SECONDARY 1.0.0.2")
		time.Sleep(time.Minute)
		changed := l.hosted("instant", public1, "www 300 CNAME "+routedName).GetChange().GetAttempts()[0]
		l.fakeChecks()
		want := []string{
			"www.example.com. [api.example.com.] 5m0s",
			"api.example.com. [1.0.0.2] 1m0s",
		}
		for _, place := range []string{"vpc-7/us-west-2a", "ns1"} {
			var got []string
			routing := l.routing("www.example.com.", place)
			if routing.GetDetectedAt() != changed {
				t.Errorf("the last change at %s was at %d, want %d", place, routing.GetDetectedAt(), changed)
			}
			for _, p := range routing.GetParts() {
				got = append(got, fmt.Sprintf("%s %v %v", p.GetName(), p.GetValues(), time.Duration(p.GetTtl())))
			}
			if !slices.Equal(got, want) {
				t.Errorf("parts at %s: got %q, want %q", place, got, want)
			}
		}
	})
}
