package chaos

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/load"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/fault"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// LayoutOf returns the layout of a temporary cluster.
func LayoutOf(c experiment.Cluster) processes.Layout {
	layout := processes.Layout{Nodes: c.Nodes, Edges: c.Edges, Settings: load.TemporaryClusterSettings()}
	layout.AZs = c.Zones
	layout.FunctionConcurrency = c.FunctionConcurrency
	layout.ElectionTimeout = time.Duration(c.ElectionTimeout)
	if c.DNSProfile != "" {
		layout.Settings = &adminv1.Settings{DnsProfile: &c.DNSProfile, CustomDnsProfile: c.CustomDNS}
	}
	if c.DNSSpeed > 1 {
		layout.Settings.DnsSpeed = &c.DNSSpeed
	}
	for i := range c.Edges {
		layout.MaxStaleness = append(layout.MaxStaleness, c.MaxStaleness.Of(experiment.EdgeName(i+1)))
	}
	return layout
}

// settingsTimeout limits the wait for the settings of a running cluster.
const settingsTimeout = 10 * time.Second

// DescribeCluster describes the running cluster in a directory.
func DescribeCluster(ctx context.Context, dir string) (experiment.Cluster, error) {
	c := experiment.Cluster{MaxStaleness: experiment.StalenessBounds{}}
	running, err := processes.Find(dir)
	if err != nil {
		return c, err
	}
	c.Zones = running.State.AZs
	c.FunctionConcurrency = running.State.FunctionConcurrency
	c.ElectionTimeout = experiment.Milliseconds(running.State.ElectionTimeout)
	for _, m := range running.State.Members {
		switch m.Role {
		case fault.Node:
			c.Nodes++
		case fault.Edge:
			c.Edges++
		}
		if m.MaxStaleness > 0 {
			c.MaxStaleness[m.Name] = m.MaxStaleness
		}
	}
	conn, err := channel.ToCluster("passthrough:///"+running.State.Addresses.API, insecure.NewCredentials())
	if err != nil {
		return c, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, settingsTimeout)
	defer cancel()
	// Ignore the error, because an experiment may begin on a cluster without a leader.
	response, _ := adminv1.NewAdminClient(conn).GetSettings(ctx, &adminv1.GetSettingsRequest{})
	c.DNSProfile = cmp.Or(response.GetSettings().GetDnsProfile(), "(unknown)")
	c.CustomDNS = response.GetSettings().GetCustomDnsProfile()
	c.DNSSpeed = response.GetSettings().GetDnsSpeed()
	return c, nil
}
