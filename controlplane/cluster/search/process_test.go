package search

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/controlplane/cluster"
	"github.com/posternhq/postern/internal/channel"
	clusterv1 "github.com/posternhq/postern/proto/postern/cluster/v1"
)

// process is one run of a node, assembled as package controlplane assembles it.
type process struct {
	*cluster.Node
	machine *machine
	host    *host
	disk    *disk
	stop    context.CancelFunc
	// exited is closed when the process has closed its directory.
	exited chan struct{}
	// crashed is true once the process counts as dead. Goroutines cannot be killed, so the process then shuts down
	// without a network and in a directory that nobody uses again, and its results are ignored.
	crashed atomic.Bool

	mu    sync.Mutex
	conns map[string]*channel.Conn
}

// raftStream carries raft's connections over the simulated network.
type raftStream struct{ *listener }

func (s raftStream) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return s.host.dial(ctx, string(to), raftPort)
}

func (p *process) peerConn(address string) (grpc.ClientConnInterface, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns == nil {
		return nil, net.ErrClosed
	}
	if conn := p.conns[address]; conn != nil {
		return conn, nil
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return p.host.dial(ctx, address, grpcPort)
	}
	conn, err := channel.Between(dial, address, insecure.NewCredentials(), p.DialOptions()...)
	if err != nil {
		return nil, err
	}
	p.conns[address] = conn
	return conn, nil
}

func (p *process) closeConns() {
	p.mu.Lock()
	conns := p.conns
	p.conns = nil
	p.mu.Unlock()
	for _, conn := range conns {
		_ = conn.Close()
	}
}

// run runs the node until it is stopped, is removed or fails. If join is not empty, the node first asks the nodes at
// those addresses to add it.
func (p *process) run(ctx context.Context, join []string) error {
	server := grpc.NewServer(append(p.ServerOptions(), channel.AllowPings(), grpc.NumStreamWorkers(1))...)
	clusterv1.RegisterPeerServer(server, p.PeerServer())
	var group sync.WaitGroup
	var removal error
	group.Go(func() { _ = server.Serve(p.host.listeners[grpcPort]) })
	group.Go(func() {
		p.join(ctx, join)
		for removal == nil && sleep(ctx, time.Second) {
			removal = p.CheckNotRemoved(ctx)
		}
		p.stop()
	})
	err := p.Run(ctx)
	p.stop()
	server.Stop()
	p.closeConns()
	group.Wait()
	return errors.Join(err, removal)
}

func (p *process) join(ctx context.Context, addresses []string) {
	if len(addresses) == 0 || p.WaitStarted(ctx) != nil {
		return
	}
	for i := 0; p.Ready() != nil; i++ {
		attempt, cancel := context.WithTimeout(ctx, 5*time.Second)
		err := p.RequestJoin(attempt, addresses[i%len(addresses)])
		cancel()
		if err == nil || errors.Is(err, cluster.ErrRemoved) {
			break
		}
		if !sleep(ctx, 500*time.Millisecond) {
			return
		}
	}
	p.machine.joining.Store(false)
}

// isRunning reports whether the process exists and has neither crashed nor exited.
func (p *process) isRunning() bool {
	if p == nil || p.crashed.Load() {
		return false
	}
	select {
	case <-p.exited:
		return false
	default:
		return true
	}
}

// voters returns the raft IDs of the voters in the newest membership that the process knows.
func (p *process) voters() (ids []string) {
	peers, _ := p.Peers(context.Background())
	for _, peer := range peers {
		if peer.Voter {
			ids = append(ids, peer.RaftID)
		}
	}
	return ids
}
