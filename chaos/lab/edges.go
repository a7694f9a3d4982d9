package lab

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/aws/servicehost"
	"github.com/posternhq/postern/internal/channel"
	ec2v1 "github.com/posternhq/postern/proto/postern/ec2/v1"
)

// inspectTimeout limits each request with which a Lab looks for explanations of a run's result.
const inspectTimeout = 2 * time.Second

// recordStaleEdges records the edges that have denied requests because of their staleness bound since the Lab
// was opened. The history does not say why an edge denied one of the user's requests, so it uses the edges'
// own counters.
func (l *Lab) recordStaleEdges(ctx context.Context) {
	denials := l.staleDenialsByEdge(ctx)
	for _, m := range l.Members() {
		if n := denials[m.Name]; n > 0 && n != l.deniedBefore[m.Name] {
			l.recorder.AddEvent(history.Line{Kind: history.Stale, Target: m.Name, Within: m.MaxStaleness.Microseconds()})
		}
	}
}

// staleDenialsByEdge returns how many requests each edge has denied because of its staleness bound.
func (l *Lab) staleDenialsByEdge(ctx context.Context) map[string]float64 {
	denials := map[string]float64{}
	for _, m := range l.client.State.Members {
		if m.MaxStaleness > 0 {
			denials[m.Name] = fetchStaleDenials(ctx, m.Admin)
		}
	}
	return denials
}

// fetchStaleDenials reads the number of such denials from an edge's admin listener. It returns 0 if the edge does
// not respond, because the number only helps to explain a result.
func fetchStaleDenials(ctx context.Context, admin string) float64 {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	families, _ := processes.ReadMetrics(ctx, admin)
	for _, metric := range families["postern_edge_decisions_total"].GetMetric() {
		for _, label := range metric.GetLabel() {
			if label.GetName() == "result" && label.GetValue() == "stale" {
				return metric.GetCounter().GetValue()
			}
		}
	}
	return 0
}

// recordUnservedEndpoints records the execute-api endpoints of the default account and region that have a
// network interface in an availability zone without an edge.
func (l *Lab) recordUnservedEndpoints(ctx context.Context) error {
	members := l.Members()
	servesAllZones := func(m load.Member) bool { return m.Public != "" && len(m.AZs) == 0 }
	if slices.ContainsFunc(members, servesAllZones) {
		return nil
	}
	conn, err := channel.ToCluster("passthrough:///"+l.client.State.Addresses.API, insecure.NewCredentials())
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	ec2 := ec2v1.NewEC2Client(conn)
	endpoints, err := ec2.DescribeVpcEndpoints(ctx, &ec2v1.DescribeVpcEndpointsRequest{})
	if err != nil {
		return err
	}
	for _, e := range endpoints.GetVpcEndpoints() {
		if !servicehost.ServesAPIs(e.GetServiceName()) || len(e.GetNetworkInterfaceIds()) == 0 {
			continue
		}
		subnets, err := ec2.DescribeSubnets(ctx, &ec2v1.DescribeSubnetsRequest{SubnetIds: e.GetSubnetIds()})
		if err != nil {
			return err
		}
		for _, subnet := range subnets.GetSubnets() {
			if zone := subnet.GetAvailabilityZone(); !load.HasEdge(members, zone) {
				l.recorder.AddEvent(history.Line{Kind: history.Unserved, Key: e.GetVpcEndpointId(), Value: zone})
			}
		}
	}
	return nil
}
