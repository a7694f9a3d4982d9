package bench

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/test/clusters"
	"github.com/posternhq/postern/test/tenant"
)

// clientEnv, when set, turns this binary into a client that keeps one connection open. Its value contains the name of
// the API, the address to connect to and, if needed, the source address.
const clientEnv = "POSTERN_BENCH_CLIENT"

// beClient prints its process id, and makes a round of requests for each line of its input.
func beClient() error {
	settings := strings.Fields(os.Getenv(clientEnv))
	dialer := net.Dialer{}
	if len(settings) > 2 {
		dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(settings[2])}
	}
	conn, err := dialer.Dial("tcp", settings[1])
	if err != nil {
		return err
	}
	c, err := newClient(conn, settings[0])
	if err != nil {
		return err
	}
	// The edge doesn't wait long for the first request.
	if err := c.do(); err != nil {
		return err
	}
	fmt.Println(os.Getpid())
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		for range requestsARound {
			if err := c.do(); err != nil {
				return err
			}
		}
		fmt.Println("done")
	}
	return nil
}

// program is a client in its own process.
type program struct {
	pids []int // all processes that could do work for the program's requests
	in   io.Writer
	out  *bufio.Reader
	used time.Duration
}

func startClient(b *testing.B, settings string, command ...string) *program {
	b.Helper()
	self, err := os.Executable()
	if err != nil {
		b.Fatal(err)
	}
	command = append(command, self)
	run := exec.Command(command[0], command[1:]...)
	run.Env = append(os.Environ(), clientEnv+"="+settings)
	run.Stderr = os.Stderr
	in, err := run.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	out, err := run.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := run.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = in.Close(); _ = run.Wait() })
	p := &program{pids: []int{run.Process.Pid}, in: in, out: bufio.NewReader(out)}
	var pid int
	if _, err := fmt.Fscanln(p.out, &pid); err != nil {
		b.Fatal(err)
	}
	if pid != p.pids[0] {
		p.pids = append(p.pids, pid)
	}
	return p
}

func (p *program) processor(b *testing.B) (sum time.Duration) {
	b.Helper()
	for _, pid := range p.pids {
		sum += processor(b, pid)
	}
	return sum
}

func (p *program) round(b *testing.B) {
	b.Helper()
	used := p.processor(b)
	if _, err := io.WriteString(p.in, "\n"); err != nil {
		b.Fatal(err)
	}
	if line, err := p.out.ReadString('\n'); line != "done\n" {
		b.Fatalf("client: %q, %v", line, err)
	}
	p.used += p.processor(b) - used
}

// BenchmarkEdgeClient compares the requests of a program under vpc exec with the requests of the same program run
// directly, which connects to the address that stands for the endpoint. The CPU time includes the vpc exec command. The
// target is 1.10 times the direct run.
func BenchmarkEdgeClient(b *testing.B) {
	c, t, api := clientCluster(b)
	inside := startClient(b, t.Name+" "+t.Name+":443", build(b), "vpc", "exec", "--api", api, t.VPC, "--")
	outside := startClient(b, t.Name+" "+net.JoinHostPort(t.ENI, strconv.Itoa(c.Edges[0].Port))+" "+t.Bind)
	rounds := 0
	for b.Loop() {
		inside.round(b)
		outside.round(b)
		rounds++
	}
	requests := float64(rounds * requestsARound)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(inside.used.Microseconds())/requests, "inside-µs-cpu/req")
	b.ReportMetric(float64(outside.used.Microseconds())/requests, "outside-µs-cpu/req")
	b.ReportMetric(float64(inside.used)/float64(outside.used), "inside/outside")
}

// BenchmarkEdgeClientStart compares the run time of a program under vpc exec with that of the same program run
// directly. The target is an overhead of 50 ms.
func BenchmarkEdgeClientStart(b *testing.B) {
	_, t, api := clientCluster(b)
	var inside, outside, cpu []time.Duration
	once := func(command ...string) (wall, used time.Duration) {
		run := exec.Command(command[0], command[1:]...)
		run.Stderr = os.Stderr
		began := time.Now()
		if err := run.Run(); err != nil {
			b.Fatal(err)
		}
		return time.Since(began), run.ProcessState.UserTime() + run.ProcessState.SystemTime()
	}
	for b.Loop() {
		in, used := once(build(b), "vpc", "exec", "--api", api, t.VPC, "--", "true")
		out, _ := once("true")
		inside, outside, cpu = append(inside, in), append(outside, out), append(cpu, used)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ms(percentile(inside, 0.5)), "inside-ms")
	b.ReportMetric(ms(percentile(outside, 0.5)), "outside-ms")
	b.ReportMetric(ms(percentile(cpu, 0.5)), "inside-ms-cpu")
}

// clientCluster runs a cluster with an API, and returns the URL for commands.
func clientCluster(b *testing.B) (c *clusters.Cluster, t *tenant.Tenant, api string) {
	b.Helper()
	needsProc(b)
	c = cluster(b, 1, 1)
	t, err := tenant.New(soon(b), c)
	if err != nil {
		b.Fatal(err)
	}
	if r, err := c.Command(soon(b), "wait", "--latest", "--timeout", "30s"); err != nil || r.Exit != 0 {
		b.Fatalf("the command gave %+v and the error %v, want exit code 0", r, err)
	}
	return c, t, "http://" + c.Nodes[0].API
}
