package dnsfeed

import (
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	resolverv1 "github.com/posternhq/postern/proto/postern/route53resolver/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// resolverEndpoint returns an inbound endpoint of the VPC with the address 10.7.1.i.
func resolverEndpoint(i int) *statev1.Record {
	id := fmt.Sprintf("rslvr-in-%d", i)
	return &statev1.Record{Key: key(statev1.Type_TYPE_RESOLVER_ENDPOINT, id), Value: &statev1.Record_ResolverEndpoint{ResolverEndpoint: &statev1.ResolverEndpoint{
		Endpoint:  &resolverv1.ResolverEndpoint{Id: &id, Direction: proto.String("INBOUND"), HostVpcId: proto.String(vpcID)},
		Addresses: []*resolverv1.IpAddressResponse{{Ip: proto.String(fmt.Sprintf("10.7.1.%d", i))}},
	}}}
}

func resolverInterface(vpc, address string) *statev1.Record {
	k := state.KeyOf(key(statev1.Type_TYPE_NETWORK_INTERFACE, vpc+"/eni-"+address))
	return state.NewRecord(k, &ec2v1.NetworkInterface{VpcId: &vpc, PrivateIpAddress: &address})
}

func resolverRule(i int, target string) *statev1.Record {
	id := fmt.Sprintf("rslvr-rr-%d", i)
	return &statev1.Record{Key: key(statev1.Type_TYPE_RESOLVER_RULE, id), Value: &statev1.Record_ResolverRule{ResolverRule: &statev1.ResolverRule{
		Rule: &resolverv1.ResolverRule{Id: &id, DomainName: proto.String("corp.test."), TargetIps: []*resolverv1.TargetAddress{{Ip: &target, Port: proto.Int32(53)}}},
	}}}
}

func ruleAssociation(i, rule int) *statev1.Record {
	id := fmt.Sprintf("rslvr-rrassoc-%d", i)
	return &statev1.Record{Key: key(statev1.Type_TYPE_RESOLVER_RULE_ASSOCIATION, vpcID+"/"+id), Value: &statev1.Record_ResolverRuleAssociation{ResolverRuleAssociation: &statev1.ResolverRuleAssociation{
		Association: &resolverv1.ResolverRuleAssociation{Id: &id, ResolverRuleId: proto.String(fmt.Sprintf("rslvr-rr-%d", rule)), VpcId: proto.String(vpcID)}, ReadyAt: 9,
	}}}
}

// The VPC receives its rules, including the VPC that each target belongs to.
func TestForwardRules(t *testing.T) {
	w := newWorld(t)
	w.put(vpc(), resolverRule(1, "10.7.1.3"), ruleAssociation(1, 1))
	w.update()
	rules := func() *dnsv1.Vpc {
		t.Helper()
		m := new(dnsv1.Vpc)
		if err := proto.Unmarshal(w.has["vpc/"+vpcID].Body, m); err != nil {
			t.Fatal(err)
		}
		return m
	}
	want := &dnsv1.ForwardRule{Id: "rslvr-rr-1", Domain: "corp.test.", From: 9, Targets: []*dnsv1.ForwardTarget{{Address: "10.7.1.3:53"}}}
	if got := rules().GetForwardRules(); len(got) != 1 || !proto.Equal(got[0], want) {
		t.Errorf("%v, want %v", got, want)
	}
	w.put(resolverEndpoint(3), resolverInterface(vpcID, "10.7.1.3"))
	w.update()
	want.Targets[0].Vpc = vpcID
	if m := rules(); !proto.Equal(m.GetForwardRules()[0], want) || len(m.GetInboundAddresses()) != 1 {
		t.Errorf("%v, want %v", m, want)
	}
}

// In strict mode, a rule reaches no inbound endpoint to which its outbound endpoint has no route.
func TestStrictForwardingNeedsRoute(t *testing.T) {
	const far = "vpc-0b"
	farVPC := vpc()
	farVPC.Key.Id = far
	farVPC.GetVpc().Vpc = &ec2v1.Vpc{VpcId: new(far), CidrBlock: new("10.8.0.0/16")}
	outbound := resolverEndpoint(4)
	outbound.GetResolverEndpoint().Endpoint = &resolverv1.ResolverEndpoint{Direction: new("OUTBOUND"), HostVpcId: new(far)}
	outbound.GetResolverEndpoint().Addresses[0].Ip = new("10.8.1.4")
	rule := resolverRule(1, "10.7.1.3")
	rule.GetResolverRule().Rule.ResolverEndpointId = &outbound.Key.Id
	w := newWorld(t)
	w.put(vpc(), farVPC, rule, ruleAssociation(1, 1), resolverEndpoint(3), outbound,
		resolverInterface(vpcID, "10.7.1.3"), resolverInterface(far, "10.8.1.4"))
	for _, c := range []struct {
		strict bool
		want   *dnsv1.ForwardTarget
	}{
		{false, &dnsv1.ForwardTarget{Address: "10.7.1.3:53", Vpc: vpcID}},
		{true, &dnsv1.ForwardTarget{Address: "10.7.1.3:53", Assigned: true}},
	} {
		w.put(state.NewRecord(state.SettingsKey(), &statev1.Settings{Strict: c.strict}))
		w.update()
		m := new(dnsv1.Vpc)
		if err := proto.Unmarshal(w.has["vpc/"+vpcID].Body, m); err != nil {
			t.Fatal(err)
		}
		if got := m.GetForwardRules()[0].GetTargets()[0]; !proto.Equal(got, c.want) {
			t.Errorf("strict %v: target %v, want %v", c.strict, got, c.want)
		}
	}
}

// Queries that would time out on AWS reach neither an inbound endpoint nor the real network.
func TestTargetThatDoesNotListen(t *testing.T) {
	outbound := resolverEndpoint(4)
	outbound.GetResolverEndpoint().Endpoint.Direction = new("OUTBOUND")
	for _, c := range []struct {
		ip     string
		port   int32
		strict bool
		want   *dnsv1.ForwardTarget
	}{
		{"10.7.1.3", 53, true, &dnsv1.ForwardTarget{Address: "10.7.1.3:53", Vpc: vpcID}},
		{"10.7.1.3", 5353, false, &dnsv1.ForwardTarget{Address: "10.7.1.3:5353", Assigned: true}},
		{"10.7.1.200", 53, false, &dnsv1.ForwardTarget{Address: "10.7.1.200:53"}},
		{"10.7.1.200", 53, true, &dnsv1.ForwardTarget{Address: "10.7.1.200:53", Assigned: true}},
		{"192.0.2.53", 53, true, &dnsv1.ForwardTarget{Address: "192.0.2.53:53"}},
	} {
		rule := resolverRule(1, c.ip)
		rule.GetResolverRule().Rule.TargetIps[0].Port = &c.port
		rule.GetResolverRule().Rule.ResolverEndpointId = &outbound.Key.Id
		w := newWorld(t)
		w.put(vpc(), rule, ruleAssociation(1, 1), resolverEndpoint(3), outbound,
			resolverInterface(vpcID, "10.7.1.3"), resolverInterface(vpcID, "10.7.1.4"),
			state.NewRecord(state.SettingsKey(), &statev1.Settings{Strict: c.strict}))
		w.update()
		m := new(dnsv1.Vpc)
		if err := proto.Unmarshal(w.has["vpc/"+vpcID].Body, m); err != nil {
			t.Fatal(err)
		}
		if got := m.GetForwardRules()[0].GetTargets()[0]; !proto.Equal(got, c.want) {
			t.Errorf("strict %v: target %v, want %v", c.strict, got, c.want)
		}
	}
}
