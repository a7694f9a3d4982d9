package elbv2_test

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/controlplane/model/reach"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/service/ec2"
	"github.com/posternhq/postern/controlplane/service/elbv2"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

// lab has a VPC with two subnets, and an application load balancer that forwards port 80 to a target group.
type lab struct {
	ctx                       context.Context
	cluster                   service.Cluster
	ec2                       ec2v1.EC2Server
	elb                       elbv2v1.LoadBalancingServer
	vpc                       *string
	subnets                   []string
	balancer, group, listener *string
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func forwardTo(group *string) []*elbv2v1.Action {
	return []*elbv2v1.Action{{Type: new("forward"), TargetGroupArn: group}}
}

func newLab(t *testing.T) *lab {
	cfg := service.Config{Cluster: servicetest.NewCluster()}.WithDefaults()
	l := &lab{
		ctx:     servicetest.As(t.Context(), "123456789012", "us-west-2"),
		cluster: cfg.Cluster,
		ec2:     ec2.New(cfg),
		elb:     elbv2.New(elbv2.Config{Config: cfg, Interfaces: ec2.ManagedInterfaces}),
	}
	l.vpc = must(l.ec2.CreateVpc(l.ctx, &ec2v1.CreateVpcRequest{CidrBlock: new("10.1.0.0/16")})).GetVpc().VpcId
	for zone, cidr := range map[string]string{"us-west-2a": "10.1.1.0/24", "us-west-2b": "10.1.2.0/24"} {
		made := must(l.ec2.CreateSubnet(l.ctx, &ec2v1.CreateSubnetRequest{VpcId: l.vpc, CidrBlock: &cidr, AvailabilityZone: &zone}))
		l.subnets = append(l.subnets, made.GetSubnet().GetSubnetId())
	}
	l.balancer = must(l.createBalancer("shop", "internal", l.subnets)).GetLoadBalancers()[0].LoadBalancerArn
	l.group = must(l.createGroup("web", "HTTP", "ip")).GetTargetGroups()[0].TargetGroupArn
	l.listener = must(l.createListener(80, "HTTP", l.group)).GetListeners()[0].ListenerArn
	return l
}

func (l *lab) createBalancer(name, scheme string, subnets []string) (*elbv2v1.CreateLoadBalancerResponse, error) {
	return l.elb.CreateLoadBalancer(l.ctx, &elbv2v1.CreateLoadBalancerRequest{Name: &name, Scheme: &scheme, Subnets: subnets})
}

func (l *lab) createGroup(name, protocol, targetType string) (*elbv2v1.CreateTargetGroupResponse, error) {
	return l.elb.CreateTargetGroup(l.ctx, &elbv2v1.CreateTargetGroupRequest{
		Name: &name, Protocol: &protocol, Port: new(int32(80)), VpcId: l.vpc, TargetType: &targetType,
	})
}

func (l *lab) createListener(port int32, protocol string, group *string) (*elbv2v1.CreateListenerResponse, error) {
	return l.elb.CreateListener(l.ctx, &elbv2v1.CreateListenerRequest{
		LoadBalancerArn: l.balancer, Port: &port, Protocol: &protocol, DefaultActions: forwardTo(group),
	})
}

func (l *lab) createRule(priority int32) (*elbv2v1.CreateRuleResponse, error) {
	return l.elb.CreateRule(l.ctx, &elbv2v1.CreateRuleRequest{
		ListenerArn: l.listener,
		Priority:    &priority,
		Conditions:  []*elbv2v1.RuleCondition{{Field: new("path-pattern"), Values: []string{"/a"}}},
		Actions:     forwardTo(l.group),
	})
}

func (l *lab) register(address string) (*elbv2v1.RegisterTargetsResponse, error) {
	targets := []*elbv2v1.TargetDescription{{Id: &address, AvailabilityZone: new("all")}}
	return l.elb.RegisterTargets(l.ctx, &elbv2v1.RegisterTargetsRequest{TargetGroupArn: l.group, Targets: targets})
}

// code returns the code of an error, or its kind if it has no code.
func code[T any](_ T, err error) string {
	e, ok := errors.AsType[*apierr.Error](err)
	switch {
	case !ok:
		return ""
	case e.Kind == apierr.KindUnsupported:
		return "unsupported"
	}
	return e.Code
}

func TestRefusals(t *testing.T) {
	l := newLab(t)
	must(l.createRule(1))
	tcp := must(l.createGroup("tcp", "TCP", "ip")).GetTargetGroups()[0].TargetGroupArn
	other := must(l.createGroup("other", "HTTP", "ip")).GetTargetGroups()[0].TargetGroupArn
	stranger := servicetest.As(t.Context(), "444455556666", "us-west-2")
	for _, c := range []struct{ name, got, want string }{
		{"the same balancer again", code(l.createBalancer("shop", "internal", l.subnets)), ""},
		{"one zone", code(l.createBalancer("b", "internal", l.subnets[:1])), "ValidationError"},
		{"no internet gateway", code(l.createBalancer("b", "internet-facing", l.subnets)), "InvalidSubnet"},
		{"unknown subnet", code(l.createBalancer("b", "internal", []string{"subnet-1"})), "SubnetNotFound"},
		{"functions", code(l.createGroup("g", "HTTP", "lambda")), "unsupported"},
		{"another group of the name", code(l.createGroup("web", "HTTPS", "ip")), "DuplicateTargetGroupName"},
		{"port in use", code(l.createListener(80, "HTTP", other)), "DuplicateListener"},
		{"TCP group", code(l.createListener(81, "HTTP", tcp)), "IncompatibleProtocols"},
		{"TCP listener", code(l.createListener(81, "TCP", tcp)), "UnsupportedProtocol"},
		{"no certificate", code(l.createListener(443, "HTTPS", l.group)), "ValidationError"},
		{"priority in use", code(l.createRule(1)), "PriorityInUse"},
		{"loopback target", code(l.register("127.0.0.1")), "ValidationError"},
		{"public target", code(l.register("192.0.2.1")), "ValidationError"},
		{"group in use", code(l.elb.DeleteTargetGroup(l.ctx, &elbv2v1.DeleteTargetGroupRequest{TargetGroupArn: l.group})), "ResourceInUse"},
		{"subnet in use", code(l.ec2.DeleteSubnet(l.ctx, &ec2v1.DeleteSubnetRequest{SubnetId: &l.subnets[0]})), "DependencyViolation"},
		{"another account", code(l.elb.DeleteListener(stranger, &elbv2v1.DeleteListenerRequest{ListenerArn: l.listener})), "ListenerNotFound"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, c.got, c.want)
		}
	}
}

