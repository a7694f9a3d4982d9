package balancer

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/simpath"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/delivery"
	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/requestfeed"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Config configures a Server.
type Config struct {
	// AZs limits the server to the network interfaces in these availability zones. Empty means all.
	AZs []string
	// Port is the port on which edges serve endpoints.
	Port    uint16
	Network netx.Network
	// Reserved lists the addresses of the edge's public listeners, which a load balancer must not share.
	Reserved []string
	// Certificate returns the certificate that the cluster's CA has issued to this edge for a name, or nil.
	Certificate func(ctx context.Context, name string) *tls.Certificate
	// DrainTimeout is how long open connections have to finish when the server stops.
	DrainTimeout time.Duration
	// Stale reports whether the configuration is too old to admit new connections. It may be nil.
	Stale func() bool
	// Tally counts the requests that outages affect. It may be nil.
	Tally *outage.Tally
	// Journal, if set, records finished requests.
	Journal *requestfeed.Journal
	// Shortages, if set, is told of connections that are refused for lack of open files.
	Shortages *fairshare.Reporter
	Logger    *slog.Logger
}

// Server serves all load balancers of one edge.
type Server struct {
	cfg Config
	// current is the configuration in use. It is never nil.
	current atomic.Pointer[configuration]
	// connections and waiting count the open connections, and those among them that are not admitted.
	connections, waiting atomic.Int64
	work                 sync.WaitGroup
	stop                 drainState

	mu sync.Mutex
	// spawn runs a task until Run ends. It is nil unless Run is running.
	spawn func(task func(context.Context))
	table *compile.Table
	// sockets holds the listening sockets by address. An address that could not be bound has a nil entry.
	sockets map[string]net.Listener
	// unbound describes the addresses that this machine has, but that could not be bound.
	unbound map[string]delivery.Pending
	targets map[targetKey]*target
	// failures holds the reason for each address that could not be bound.
	failures map[string]string

	// flowsMu guards flows. It can be locked while mu is held.
	flowsMu sync.Mutex
	flows   map[*flow]struct{}
}

// configuration is what a Server serves at one version. It is immutable.
type configuration struct {
	table *compile.Table
	index uint64
	// since is the oldest version that the previous configuration lacked.
	since     uint64
	balancers map[*compile.Balancer]*balancer
	// entrances is keyed by the address of the socket.
	entrances map[string]*entrance
	// groups is keyed by ARN.
	groups map[string]*group
	// replaced is closed when a newer configuration is in use.
	replaced chan struct{}
}

// balancer is a load balancer with the network interfaces that this edge serves.
type balancer struct {
	*compile.Balancer
	nodes  []*edgev1.BalancerInterface
	groups map[string]*group
	// transports holds the connections of each node to HTTP targets, by the id of the node.
	transports map[string]*transport
}

// entrance is a listener at one address.
type entrance struct {
	*compile.Entrance
	balancer *balancer
	listener *compile.BalancerListener
	node     *edgev1.BalancerInterface
}

// New returns a Server without load balancers.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, sockets: map[string]net.Listener{}, targets: map[targetKey]*target{}, flows: map[*flow]struct{}{}}
	s.unbound = map[string]delivery.Pending{}
	s.failures = map[string]string{}
	s.stop.begun, s.stop.begin = context.WithCancel(context.Background())
	s.stop.closed, s.stop.close = context.WithCancel(context.Background())
	s.current.Store(&configuration{replaced: make(chan struct{})})
	return s
}

// Install replaces the configuration. When it returns, the new listeners accept connections, and the
// connections that the new configuration forbids are closed. A nil table removes all load balancers.
func (s *Server) Install(t *compile.Table) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.table = t
	if s.spawn != nil {
		s.follow()
	}
}

// retryTime is the delay before an address that could not be bound is tried again.
const retryTime = time.Second

// Run serves until ctx is done. It then closes the listeners, finishes what is in flight, and returns when its
// goroutines have ended.
func (s *Server) Run(ctx context.Context) error {
	tasks, stopTasks := context.WithCancel(context.WithoutCancel(ctx))
	defer stopTasks()
	s.mu.Lock()
	s.spawn = func(task func(context.Context)) { s.work.Go(func() { task(tasks) }) }
	s.follow()
	s.mu.Unlock()

	retry := time.NewTicker(retryTime)
	defer retry.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-retry.C:
			s.mu.Lock()
			s.bind(s.current.Load())
			s.mu.Unlock()
			s.abandonBrokenFlows()
		}
	}

	s.drain()
	stopTasks()
	s.mu.Lock()
	s.table = nil
	s.follow()
	s.spawn = nil
	s.mu.Unlock()
	s.work.Wait()
	return nil
}

