// Package clusters runs clusters of real processes for tests. Each cluster has its own addresses and directory, so
// several clusters can run at the same time.
package clusters

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/freeport"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	"github.com/posternhq/postern/test/poll"
)

// pollEvery is the interval at which states are polled.
const pollEvery = 10 * time.Millisecond

// Config configures a Cluster.
type Config struct {
	// Binary is the path of the postern binary. Build creates one.
	Binary string
	// Dir receives the data and the logs of the roles.
	Dir string
	// Nodes and Edges are the numbers of nodes and edges. There is always one DNS
	// server.
	Nodes, Edges int
	// OwnPorts gives each edge its own port, so that a client can select an edge.
	// Without it, the edges share the addresses and the port of the endpoints.
	OwnPorts bool
	// NodeArgs and EdgeArgs are further arguments of all nodes and edges.
	NodeArgs, EdgeArgs []string
	// Auth is how nodes authenticate callers. The default is "none".
	Auth string
	// ShortHeartbeat gives the nodes the product's default instead of poll.LongHeartbeat.
	ShortHeartbeat bool
}

// Cluster is a set of processes that know each other.
type Cluster struct {
	Nodes []*processes.Process
	Edges []*processes.Process
	DNS   *processes.Process
	// Dir is the data directory that all roles share.
	Dir string

	cfg     Config
	servers string
	logs    string
}

// New assigns addresses. It starts no process.
func New(cfg Config) (*Cluster, error) {
	c := &Cluster{cfg: cfg, Dir: filepath.Join(cfg.Dir, "data"), logs: filepath.Join(cfg.Dir, "logs")}
	for _, dir := range []string{c.Dir, c.logs} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, fmt.Errorf("make directory: %w", err)
		}
	}
	var free freeport.Ports
	defer free.Release()
	if err := c.nodes(&free); err != nil {
		return nil, err
	}
	if err := c.edges(&free); err != nil {
		return nil, err
	}
	return c, c.dns(&free)
}

func (c *Cluster) process(id, folder string, free *freeport.Ports) (*processes.Process, error) {
	admin, err := free.Address()
	return &processes.Process{ID: id, Admin: admin, Dir: filepath.Join(c.Dir, folder), Log: filepath.Join(c.logs, id+".log")}, err
}

func (c *Cluster) arrange(p *processes.Process, role string, more ...string) {
	args := []string{role, "--id", p.ID, "--data", c.Dir, "--listen-admin", p.Admin, "--log-level", "info"}
	p.Arrange(c.cfg.Binary, append(args, more...))
}

func (c *Cluster) nodes(free *freeport.Ports) error {
	var peers, servers []string
	for i := range c.cfg.Nodes {
		p, err := c.node("n"+strconv.Itoa(i+1), free)
		if err != nil {
			return err
		}
		c.Nodes = append(c.Nodes, p)
		peers = append(peers, p.ID+"="+p.GRPC)
		servers = append(servers, p.GRPC)
	}
	c.servers = strings.Join(servers, ",")
	for _, p := range c.Nodes {
		c.arrangeNode(p, "--peers", strings.Join(peers, ","))
	}
	return nil
}

func (c *Cluster) node(id string, free *freeport.Ports) (*processes.Process, error) {
	p, err := c.process(id, "nodes/"+id, free)
	if err != nil {
		return nil, err
	}
	if p.API, err = free.Address(); err != nil {
		return nil, err
	}
	p.GRPC, err = free.Address()
	return p, err
}

func (c *Cluster) arrangeNode(p *processes.Process, members ...string) {
	args := []string{"--listen-api", p.API, "--listen-grpc", p.GRPC, "--auth", cmp.Or(c.cfg.Auth, "none")}
	if !c.cfg.ShortHeartbeat {
		args = append(args, "--heartbeat", poll.LongHeartbeat.String())
	}
	c.arrange(p, "server", slices.Concat(args, c.cfg.NodeArgs, members)...)
}

// Joining returns a new node that, once started, asks the given nodes to add it to the cluster. If no nodes are given,
// it asks all of them. The new node replaces an existing node with the same ID.
func (c *Cluster) Joining(id string, by ...*processes.Process) (*processes.Process, error) {
	var free freeport.Ports
	defer free.Release()
	p, err := c.node(id, &free)
	if err != nil {
		return nil, err
	}
	servers := c.servers
	if len(by) > 0 {
		servers = by[0].GRPC
		for _, n := range by[1:] {
			servers += "," + n.GRPC
		}
	}
	c.arrangeNode(p, "--join", servers)
	for i, known := range c.Nodes {
		if known.ID == id {
			c.Nodes[i] = p
			return p, nil
		}
	}
	c.Nodes = append(c.Nodes, p)
	return p, nil
}

