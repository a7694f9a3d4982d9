package bench

import (
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
)

// dev starts `postern dev` as a new user does, but on free ports, and returns
// once it is ready. It decodes the ready file into ready, which may be nil.
func dev(b *testing.B, ready any, more ...string) (*clusters.Background, time.Duration) {
	b.Helper()
	cmd := exec.Command(build(b), append([]string{"dev", "--listen-api", "127.0.0.1:0", "--listen-grpc", "127.0.0.1:0", "--listen-admin", "127.0.0.1:0",
		"--listen-dns", "127.0.0.1:0", "--authority-port", "0", "--listen-proxy", "127.0.0.1:0", "--edge-port", "0", "-o", "json"}, more...)...)
	cmd.Stderr = os.Stderr
	began := time.Now()
	running := clusters.Serve(b, cmd, ready)
	return running, time.Since(began)
}

func stop(b *testing.B, cmd *clusters.Background) {
	b.Helper()
	if err := cmd.Stop(); err != nil {
		b.Errorf("postern dev ended with %v", err)
	}
}

// BenchmarkDevReady measures the time from the command until three nodes, two
// edges and DNS are ready, with a new data directory. Limit: 2 s.
func BenchmarkDevReady(b *testing.B) {
	build(b)
	var all []time.Duration
	for b.Loop() {
		cmd, took := dev(b, nil)
		all = append(all, took)
		b.StopTimer()
		stop(b, cmd)
		b.StartTimer()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ms(percentile(all, 0.5)), "ms-p50")
	b.ReportMetric(ms(percentile(all, 1)), "ms-max")
}

// idle is how long a cluster idles before it is measured.
const idle = 10 * time.Second

// BenchmarkDevIdle measures the memory of the same cluster after it has idled.
// Limit: 150 MB.
func BenchmarkDevIdle(b *testing.B) {
	needsProc(b)
	cmd, _ := dev(b, nil)
	began, used := time.Now(), processor(b, cmd.Process.Pid)
	for b.Loop() {
		time.Sleep(idle) // this measures the cluster while nothing happens
	}
	share := float64(processor(b, cmd.Process.Pid)-used) / float64(time.Since(began))
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(resident(b, cmd.Process.Pid)/1e6, "MB-resident")
	b.ReportMetric(100*share, "%-of-a-core")
	stop(b, cmd)
}

// BenchmarkRoleIdle measures each role in a separate process.
func BenchmarkRoleIdle(b *testing.B) {
	needsProc(b)
	c := cluster(b, 3, 1)
	began := time.Now()
	used := map[int]time.Duration{}
	for _, p := range c.All() {
		used[p.PID()] = processor(b, p.PID())
	}
	for b.Loop() {
		time.Sleep(idle)
	}
	b.ReportMetric(0, "ns/op")
	leader, err := c.Leader(soon(b))
	if err != nil {
		b.Fatal(err)
	}
	for _, p := range c.All() {
		name := p.ID
		switch {
		case p == leader:
			name = "leader"
		case p.API != "":
			name = "follower" // The last follower represents all followers.
		}
		b.ReportMetric(resident(b, p.PID())/1e6, fmt.Sprintf("MB-%s", name))
		b.ReportMetric(100*float64(processor(b, p.PID())-used[p.PID()])/float64(time.Since(began)), fmt.Sprintf("%%cpu-%s", name))
	}
}
