package load

import (
	"context"
	"fmt"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// dnsBarrierChecker tests the barrier in DNS. It creates and deletes an endpoint in a
// VPC of its own. After each write it waits for DNS, and at once looks up the endpoint's names. The lookups
// also fill the caches whose answers the next wait must outlast.
type dnsBarrierChecker struct {
	load     *Load
	vpc      string
	client   *adminv1.EnsureClientResponse
	subnet   string
	endpoint *ec2v1.VpcEndpoint
	// writes counts the acknowledged writes. The endpoint exists after an odd number of them.
	writes int
	// checked is the value of writes at the last lookups.
	checked int
}

const recheckerName = "rechecker"

// createVPC creates the VPC, and a client in it.
func (r *dnsBarrierChecker) createVPC(ctx context.Context, node Member) error {
	conn, err := r.load.cfg.Transport.Dial(node)
	if err != nil {
		return err
	}
	defer conn.Close()
	ec2 := ec2v1.NewEC2Client(conn)
	cidr := new("10.253.0.0/24")
	vpc, err := ec2.CreateVpc(ctx, &ec2v1.CreateVpcRequest{CidrBlock: cidr, TagSpecifications: ec2Tags("vpc")})
	if err != nil {
		return err
	}
	r.vpc = vpc.GetVpc().GetVpcId()
	enabled := &ec2v1.AttributeBooleanValue{Value: new(true)}
	if _, err := ec2.ModifyVpcAttribute(ctx, &ec2v1.ModifyVpcAttributeRequest{VpcId: &r.vpc, EnableDnsHostnames: enabled}); err != nil {
		return err
	}
	subnet, err := ec2.CreateSubnet(ctx, &ec2v1.CreateSubnetRequest{VpcId: &r.vpc, CidrBlock: cidr})
	if err != nil {
		return err
	}
	r.subnet = subnet.GetSubnet().GetSubnetId()
	r.client, err = adminv1.NewAdminClient(conn).EnsureClient(ctx, &adminv1.EnsureClientRequest{Vpc: r.vpc})
	return err
}

// writeAndCheck makes the next write and checks its effect. After a failure, the next call continues at the failed part.
func (r *dnsBarrierChecker) writeAndCheck(ctx context.Context, node Member) {
	if r.checked == r.writes && r.toggleEndpoint(ctx, node) != nil {
		return
	}
	cfg := r.load.cfg
	wait := func() (uint64, error) { return cfg.Transport.Wait(ctx, node, []string{history.DNS}) }
	if !r.load.recordWait(recheckerName, history.DNS, wait) {
		return
	}
	r.checked = r.writes
	kind := history.RecheckRemoved
	if r.endpointExists() {
		kind = history.RecheckAdded
	}
	// No API has the first name, so only the endpoint's private DNS resolves it.
	for _, name := range []string{apiHost("nosuchapi0"), r.endpoint.GetDnsEntrys()[0].GetDnsName()} {
		for _, result := range cfg.Transport.ResolveInVPC(ctx, r.client, name) {
			if result.Code == "NOERROR" || result.Code == "NXDOMAIN" {
				cfg.Record.AddEvent(history.Line{Kind: kind, Client: recheckerName, Target: result.Target, Key: name, Value: result.Value})
			}
		}
	}
}

func (r *dnsBarrierChecker) endpointExists() bool { return r.writes%2 == 1 }

// toggleEndpoint creates or deletes the endpoint. Both requests are idempotent, so a late duplicate changes nothing.
func (r *dnsBarrierChecker) toggleEndpoint(ctx context.Context, node Member) error {
	conn, err := r.load.cfg.Transport.Dial(node)
	if err != nil {
		return err
	}
	defer conn.Close()
	ec2 := ec2v1.NewEC2Client(conn)
	if r.endpointExists() {
		request := &ec2v1.DeleteVpcEndpointsRequest{VpcEndpointIds: []string{r.endpoint.GetVpcEndpointId()}}
		if _, err := ec2.DeleteVpcEndpoints(ctx, request); err != nil {
			return err
		}
	} else {
		created, err := ec2.CreateVpcEndpoint(ctx, &ec2v1.CreateVpcEndpointRequest{
			ClientToken:       new(fmt.Sprint(r.vpc, "-", r.writes)),
			VpcEndpointType:   new("Interface"),
			VpcId:             &r.vpc,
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

// prepareDNSBarrierChecker creates the load's dnsBarrierChecker, unless DNS is too slow to wait for, or the cluster has other
// users, who would be left with its VPC.
func (l *Load) prepareDNSBarrierChecker(ctx context.Context) error {
	if l.cfg.Shared || l.dnsLimits.TooSlowToAwait() {
		return nil
	}
	l.rechecker = &dnsBarrierChecker{load: l}
	return l.rechecker.createVPC(ctx, l.nodes()[0])
}

func (l *Load) runDNSBarrierChecker(ctx context.Context) {
	if l.rechecker == nil {
		return
	}
	l.visitNodes(ctx, l.rechecker.writeAndCheck)
	// Try to delete the endpoint. If a fault has delayed its interface, later waits would include that delay.
	ctx, cancel := sched.WithTimeout(context.WithoutCancel(ctx), l.cfg.Sched, time.Second, nil)
	defer cancel()
	for _, node := range l.nodes() {
		if !l.rechecker.endpointExists() || l.rechecker.toggleEndpoint(ctx, node) == nil {
			return
		}
	}
}
