package trace

import (
	"fmt"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/state"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	lambdav1 "github.com/posternhq/postern/proto/postern/lambda/v1"
	outagev1 "github.com/posternhq/postern/proto/postern/outage/v1"
	resolverv1 "github.com/posternhq/postern/proto/postern/route53resolver/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// zonedLab has a VPC with the subnet 10.1.N.0/24 in the Nth of the zones a, b and c, and an open default security group.
type zonedLab struct {
	*lab
	t       *testing.T
	vpc     string
	group   string
	subnets []string
}

func newZonedLab(t *testing.T) *zonedLab {
	l := &zonedLab{lab: newLab(t), t: t}
	l.vpc = l.VPCWithDNS("10.1.0.0/16")
	for i, zone := range []string{"a", "b", "c"} {
		l.subnets = append(l.subnets, l.Subnet(l.vpc, fmt.Sprintf("10.1.%d.0/24", i), "us-west-2"+zone).GetSubnetId())
	}
	filter := &ec2v1.Filter{Name: new("vpc-id"), Values: []string{l.vpc}}
	groups := ok(l.DescribeSecurityGroups(l.Ctx(), &ec2v1.DescribeSecurityGroupsRequest{Filters: []*ec2v1.Filter{filter}}))
	l.group = groups.GetSecurityGroups()[0].GetGroupId()
	return l
}

func (l *zonedLab) key(t statev1.Type, id string) state.Key {
	return state.Key{Type: t, Account: servicetest.Account, Region: servicetest.Region, ID: id}
}

// loseZone replaces the outage in force.
func (l *zonedLab) loseZone(letter string) {
	o := &outagev1.Outage{Fault: "zone " + letter + " down", Zone: "us-west-2" + letter, Share: 1}
	l.Cluster.Put(l.t, state.NewRecord(state.Key{Type: statev1.Type_TYPE_OUTAGE, ID: "zone"}, &outagev1.StoredOutage{Outage: o}))
}

// addInterface creates the interface eni-ADDRESS, where the address is 10.1.ZONE.HOST.
func (l *zonedLab) addInterface(zone, host int) (address string) {
	address = fmt.Sprintf("10.1.%d.%d", zone, host)
	l.Cluster.Put(l.t, state.NewRecord(l.key(statev1.Type_TYPE_NETWORK_INTERFACE, l.vpc+"/eni-"+address), &ec2v1.NetworkInterface{
		NetworkInterfaceId: new("eni-" + address),
		VpcId:              &l.vpc,
		SubnetId:           &l.subnets[zone],
		AvailabilityZone:   new("us-west-2" + "abc"[zone:zone+1]),
		PrivateIpAddress:   &address,
		Groups:             []*ec2v1.GroupIdentifier{{GroupId: &l.group}},
	}))
	return address
}

func (l *zonedLab) addResolverEndpoint(id, direction string, addresses ...string) {
	e := &statev1.ResolverEndpoint{Endpoint: &resolverv1.ResolverEndpoint{Id: &id, Direction: &direction, HostVpcId: &l.vpc}}
	for _, address := range addresses {
		e.Addresses = append(e.Addresses, &resolverv1.IpAddressResponse{Ip: &address})
	}
	l.Cluster.Put(l.t, state.NewRecord(l.key(statev1.Type_TYPE_RESOLVER_ENDPOINT, id), e))
}

func TestRuleForwardsToServer(t *testing.T) {
	l := newZonedLab(t)
	l.addResolverEndpoint("rslvr-out-1", "OUTBOUND", l.addInterface(0, 53), l.addInterface(1, 53))
	address := l.addInterface(2, 9)
	server := &statev1.Server{Ports: []*statev1.ServerPort{{Port: 53, Bind: "127.1.2.9:40053"}}}
	l.Cluster.Put(t, state.NewRecord(l.key(statev1.Type_TYPE_SERVER, l.vpc+"/eni-"+address), server))
	rule := state.NewRecord(l.key(statev1.Type_TYPE_RESOLVER_RULE, "rslvr-rr-1"), &statev1.ResolverRule{
		Rule: &resolverv1.ResolverRule{ResolverEndpointId: new("rslvr-out-1")},
	})
	for zone, want := range map[string]string{"a": "from 10.1.1.53", "b": "from 10.1.0.53", "c": "zone c down"} {
		l.loseZone(zone)
		way := reach.Forwards(l.View(), rule, address, reach.DNSPort)
		sender, stop := way.Sender(l.View())
		got := stop.GetFault()
		if stop == nil {
			got = "from " + sender.Address().String()
		}
		if got != want || way.Server.GetPort() != 40053 {
			t.Errorf("without the zone %s: got %q to %v, want %q to the server's socket", zone, got, way.Server, want)
		}
	}
}

func TestExplainDirectQuery(t *testing.T) {
	l := newZonedLab(t)
	l.addResolverEndpoint("rslvr-in-1", "INBOUND", l.addInterface(1, 53), l.addInterface(2, 53))
	l.loseZone("c")
	for target, want := range map[string]adminv1.Verdict{
		"10.1.1.53:53":  adminv1.Verdict_VERDICT_UNCHECKED,
		"10.1.1.53:443": adminv1.Verdict_VERDICT_STOPPED,
		"10.1.2.53:53":  adminv1.Verdict_VERDICT_STOPPED,
	} {
		got := ok(l.alone().Explain(l.Ctx(), &adminv1.ExplainConnectionRequest{Client: l.vpc, Target: target, Survey: true}))
		if found := got.GetSurvey().GetDependencies(); got.GetVerdict() != want || len(found) != 1 || found[0].GetName() != "rslvr-in-1" {
			t.Errorf("%s: got %q with the dependencies %v, want %v and the endpoint", target, got.GetSummary(), found, want)
		}
	}
}

// A function leaves a lost zone, and so does the name of a service's endpoint.
func TestExplainFunctionUnderOutage(t *testing.T) {
	l := newZonedLab(t)
	ok(l.CreateVpcEndpoint(l.Ctx(), &ec2v1.CreateVpcEndpointRequest{
		VpcId:             &l.vpc,
		VpcEndpointType:   new("Interface"),
		ServiceName:       new("com.amazonaws.us-west-2.sts"),
		SubnetIds:         l.subnets[:2],
		PrivateDnsEnabled: new(true),
	}))
	for name, subnets := range map[string][]string{"spread": l.subnets[:2], "single": l.subnets[:1]} {
		config := &lambdav1.FunctionConfiguration{VpcConfig: &lambdav1.VpcConfig{VpcId: &l.vpc, SubnetIds: subnets}}
		l.Cluster.Put(t, state.NewRecord(l.key(statev1.Type_TYPE_FUNCTION, name), &statev1.Function{Configuration: config}))
	}
	for _, row := range []struct{ zone, function, from, summary string }{
		{"a", "spread", "10.1.1.", "Reached"},
		{"b", "spread", "10.1.0.", "Reached"},
		{"a", "single", "10.1.0.", "Not reached. Stopped at: outage."},
	} {
		l.loseZone(row.zone)
		request := &adminv1.ExplainConnectionRequest{Client: row.function, Target: "sts.us-west-2.amazonaws.com:443"}
		got := ok(l.alone().Explain(l.Ctx(), request))
		if from := got.GetPaths()[0].GetSource(); !strings.HasPrefix(from, row.from) || !strings.HasPrefix(got.GetSummary(), row.summary) {
			t.Errorf("%+v: got %q from %s", row, got.GetSummary(), from)
		}
	}
}
