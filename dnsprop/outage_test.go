package dnsprop

import (
	"testing"
	"testing/synctest"

	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

const lostZone = "zone us-west-2a down"

// Under an outage, the real query, its explanation and its routing agree.
func TestForwardingUnderOutages(t *testing.T) {
	const name = "abc." + apiZone
	inbound := &dnsv1.ForwardTarget{Address: "10.7.2.53:53", Vpc: "vpc-7"}
	lost := &dnsv1.ForwardTarget{Address: "10.7.1.53:53", Assigned: true, Outage: lostZone}
	server := &dnsv1.ForwardTarget{Address: "10.7.2.9:53", Assigned: true, Server: "127.7.2.9:40053", From: "127.8.1.5"}
	for _, row := range []struct {
		name     string
		targets  []*dnsv1.ForwardTarget
		region   string
		resolved string
		// explained is "" if the explanation must leave the result open.
		explained string
		outage    string
	}{
		{name: "one target is left", targets: []*dnsv1.ForwardTarget{lost, inbound}, resolved: "10.7.1.10 0", explained: "10.7.1.10"},
		{name: "a server is left", targets: []*dnsv1.ForwardTarget{lost, server}, resolved: "192.0.2.1 60"},
		{name: "no target is left", targets: []*dnsv1.ForwardTarget{lost}, resolved: "SERVFAIL", explained: "SERVFAIL", outage: lostZone},
		{
			name: "the client's region is lost", targets: []*dnsv1.ForwardTarget{inbound}, region: "region us-west-2 down",
			resolved: "silence", explained: "silence", outage: "region us-west-2 down",
		},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab(t, "instant")
				l.corporate(server.GetServer(), "192.0.2.1")
				l.vpc(7, privateDNS("10.7.1.10"))
				l.vpc(8, func(v *dnsv1.Vpc) {
					v.ForwardRules = []*dnsv1.ForwardRule{forward(apiZone, 0, row.targets...)}
					v.Outage = row.region
				})
				l.expect(inVPC(8, 1), name, row.resolved)

				question := &dnsv1.Question{Name: name, Place: "vpc-8/us-west-2a", FollowRules: true, Routing: true}
				answer := l.srv.Explain(question).GetPlaces()[0]
				outcome := answer.GetOutcomes()[0]
				explained := ""
				if outcome.GetResult() != nil {
					explained = answered(outcome.GetResult())
				}
				if outage := outcome.GetLinks()[0].GetOutage(); explained != row.explained || outage != row.outage {
					t.Errorf("explained %q by the outage %q, want %q and %q", explained, outage, row.explained, row.outage)
				}
				if row.region != "" {
					return
				}
				forwardings := answer.GetRouting().GetForwardings()
				if len(forwardings) != 1 || forwardings[0].GetOutage() != row.outage || forwardings[0].GetFails() != (row.outage != "") {
					t.Errorf("the routing has the forwardings %v, want one with the outage %q", forwardings, row.outage)
				}
			})
		})
	}
}

// A survey follows the rules behind every record of a routing policy, and shows which record leads to a broken rule.
func TestRoutingThroughBrokenRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		l.vpc(7, func(v *dnsv1.Vpc) {
			lost := &dnsv1.ForwardTarget{Address: "10.9.1.53:53", Assigned: true, Outage: lostZone}
			v.ForwardRules = []*dnsv1.ForwardRule{forward("corp.test.", 0, lost)}
		})
		l.route("up", "A", "1 2.0.0.2")
		l.route("api", "CNAME", "PRIMARY api.corp.test.", "SECONDARY up.example.com.")
		l.fakeChecks()
		l.expectRouting(routedName, "vpc-7/us-west-2a", "settled=true [api.corp.test]>[api.corp.test] [2.0.0.2]>[]")
	})
}

// An outage silences an inbound endpoint for the clients that query it directly.
func TestInboundEndpointUnderOutages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, "instant")
		install := func(outages ...*dnsv1.InboundOutage) {
			l.vpc(7, func(v *dnsv1.Vpc) {
				privateDNS("10.7.1.10")(v)
				v.InboundAddresses = []string{"10.7.1.53", "10.7.2.53"}
				v.InboundOutages = outages
			})
		}
		const name = "abc." + apiZone
		install(&dnsv1.InboundOutage{Address: "10.7.1.53"}, &dnsv1.InboundOutage{Address: "10.7.2.53", Source: "127.8.1.5"})
		l.expect(vantage{"127.7.1.53:4753", "127.255.0.10"}, name, "silence")
		l.expect(vantage{"127.7.2.53:4753", "127.8.1.5"}, name, "silence")
		l.expect(vantage{"127.7.2.53:4753", "127.255.0.10"}, name, "10.7.1.10 0")
		install()
		l.expect(vantage{"127.7.1.53:4753", "127.255.0.10"}, name, "10.7.1.10 0")
	})
}
