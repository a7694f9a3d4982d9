package syncclient

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/delivery"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// link is an in-memory network with one server, whose data arrives at a limited rate.
type link struct {
	rate  int // bytes a second
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

func (l *link) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, io.EOF
	}
}

func (l *link) Close() error   { l.once.Do(func() { close(l.done) }); return nil }
func (l *link) Addr() net.Addr { return &net.TCPAddr{} }

func (l *link) dial(ctx context.Context, _ string) (net.Conn, error) {
	here, there := net.Pipe()
	select {
	case l.conns <- there:
		return slowly{here, l.rate}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type slowly struct {
	net.Conn
	rate int
}

func (s slowly) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b[:min(len(b), 1+s.rate/10)])
	time.Sleep(time.Duration(n) * time.Second / time.Duration(s.rate))
	return n, err
}

// Over a slow link, a resource arrives even if the transfer takes much longer than a server may be silent.
// The client still abandons a server that stops in the middle of a resource.
func TestSlowLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOrigin()
		o.change(map[string]string{"api": strings.Repeat("x", 3<<20)})
		full := o.full()
		l := &link{rate: 64 << 10, conns: make(chan net.Conn), done: make(chan struct{})}
		var mu sync.Mutex
		streams := 0
		server := grpc.NewServer()
		syncv1.RegisterEdgeSyncServer(server, &script{play: func(_ *syncv1.Hello, s syncv1.EdgeSync_SubscribeServer) error {
			mu.Lock()
			streams++
			mu.Unlock()
			if err := s.Send(snapshotOf(full)); err != nil {
				return err
			}
			<-s.Context().Done()
			return nil
		}})
		go func() { _ = server.Serve(l) }()
		conn, err := channel.Between(l.dial, "there:1", insecure.NewCredentials())
		if err != nil {
			t.Fatal(err)
		}
		began, installed := time.Now(), make(chan time.Duration, 1)
		c, err := New(Config{
			Domain: domain, Carrier: "e1", Places: []Place{{ID: "e1", Kind: "edge"}}, Servers: []string{"there:1"}, Verify: verifySignature,
			Dial:    func(string) (grpc.ClientConnInterface, error) { return kept{conn}, nil },
			Install: func(delivery.Update) []delivery.Rejection { installed <- time.Since(began); return nil },
			Clock:   func() time.Duration { return time.Since(began) + 1 },
		})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- c.Run(ctx) }()
		if took := <-installed; took < 48*time.Second {
			t.Errorf("3 MiB arrived in %v: the link is not slow", took)
		}
		mu.Lock()
		if streams != 1 {
			t.Errorf("%d streams for one snapshot", streams)
		}
		mu.Unlock()
		time.Sleep(20 * time.Second) // nothing arrives any more
		mu.Lock()
		if streams < 2 {
			t.Error("the client stays with a silent server")
		}
		mu.Unlock()
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		_ = conn.Close()
		server.Stop()
	})
}

// kept is a connection that its users can't close.
type kept struct{ *channel.Conn }

func (kept) Close() error { return nil }
