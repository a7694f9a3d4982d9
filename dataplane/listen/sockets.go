package listen

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/vpce"
	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/sched"
)

const (
	// A listener that is being closed keeps accepting until no connection has arrived for quietTime, or at
	// most for quietLimit. Closing the socket at once would drop the connections in its accept queue, even
	// if other edges share the port.
	quietTime  = 50 * time.Millisecond
	quietLimit = 2 * time.Second
	// retryTime is the delay before an address that could not be bound is tried again.
	retryTime = time.Second
)

// listener is one socket.
type listener struct {
	net.Listener
	// socket is the unwrapped listener of the operating system.
	socket net.Listener
	last   atomic.Int64 // when the last connection was accepted, Unix nanoseconds
}

// Unbound is an address of an endpoint that could not be bound.
type Unbound struct {
	Endpoint string
	Err      error
	// Since is the earliest configuration version at which the edge may already have been failing to listen
	// on the address.
	Since uint64
}

// wanted returns the addresses in the configuration t on which this edge must listen, each mapped to its
// VPC endpoint's ID.
func (s *Server) wanted(t *compile.Table) map[netip.AddrPort]string {
	want := make(map[netip.AddrPort]string)
	azs := s.cfg.AZs
	for _, l := range t.Listeners() {
		if partition.Covers(azs, l.AZ) && !Forwards(s.cfg.EndpointListeners, l.Bind) {
			want[netip.AddrPortFrom(l.Bind, s.cfg.Port)] = l.Endpoint
		}
	}
	return want
}

// Serves reports whether connections to an endpoint's network interface can reach this edge.
func (s *Server) Serves(n compile.Eni) bool {
	behindProxy := len(s.cfg.Trusted) > 0 && slices.Equal(s.cfg.AZs, []string{"none"}) && n.Bind == n.Address
	if behindProxy || Forwards(s.cfg.EndpointListeners, n.Bind) {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	_, failed := s.failed[netip.AddrPortFrom(n.Bind, s.cfg.Port)]
	return !failed && partition.Covers(s.cfg.AZs, n.AZ)
}

// Follow updates the listening sockets to match the current configuration table: it binds new VPC endpoint
// addresses and releases removed ones. It also admits the waiting clients that the table now allows. It must
// be called after each change of the table, and may be called before Run. It does not wait for requests or
// connections.
func (s *Server) Follow() {
	t := s.cfg.Table()
	if s.cfg.Keeper != nil {
		for _, region := range t.Regions() {
			s.cfg.Keeper.Cover(region)
		}
		s.cfg.Keeper.Serve(t.Certified())
	}
	s.silence.Retry()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.installed = true
	s.follow()
}

// follow updates the sockets for Follow. The caller holds mu.
func (s *Server) follow() {
	if s.closed {
		return
	}
	if err := s.open(); err != nil {
		select {
		case s.broken <- err:
		default:
		}
	}
	// Read the table under the lock, so that an older table is never applied after a newer one.
	t := s.cfg.Table()
	// The version returns to 0 when the edge moves to a restored cluster.
	since := max(t.Index(), 1)
	if !s.followed {
		// since is the configuration version from which a failure to bind is reported. On the first
		// attempt, use version 1, because the edge may have acknowledged earlier versions before it started
		// to listen.
		since = 1
	}
	s.followed = true
	if list := t.Listeners(); len(list) == len(s.seen) && len(s.failed) == 0 && (len(list) == 0 || &list[0] == &s.seen[0]) {
		// The addresses are unchanged and all are bound. Comparing pointers is enough, because a new table
		// reuses the previous table's slice if its addresses are the same.
		return
	}
	s.seen = t.Listeners()
	want := s.wanted(t)
	for addr, l := range s.bound {
		if want[addr] == "" {
			delete(s.bound, addr)
			s.release(l)
		}
	}
	for addr := range s.failed {
		if want[addr] == "" {
			delete(s.failed, addr)
		}
	}
	for addr, endpoint := range want {
		if s.bound[addr] != nil {
			continue
		}
		// Bind synchronously: it takes microseconds, and callers rely on the address as soon as Install
		// returns.
		if err := s.bind(addr); err != nil {
			u := Unbound{endpoint, err, since}
			if old, known := s.failed[addr]; known {
				u.Since = min(old.Since, since)
			} else {
				s.cfg.Logger.Warn("can't bind network interface", "address", addr, "error", err)
			}
			s.failed[addr] = u
			continue
		}
		delete(s.failed, addr)
	}
	s.interfaces.Set(float64(len(s.bound)))
	s.missing.Set(float64(len(s.failed)))
	if len(s.failed) > 0 {
		sched.Signal(s.retry)
	}
}

// bind starts listening on the address of one VPC endpoint interface. The caller holds mu.
func (s *Server) bind(addr netip.AddrPort) error {
	inner, err := s.cfg.Network.Listen(context.Background(), "tcp", addr.String(), netx.ReusePort())
	if err != nil {
		return fmt.Errorf("listen on %s: %w", addr, netx.Missing(addr.Addr(), err,
			"create the endpoint with an address of this machine (--subnet-configurations), or start this edge for the zones of its machine only (--az)"))
	}
	l := s.wrap(inner, s.arriving(false))
	s.bound[addr] = l
	if s.running {
		s.accept(l)
	}
	return nil
}

func (s *Server) wrap(inner net.Listener, cfg vpce.Config) *listener {
	l := &listener{Listener: inner, socket: inner}
	arriving := vpce.Listen(&counted{Listener: inner, of: l}, cfg)
	l.Listener = tls.NewListener(arriving, s.tls.outer)
	l.last.Store(time.Now().UnixNano())
	return l
}

// accept serves a listener's connections. The caller holds mu.
func (s *Server) accept(l *listener) {
	s.serving.Go(func() {
		if err := s.take(l); !errors.Is(err, net.ErrClosed) {
			s.cfg.Logger.Error("listener ended", "address", l.Addr().String(), "error", err)
		}
	})
}

// release closes a listener that is no longer wanted. It first waits, in the background, for a pause in
// incoming connections. The caller holds mu.
func (s *Server) release(l *listener) {
	if !s.running {
		l.Close()
		return
	}
	s.serving.Go(l.closeWhenQuiet)
}

func (l *listener) closeWhenQuiet() {
	defer func() {
		// Refuse further connections, because otherwise a steady stream of clients could keep the accept
		// queue from ever emptying.
		netx.Refuse(l.socket)
		l.Close()
	}()
	begin := time.Now()
	tick := time.NewTicker(quietTime / 5)
	defer tick.Stop()
	for now := range tick.C {
		last := max(l.last.Load(), begin.UnixNano())
		if now.Sub(time.Unix(0, last)) > quietTime || now.Sub(begin) > quietLimit {
			return
		}
	}
}

// start starts serving all listeners.
func (s *Server) start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = true
	for server, conns := range map[*http.Server]*handover{s.http: s.others, s.h2: s.h2Conns} {
		s.serving.Go(func() {
			if err := server.Serve(conns); !errors.Is(err, http.ErrServerClosed) {
				s.cfg.Logger.Error("server ended", "error", err)
			}
		})
	}
	for _, l := range s.bound {
		s.accept(l)
	}
	return s.open()
}

