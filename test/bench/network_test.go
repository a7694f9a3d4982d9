package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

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
	conn := &versionedConn{ClientConn: network.Must(c.Nodes[0].Conn())}
	defer conn.Close()
	hub := network.NewHub(b.Context(), conn)
	for _, size := range sizes {
		for _, write := range network.Writes {
			b.Run(fmt.Sprintf("vpcs=%d/%s", size, write.Name), func(b *testing.B) {
				hub.Grow(b.Context(), size)
				benchmarkWrite(b, c, conn, hub, write)
			})
		}
	}
}

func benchmarkWrite(b *testing.B, c *clusters.Cluster, conn *versionedConn, hub *network.Hub, write network.Write) {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	defer client.CloseIdleConnections()
	timed := func(change func()) time.Duration {
		// A node spaces consecutive versions out. Pause, so that the result shows the work and not that pace.
		time.Sleep(30 * time.Millisecond)
		began := time.Now()
		change()
		requireVersion(b, client, c.Edges[0].Public, conn.version)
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

// versionedConn remembers the version of the last response.
type versionedConn struct {
	*grpc.ClientConn
	version string
}

func (c *versionedConn) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	var header metadata.MD
	err := c.ClientConn.Invoke(ctx, method, request, response, append(options, grpc.Header(&header))...)
	c.version = cmp.Or(header.Get("x-postern-version")...)
	return err
}

// requireVersion returns when an edge has served a request with a version. The barrier would add the time between two
// reports to the leader, which hides the cost of a write.
func requireVersion(b *testing.B, client *http.Client, edge, version string) {
	request := network.Must(http.NewRequestWithContext(b.Context(), http.MethodHead, "https://"+edge, nil))
	request.Header.Set("X-Postern-Min-Index", version)
	response, err := client.Do(request)
	if err != nil {
		b.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusForbidden {
		b.Fatalf("a request for no API at version %q got %s, want 403", version, response.Status)
	}
}
