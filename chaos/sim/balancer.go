package sim

import (
	"context"
	"net/http"
	"slices"
	"time"

	healthv1 "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/posternhq/postern/internal/sched"
)

const (
	// balancerAddress is the cluster's API address.
	balancerAddress = "cluster"
	// healthInterval is both the interval and the timeout of the health checks.
	healthInterval = time.Second
	// maxFailedChecks is the number of failed health checks after which a node's connections are closed.
	maxFailedChecks = 2
	// nodePollInterval is how often a connection looks for a node while none runs.
	nodePollInterval = 50 * time.Millisecond
)

// balancer models the apiBalancer of package deploy/processes, which passes each connection to the first healthy node.
type balancer struct {
	*cluster
	// failedChecks counts each node's consecutive failed health checks.
	failedChecks map[string]int
	conns        []*balancedConn
}

type balancedConn struct {
	node  string
	close context.CancelFunc
}

func (b *balancer) isRunning(node string) bool { return b.runningMember(node) != nil }
func (b *balancer) isAwake(node string) bool {
	return b.isRunning(node) && !b.byName[node].process.paused
}
func (b *balancer) isHealthy(node string) bool { return b.isAwake(node) && b.failedChecks[node] == 0 }

// bestNode returns the node for a new connection, or "" if no node runs.
func (b *balancer) bestNode() string {
	for _, qualifies := range []func(string) bool{b.isHealthy, b.isAwake, b.isRunning} {
		if i := slices.IndexFunc(b.nodes, qualifies); i >= 0 {
			return b.nodes[i]
		}
	}
	return ""
}

// forward passes a request to a node.
func (b *balancer) forward(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	for b.bestNode() == "" {
		if b.clients.Wait(ctx, nodePollInterval) == sched.Ended {
			return nil, errUnreachable
		}
	}
	own := &balancedConn{node: b.bestNode(), close: cancel}
	b.conns = append(b.conns, own)
	resp, err := b.callNode(ctx, own.node, r)
	b.conns = slices.DeleteFunc(b.conns, func(c *balancedConn) bool { return c == own })
	return resp, err
}

// watchHealth checks all nodes whenever the clients are active, and closes the connections to nodes that keep failing.
func (b *balancer) watchHealth(rests *restSchedule) {
	ctx := context.Background()
	// The checks of a real cluster are not in step with the experiment.
	sched.Pause(ctx, b.clients, sched.Around(b.clients, healthInterval))
	for {
		next := b.world.now() + healthInterval
		checks := sched.NewGroup(b.clients, len(b.nodes))
		for _, node := range b.nodes {
			checks.Go(func() { b.checkHealth(ctx, node) })
		}
		checks.Wait()
		for _, c := range b.conns {
			hasBetterNode := slices.ContainsFunc(b.nodes, b.isHealthy) || !b.isAwake(c.node) && slices.ContainsFunc(b.nodes, b.isAwake)
			if hasBetterNode && b.failedChecks[c.node] >= maxFailedChecks {
				c.close()
			}
		}
		sched.Pause(ctx, b.clients, next-b.world.now())
		rests.wait(ctx)
	}
}

func (b *balancer) checkHealth(ctx context.Context, node string) {
	ctx, cancel := sched.WithTimeout(ctx, b.clients, healthInterval, nil)
	defer cancel()
	answer, err := healthv1.NewHealthClient(grpcChannel{b.cluster, b.clients, node}).Check(ctx, &healthv1.HealthCheckRequest{})
	if err == nil && answer.GetStatus() == healthv1.HealthCheckResponse_SERVING {
		b.failedChecks[node] = 0
	} else {
		b.failedChecks[node]++
	}
}
