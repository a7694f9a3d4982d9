package load

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"google.golang.org/grpc"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// DNSBarrierChecker tests the barrier in DNS, in real and in simulated runs. It creates and deletes an endpoint in a
// VPC of its own. After each write it waits for DNS, and at once looks up the endpoint's names. The lookups
// also fill the caches whose answers the next wait must outlast.
type DNSBarrierChecker struct {
	Record *history.Recorder
	// Resolve looks up a name at the VPC's resolver in each DNS server. It calls found with each answer, and
	// skips the servers that fail. The address is empty if the name has none.
	Resolve func(ctx context.Context, name string, found func(server, address string))
	// VPC is set by CreateVPC.
	VPC string

	subnet   string
	endpoint *ec2v1.VpcEndpoint
	// writes counts the acknowledged writes. The endpoint exists after an odd number of them.
	writes int
	// checked is the value of writes at the last lookups.
	checked int
}

const recheckerName = "rechecker"

// CreateVPC creates the VPC.
func (r *DNSBarrierChecker) CreateVPC(ctx context.Context, conn grpc.ClientConnInterface) error {
	ec2 := ec2v1.NewEC2Client(conn)
	cidr := new("10.253.0.0/24")
	vpc, err := ec2.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: cidr})
	if err != nil {
		return err
	}
	r.VPC = vpc.GetVpc().GetVpcId()
	enabled := &ec2v1.AttributeBooleanValue{Value: new(true)}
	if _, err := ec2.ModifyVpcAttribute(ctx, &ec2v1.ModifyVpcAttributeRequest{VpcId: &r.VPC, EnableDnsHostnames: enabled}); err != nil {
		return err
	}
	subnet, err := ec2.CreateSubnet(ctx, &ec2v1.CreateSubnetRequest{VpcId: &r.VPC, CidrBlock: cidr})
	r.subnet = subnet.GetSubnet().GetSubnetId()
	return err
}

// WriteAndCheck makes the next write and checks its effect. wait must wait until DNS shows the newest version.
// After a failure, the next call continues at the failed part.
func (r *DNSBarrierChecker) WriteAndCheck(ctx context.Context, conn grpc.ClientConnInterface, wait func() (uint64, error)) {
	if r.checked == r.writes && r.toggleEndpoint(ctx, conn) != nil {
		return
	}
	answered := r.Record.BeginCall(history.Line{Kind: history.Wait, Client: recheckerName, Target: history.DNS})
	version, err := wait()
	answered(func(line *history.Line) {
		line.Outcome = history.OK
		line.Version = version
		if err != nil {
			line.Outcome = history.Failed
			line.Error = err.Error()
		}
	})
	if err != nil {
		return
	}
	r.checked = r.writes
	kind := history.RecheckRemoved
	if r.endpointExists() {
		kind = history.RecheckAdded
	}
	// No API has the first name, so only the endpoint's private DNS resolves it.
	for _, name := range []string{apiHost("nosuchapi0"), r.endpoint.GetDnsEntrys()[0].GetDnsName()} {
		r.Resolve(ctx, name, func(server, address string) {
			r.Record.AddEvent(history.Line{Kind: kind, Client: recheckerName, Target: server, Key: name, Value: address})
		})
	}
}

// DeleteEndpoint tries to delete the endpoint. If a fault has delayed its interface, later waits would include that delay.
func (r *DNSBarrierChecker) DeleteEndpoint(ctx context.Context, conn grpc.ClientConnInterface) {
	if r.endpointExists() {
		_ = r.toggleEndpoint(ctx, conn)
	}
}

func (r *DNSBarrierChecker) endpointExists() bool { return r.writes%2 == 1 }

// toggleEndpoint creates or deletes the endpoint. Both requests are idempotent, so a late duplicate changes nothing.
func (r *DNSBarrierChecker) toggleEndpoint(ctx context.Context, conn grpc.ClientConnInterface) error {
	ec2 := ec2v1.NewEC2Client(conn)
	if r.endpointExists() {
		request := &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{r.endpoint.GetVpcEndpointId()}}
		if _, err := ec2.DeleteVpcEndpoints(ctx, request); err != nil {
			return err
		}
	} else {
		created, err := ec2.CreateVpcEndpoint(ctx, &ec2v1.CreateVpcEndpointRequest{
			ClientToken:       new(fmt.Sprint(r.VPC, "-", r.writes)),
			VpcEndpointType:   new("Interface"),
			VpcId:             &r.VPC,
			SubnetIds:         []string{r.subnet},
			ServiceName:       new("com.amazonaws." + region + ".execute-api"),
			PrivateDnsEnabled: new(true),
		})
		if err != nil {
			return err
		}
		r.endpoint = created.GetVpcEndpoint()
	}
	r.writes++
	return nil
}

// prepareDNSBarrierChecker creates the load's DNSBarrierChecker, unless DNS is too slow to wait for, or the cluster has other
// users, who would be left with its VPC.
func (l *Load) prepareDNSBarrierChecker(ctx context.Context) error {
	if l.cfg.Shared || l.dnsLimits.TooSlowToAwait() {
		return nil
	}
	o := &observer{load: l}
	defer o.close()
	node := l.nodes()[0]
	l.rechecker = &DNSBarrierChecker{Record: l.cfg.Record}
	if err := l.rechecker.CreateVPC(ctx, o.conn(node)); err != nil {
		return err
	}
	client, err := o.adminClient(node).EnsureClient(ctx, &adminv1.EnsureClientRequest{Vpc: l.rechecker.VPC})
	if err != nil {
		return err
	}
	resolver, err := netip.ParseAddr(client.GetResolver())
	l.rechecker.Resolve = func(ctx context.Context, name string, found func(server, address string)) {
		for _, port := range client.GetDnsPorts() {
			address := netip.AddrPortFrom(resolver, uint16(port)).String()
			dial := func(ctx context.Context, network, address string) (net.Conn, error) {
				return netx.Host().Dial(ctx, network, address)
			}
			result := traffic.NameServer{Address: address, Dial: dial}.Resolve(ctx, name)
			if result.Code == "NOERROR" || result.Code == "NXDOMAIN" {
				found(address, result.Value)
			}
		}
	}
	return err
}

func (l *Load) runDNSBarrierChecker(ctx context.Context) {
	if l.rechecker == nil {
		return
	}
	o := &observer{load: l}
	defer o.close()
	var node Member
	for n := 0; sched.Sleep(ctx, waitInterval); n++ {
		nodes := l.nodes()
		if len(nodes) == 0 {
			continue
		}
		node = nodes[n%len(nodes)]
		step, cancel := context.WithTimeout(ctx, requestTimeout)
		l.rechecker.WriteAndCheck(step, o.conn(node),
			func() (uint64, error) { return o.waitForNewestVersionAt(step, node, []string{history.DNS}) })
		cancel()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	l.rechecker.DeleteEndpoint(ctx, o.conn(node))
}