// watch retries the addresses that could not be bound, until ctx ends. It returns an
// error if the public listener can't be opened.
func (s *Server) watch(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-s.broken:
			return err
		case <-s.retry:
		}
		select {
		case <-ctx.Done():
			return nil
		case err := <-s.broken:
			return err
		case <-time.After(retryTime):
		}
		s.mu.Lock()
		s.follow()
		s.mu.Unlock()
	}
}

// closeListeners closes all listeners, each one after new connections have stopped arriving on it.
func (s *Server) closeListeners() {
	s.mu.Lock()
	s.closed = true
	var quiet sync.WaitGroup
	for _, l := range s.bound {
		quiet.Go(l.closeWhenQuiet)
	}
	for _, l := range slices.Concat(s.public, s.forwarded) {
		quiet.Go(l.closeWhenQuiet)
	}
	s.bound = nil
	s.mu.Unlock()
	quiet.Wait()
}

// Unbound returns the addresses that can't be bound, in order.
func (s *Server) Unbound() []Unbound {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]Unbound, 0, len(s.failed))
	for _, addr := range slices.SortedFunc(maps.Keys(s.failed), netip.AddrPort.Compare) {
		list = append(list, s.failed[addr])
	}
	return list
}

// Degraded names the addresses that can't be bound, and the listeners that conflict with the configuration. It is
// empty if there are none.
func (s *Server) Degraded() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	const shown = 3
	var reasons []string
	for _, addr := range slices.SortedFunc(maps.Keys(s.failed), netip.AddrPort.Compare) {
		if len(reasons) == shown {
			reasons = append(reasons, fmt.Sprintf("and %d more", len(s.failed)-shown))
			break
		}
		reasons = append(reasons, s.failed[addr].Err.Error())
	}
	if len(reasons) > 0 {
		reasons[0] = "does not serve all endpoints: " + reasons[0]
	}
	return strings.Join(append(reasons, s.conflicts()...), "; ")
}

// counted records when connections arrive.
type counted struct {
	net.Listener
	of *listener
}

func (c *counted) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err == nil {
		c.of.last.Store(time.Now().UnixNano())
	}
	return conn, err
}