// follow puts s.table into effect. The caller holds mu.
func (s *Server) follow() {
	old := s.current.Load()
	if s.table.Index() < old.index {
		s.rewindPending()
	}
	if s.table.SameBalancers(old.table) {
		s.followNetwork(old)
		return
	}
	next := &configuration{
		table:     s.table,
		index:     s.table.Index(),
		since:     old.index + 1,
		balancers: map[*compile.Balancer]*balancer{},
		entrances: map[string]*entrance{},
		groups:    map[string]*group{},
		replaced:  make(chan struct{}),
	}
	for compiled := range s.table.Balancers() {
		b := old.balancers[compiled]
		if b == nil {
			b = s.newBalancer(compiled)
		}
		next.add(b, s.cfg.Port)
	}
	s.current.Store(next)
	close(old.replaced)
	s.bind(next)
	s.closeForbidden(next)
	s.dropTargets(next)
	next.checkAfterOutages(old)
	for compiled, b := range old.balancers {
		if next.balancers[compiled] == nil {
			for _, t := range b.transports {
				t.CloseIdleConnections()
			}
		}
	}
}

// followNetwork puts into effect a table whose load balancers have not changed. The caller holds mu.
func (s *Server) followNetwork(old *configuration) {
	next := *old
	next.index = s.table.Index()
	next.table = s.table
	next.replaced = make(chan struct{})
	s.current.Store(&next)
	close(old.replaced)
	next.checkAfterOutages(old)
	if !s.table.SameNetwork(old.table) {
		s.closeForbidden(&next)
	}
}

func (s *Server) newBalancer(compiled *compile.Balancer) *balancer {
	b := &balancer{Balancer: compiled, groups: map[string]*group{}, transports: map[string]*transport{}}
	for _, node := range compiled.GetInterfaces() {
		if partition.Covers(s.cfg.AZs, node.GetZone()) {
			b.nodes = append(b.nodes, node)
			b.transports[node.GetId()] = s.newTransport(b)
		}
	}
	if len(b.nodes) == 0 {
		return b
	}
	for _, g := range compiled.GetGroups() {
		b.groups[g.GetGroup().GetTargetGroupArn()] = s.newGroup(b, g)
	}
	return b
}

func (c *configuration) add(b *balancer, edgePort uint16) {
	c.balancers[b.Balancer] = b
	for arn, g := range b.groups {
		c.groups[arn] = g
	}
	for _, l := range b.Listeners {
		for _, e := range l.Entrances {
			for _, node := range b.nodes {
				if node.GetId() == e.Interface {
					c.entrances[simpath.Address(e.Socket, edgePort)] = &entrance{Entrance: e, balancer: b, listener: l, node: node}
				}
			}
		}
	}
}

// bind opens and closes sockets to match a configuration. The caller holds mu.
func (s *Server) bind(c *configuration) {
	for address, socket := range s.sockets {
		if c.entrances[address] == nil {
			delete(s.sockets, address)
			delete(s.unbound, address)
			delete(s.failures, address)
			if socket != nil {
				socket.Close()
			}
		}
	}
	if s.stop.begun.Err() != nil {
		// A stopping server opens no sockets.
		return
	}
	for address, e := range c.entrances {
		socket, tried := s.sockets[address]
		if socket != nil {
			continue
		}
		socket, err := s.listen(address)
		if err != nil {
			s.failures[address] = describeBindError(e, address, err)
			if !tried {
				s.cfg.Logger.Warn("can't listen for a load balancer; retrying", "balancer", e.balancer.GetArn(), "address", address, "error", err)
			}
			// An address that this machine lacks may belong to another edge, so the barrier does not wait for it.
			if !tried && !errors.Is(err, syscall.EADDRNOTAVAIL) {
				const reason = "a listener's address cannot be bound; the edge's log has the cause"
				s.unbound[address] = delivery.Pending{Resource: e.balancer.GetArn(), Reason: reason, Since: c.since}
			}
			s.sockets[address] = nil
			continue
		}
		s.sockets[address] = socket
		delete(s.unbound, address)
		delete(s.failures, address)
		s.spawn(func(ctx context.Context) { s.accept(ctx, socket, address) })
	}
}