func (c *Cluster) edges(free *freeport.Ports) error {
	port := 0
	for i := range c.cfg.Edges {
		p, err := c.process("edge"+strconv.Itoa(i+1), "edges/edge"+strconv.Itoa(i+1), free)
		if err != nil {
			return err
		}
		if port == 0 || c.cfg.OwnPorts {
			if port, err = free.Block(1); err != nil {
				return err
			}
		}
		p.Port, p.Public = port, "127.0.0.1:"+strconv.Itoa(port)
		c.arrange(
			p,
			"edge",
			append(
				[]string{"--servers", c.servers, "--edge-port", strconv.Itoa(port), "--listen-public", p.Public},
				c.cfg.EdgeArgs...,
			)...,
		)
		c.Edges = append(c.Edges, p)
	}
	return nil
}

func (c *Cluster) dns(free *freeport.Ports) error {
	p, err := c.process("dns1", "dns", free)
	if err != nil {
		return err
	}
	if p.DNS, err = free.Address(); err != nil {
		return err
	}
	authorities, err := free.Block(4)
	if err != nil {
		return err
	}
	c.arrange(p, "dns", "--servers", c.servers, "--listen-dns", p.DNS, "--authority-port", strconv.Itoa(authorities))
	c.DNS = p
	return nil
}

// All returns the processes of all roles.
func (c *Cluster) All() []*processes.Process {
	all := append([]*processes.Process{}, c.Nodes...)
	all = append(all, c.Edges...)
	return append(all, c.DNS)
}

// Start starts all processes, and waits until each is ready and every edge and DNS server has registered.
func (c *Cluster) Start(ctx context.Context) error {
	if err := StartAll(ctx, c.All()...); err != nil {
		return err
	}
	for {
		status, err := c.Status(ctx)
		if err == nil {
			edges, others := 0, 0
			for _, p := range status.GetPlaces() {
				if p.GetKind() == "edge" {
					edges++
				} else {
					others++
				}
			}
			if edges == len(c.Edges) && others > 0 {
				return nil
			}
			err = fmt.Errorf("%d of %d edges are registered, and %d places of DNS", edges, len(c.Edges), others)
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("start: %w: %w", context.Cause(ctx), err)
		case <-time.After(pollEvery):
		}
	}
}

// StartAll starts processes and waits until they are ready.
func StartAll(ctx context.Context, processes ...*processes.Process) error {
	for _, p := range processes {
		if err := p.Start(); err != nil {
			return err
		}
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, p := range processes {
		group.Go(func() error { return p.AwaitReady(ctx) })
	}
	return group.Wait()
}

// KillAll kills the processes as nearly simultaneously as possible.
func KillAll(processes ...*processes.Process) error {
	var group errgroup.Group
	for _, p := range processes {
		group.Go(p.Kill)
	}
	return group.Wait()
}

// Close kills the processes that are still running. It does not remove the directory.
func (c *Cluster) Close() error { return KillAll(c.All()...) }

// Status returns the status of the cluster, from the first node that answers.
func (c *Cluster) Status(ctx context.Context) (*adminv1.StatusResponse, error) {
	errs := []error{errors.New("no node answers")}
	for _, p := range c.Nodes {
		if !p.Running() {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, 2*time.Second)
		status, err := p.ClusterStatus(asking)
		cancel()
		if err == nil {
			return status, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// Leader waits until there is a leader, and returns it.
func (c *Cluster) Leader(ctx context.Context) (*processes.Process, error) {
	for {
		status, err := c.Status(ctx)
		if err == nil {
			for _, p := range c.Nodes {
				if p.ID == status.GetLeader() && p.Running() {
					return p, nil
				}
			}
			err = fmt.Errorf("the leader is %q", status.GetLeader())
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("wait for a leader: %w: %w", context.Cause(ctx), err)
		case <-time.After(pollEvery):
		}
	}
}

// Result is the output and the exit code of a command.
type Result struct {
	Stdout, Stderr string
	Exit           int
}

// Command runs a client command of the binary against a running node.
func (c *Cluster) Command(ctx context.Context, args ...string) (Result, error) {
	for _, p := range c.Nodes {
		if p.Running() {
			return Run(ctx, c.cfg.Binary, append(args, "--api", "http://"+p.API)...)
		}
	}
	return Result{}, errors.New("no node runs")
}

// Run runs a command of the binary and waits for it.
func Run(ctx context.Context, binary string, args ...string) (Result, error) {
	cmd := exec.CommandContext(ctx, binary, args...)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	result := Result{Stdout: stdout.String(), Stderr: stderr.String(), Exit: cmd.ProcessState.ExitCode()}
	var exit *exec.ExitError
	if errors.As(err, &exit) && exit.Exited() {
		err = nil
	}
	return result, err
}