func TestDeletingABalancerFreesItsParts(t *testing.T) {
	l := newLab(t)
	must(l.register("10.1.1.50"))
	must(l.elb.DeleteLoadBalancer(l.ctx, &elbv2v1.DeleteLoadBalancerRequest{LoadBalancerArn: l.balancer}))
	health := must(l.elb.DescribeTargetHealth(l.ctx, &elbv2v1.DescribeTargetHealthRequest{TargetGroupArn: l.group}))
	if got := health.GetTargetHealthDescriptions()[0].GetTargetHealth().GetReason(); got != "Target.NotInUse" {
		t.Errorf("the target's reason is %q, want Target.NotInUse", got)
	}
	must(l.elb.DeleteTargetGroup(l.ctx, &elbv2v1.DeleteTargetGroupRequest{TargetGroupArn: l.group}))
	must(l.ec2.DeleteSubnet(l.ctx, &ec2v1.DeleteSubnetRequest{SubnetId: &l.subnets[0]}))
}

func TestSSLPolicyMustExist(t *testing.T) {
	l := newLab(t)
	// A request with a real policy gets as far as the check for a certificate.
	for name, want := range map[string]string{
		"ELBSecurityPolicy-TLS13-1-2-2021-06": "ValidationError",
		"ELBSecurityPolicy-TLS13-1-2-2021-07": "SSLPolicyNotFound",
	} {
		got := code(l.elb.ModifyListener(l.ctx, &elbv2v1.ModifyListenerRequest{ListenerArn: l.listener, Protocol: new("HTTPS"), SslPolicy: &name}))
		if got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

func TestEndpointRejectsTheProxyProtocol(t *testing.T) {
	l := newLab(t)
	request := servicetest.EndpointRequest(*l.vpc, l.subnets[0])
	request.PrivateDnsEnabled = new(false)
	endpoint := must(l.ec2.CreateVpcEndpoint(l.ctx, request)).GetVpcEndpoint()
	v := l.cluster.StaleView()
	var address string
	for r := range v.All(statev1.Type_TYPE_NETWORK_INTERFACE) {
		if eni := r.GetNetworkInterface(); eni.GetNetworkInterfaceId() == endpoint.GetNetworkInterfaceIds()[0] {
			address = eni.GetPrivateIpAddress()
		}
	}
	b := reach.BalancerOf(v, balancing.Find(v, "123456789012", "us-west-2", *l.balancer))
	for enabled, passes := range map[string]bool{"false": true, "true": false} {
		g := &statev1.TargetGroup{
			Group:      &elbv2v1.TargetGroup{Protocol: new("TCP")},
			Attributes: map[string]string{"proxy_protocol_v2.enabled": enabled},
		}
		leg := b.Forward(netip.Addr{}, b.Nodes[0], g, address, 443)
		if leg.Passes() != passes || !passes && !strings.Contains(leg.Path().GetFailure(), "PROXY protocol") {
			t.Errorf("proxy protocol %s: %v", enabled, leg.Hops)
		}
	}
}

func TestTargetTypes(t *testing.T) {
	l := newLab(t)
	instances := must(l.createGroup("instances", "HTTP", "instance")).GetTargetGroups()[0].TargetGroupArn
	balancers := must(l.createGroup("balancers", "TCP", "alb")).GetTargetGroups()[0].TargetGroupArn
	instance := must(l.ec2.RunInstances(l.ctx, &ec2v1.RunInstancesRequest{
		ImageId: new("ami-0123456789abcdef0"), SubnetId: &l.subnets[0], MinCount: new(int32(1)), MaxCount: new(int32(1)),
	})).GetInstances()[0].GetInstanceId()
	register := func(group *string, id string, port int32) string {
		targets := []*elbv2v1.TargetDescription{{Id: &id, Port: &port}}
		return code(l.elb.RegisterTargets(l.ctx, &elbv2v1.RegisterTargetsRequest{TargetGroupArn: group, Targets: targets}))
	}
	must(l.createListener(81, "HTTP", instances))
	for _, c := range []struct{ name, got, want string }{
		{"a running instance", register(instances, instance, 80), ""},
		{"an address as an instance", register(instances, "10.1.1.9", 80), "ValidationError"},
		{"an unknown instance", register(instances, "i-0123456789abcdef0", 80), "InvalidTarget"},
		{"stopping the instance", code(l.ec2.StopInstances(l.ctx, &ec2v1.StopInstancesRequest{InstanceIds: []string{instance}})), ""},
		{"a stopped instance", register(instances, instance, 81), "InvalidTarget"},
		{"HTTP to a balancer", code(l.createGroup("g", "HTTP", "alb")), "ValidationError"},
		{"a port without a listener", register(balancers, *l.balancer, 82), "ValidationError"},
		{"a balancer", register(balancers, *l.balancer, 80), ""},
		{"a second balancer target", register(balancers, *l.balancer, 81), "TooManyTargets"},
		{"deleting its listener", code(l.elb.DeleteListener(l.ctx, &elbv2v1.DeleteListenerRequest{ListenerArn: l.listener})), "ResourceInUse"},
	} {
		if c.got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, c.got, c.want)
		}
	}
}
