package bench

import (
	"fmt"
	"testing"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/network"
)

// BenchmarkNetwork measures one write to a VPC on a transit gateway: the time until the edge has applied the write, and
// the CPU time that the node and the edge spend on it. The cost must not depend on the number of VPCs.
func BenchmarkNetwork(b *testing.B) {
	needsProc(b)
	// Loopback has addresses for 254 VPCs. With real addresses, the edge serves no zone, so that it opens no sockets.
	b.Run("loopback", func(b *testing.B) { benchmarkHub(b, "loopback", nil, 5, 50, 250) })
	b.Run("as-is", func(b *testing.B) { benchmarkHub(b, "as-is", []string{"--az", "none"}, 5, 50, 500) })
}

func benchmarkHub(b *testing.B, addresses string, edgeArgs []string, sizes ...int) {
	c := network.Must(clusters.New(clusters.Config{
		Binary:   build(b),
		Dir:      b.TempDir(),
		Nodes:    1,
		Edges:    1,
		NodeArgs: []string{"--strict", "--addresses", addresses},
		EdgeArgs: edgeArgs,
	}))
	b.Cleanup(func() { _ = c.Close() })
	if err := c.Start(soon(b)); err != nil {
		b.Fatal(err)
	}
	conn := network.Must(c.Nodes[0].Conn())
	defer conn.Close()
	hub := network.NewHub(b.Context(), conn)
	for _, size := range sizes {
		for _, write := range network.Writes {
			b.Run(fmt.Sprintf("vpcs=%d/%s", size, write.Name), func(b *testing.B) {
				hub.Grow(b.Context(), size)
				benchmarkWrite(b, c, adminv1.NewAdminClient(conn), hub, write)
			})
		}
	}
}

func benchmarkWrite(b *testing.B, c *clusters.Cluster, admin adminv1.AdminClient, hub *network.Hub, write network.Write) {
	timed := func(change func()) time.Duration {
		began := time.Now()
		change()
		if err := atEdges(b.Context(), admin, 0); err != nil {
			b.Fatal(err)
		}
		return time.Since(began)
	}
	// Let the edge catch up with the new VPCs.
	timed(func() {})
	node, edge := c.Nodes[0], c.Edges[0]
	profile(b, node, "1")
	nodeBefore, edgeBefore := processor(b, node.PID()), processor(b, edge.PID())
	var times []time.Duration
	for n := 0; b.Loop(); n++ {
		// Spread the writes over the whole network.
		spoke := hub.Spokes[n*37%len(hub.Spokes)]
		var undo func()
		times = append(times, timed(func() { undo = write.Do(b.Context(), hub, spoke, hub.Spokes[0]) }))
		times = append(times, timed(undo))
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ms(percentile(times, 0.5)), "ms-edge-p50")
	b.ReportMetric(ms(processor(b, node.PID())-nodeBefore)/float64(len(times)), "ms-node-cpu")
	b.ReportMetric(ms(processor(b, edge.PID())-edgeBefore)/float64(len(times)), "ms-edge-cpu")
}
