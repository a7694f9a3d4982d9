package bench

import (
	"fmt"
	"net"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	"github.com/posternhq/postern/test/network"
)

const (
	listenerPort = 80
	targetPort   = 8000
)

// balancing sends the requests to an internal application load balancer. Neither its listener nor its target uses TLS.
func balancing(l *shapeLab) (*side, func() *side) {
	backend := httptest.NewServer(l.shape.backend())
	l.Cleanup(backend.Close)
	conn := network.Must(l.cluster.Nodes[0].Conn())
	l.Cleanup(func() { _ = conn.Close() })
	name := l.createBalancer(conn, backend.Listener.Addr().(*net.TCPAddr).Port)
	l.command("wait", "--latest", "--timeout", "30s")

	placer := vpcclient.Placer{Admin: adminv1.NewAdminClient(conn)}
	client := network.Must(placer.Place(soon(l.B), vpcclient.Where{VPC: l.tenant.VPC}))
	listener := netip.AddrPortFrom(network.Must(client.Lookup(soon(l.B), name))[0], listenerPort)
	edge := &side{pid: l.cluster.Edges[0].PID()}
	edge.connect(l.B, withoutTLS, func() (net.Conn, error) { return client.Dial(l.Context(), "tcp", listener.String()) })
	return edge, func() *side {
		pid, address := l.startNginx("", backend.URL)
		peer := &side{pid: pid}
		peer.connect(l.B, withoutTLS, func() (net.Conn, error) { return net.Dial("tcp", address) })
		return peer
	}
}

// createBalancer returns the DNS name of a new load balancer, whose healthy target is a port of this machine.
func (l *shapeLab) createBalancer(conn grpc.ClientConnInterface, backendPort int) string {
	ctx := soon(l.B)
	ec2, elb := ec2v1.NewEC2Client(conn), elbv2v1.NewLoadBalancingClient(conn)
	subnets := network.Must(ec2.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{})).GetSubnets()
	instance := network.Must(ec2.RunInstances(ctx, &ec2v1.RunInstancesRequest{
		ImageId: new("ami-0123456789abcdef0"), MinCount: new(int32(1)), MaxCount: new(int32(1)), SubnetId: subnets[0].SubnetId,
	})).GetInstances()[0].InstanceId
	l.forwardPort(*instance, backendPort)

	balancer := network.Must(elb.CreateLoadBalancer(ctx, &elbv2v1.CreateLoadBalancerRequest{
		Name: new("bench"), Scheme: new("internal"), Subnets: []string{subnets[0].GetSubnetId(), subnets[1].GetSubnetId()},
	})).GetLoadBalancers()[0]
	group := network.Must(elb.CreateTargetGroup(ctx, &elbv2v1.CreateTargetGroupRequest{
		Name: new("bench"), Protocol: new("HTTP"), Port: new(int32(targetPort)), VpcId: &l.tenant.VPC,
	})).GetTargetGroups()[0].TargetGroupArn
	network.Must(elb.RegisterTargets(ctx, &elbv2v1.RegisterTargetsRequest{
		TargetGroupArn: group, Targets: []*elbv2v1.TargetDescription{{Id: instance}},
	}))
	network.Must(elb.CreateListener(ctx, &elbv2v1.CreateListenerRequest{
		LoadBalancerArn: balancer.LoadBalancerArn,
		Protocol:        new("HTTP"),
		Port:            new(int32(listenerPort)),
		DefaultActions:  []*elbv2v1.Action{{Type: new("forward"), TargetGroupArn: group}},
	}))
	for {
		health := network.Must(elb.DescribeTargetHealth(ctx, &elbv2v1.DescribeTargetHealthRequest{TargetGroupArn: group}))
		if health.GetTargetHealthDescriptions()[0].GetTargetHealth().GetState() == "healthy" {
			return balancer.GetDnsName()
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// forwardPort makes a port of this machine the targetPort of an instance, until the benchmark ends.
func (l *shapeLab) forwardPort(instance string, port int) {
	server := exec.Command(build(l.B), "vpc", "exec", "--api", "http://"+l.cluster.Nodes[0].API, instance,
		"--port", fmt.Sprintf("%d:%d", targetPort, port), "--", "cat")
	server.Stderr = os.Stderr
	input := network.Must(server.StdinPipe())
	if err := server.Start(); err != nil {
		l.Fatal(err)
	}
	l.Cleanup(func() {
		_ = input.Close()
		_ = server.Wait()
	})
}
