package channel

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// signer answers with certificates of a certain size.
type signer struct {
	syncv1.UnimplementedEdgeSyncServer
	size int
}

func (s signer) SignCertificate(context.Context, *syncv1.SignCertificateRequest) (*syncv1.SignCertificateResponse, error) {
	return &syncv1.SignCertificateResponse{Chain: [][]byte{make([]byte, s.size)}}, nil
}

func serve(t *testing.T, ln net.Listener, size int) {
	server := grpc.NewServer(AllowPings())
	syncv1.RegisterEdgeSyncServer(server, signer{size: size})
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(server.Stop)
}

// Every client accepts the largest response that a server can send, because a rejected response would
// belong to a call that has already taken effect.
func TestLargeAnswers(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	const size = 9 << 20
	serve(t, ln, size)
	between, err := Between(nil, ln.Addr().String(), insecure.NewCredentials())
	if err != nil {
		t.Fatal(err)
	}
	defer between.Close()
	client, err := ToCluster("passthrough:///"+ln.Addr().String(), insecure.NewCredentials())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for name, conn := range map[string]grpc.ClientConnInterface{"between processes": between, "to the cluster": client} {
		answer, err := syncv1.NewEdgeSyncClient(conn).SignCertificate(t.Context(), &syncv1.SignCertificateRequest{})
		if err != nil || len(answer.GetChain()[0]) != size {
			t.Errorf("%s: %d bytes, %v", name, len(answer.GetChain()), err)
		}
	}
}

// pipes is a listener of in-memory connections.
type pipes struct {
	conns chan net.Conn
	done  chan struct{}
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.done:
		return nil, io.EOF
	}
}

func (p *pipes) Close() error {
	select {
	case <-p.done:
	default:
		close(p.done)
	}
	return nil
}

func (p *pipes) Addr() net.Addr { return &net.TCPAddr{} }

// slow delivers a limited number of bytes a second.
type slow struct {
	net.Conn
	rate int
}

func (s slow) Read(b []byte) (int, error) {
	n, err := s.Conn.Read(b[:min(len(b), 1+s.rate/10)])
	time.Sleep(time.Duration(n) * time.Second / time.Duration(s.rate))
	return n, err
}

// A message that takes a minute to arrive does arrive.
func TestHeardDuringLongMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := &pipes{conns: make(chan net.Conn), done: make(chan struct{})}
		serve(t, ln, 3<<20)
		dial := func(context.Context, string) (net.Conn, error) {
			here, there := net.Pipe()
			ln.conns <- there
			return slow{here, 50_000}, nil
		}
		conn, err := Between(dial, "there:1", insecure.NewCredentials())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		began, longest := time.Now(), time.Duration(0)
		done := make(chan struct{})
		go func() {
			defer close(done)
			if _, err := syncv1.NewEdgeSyncClient(conn).SignCertificate(t.Context(), &syncv1.SignCertificateRequest{}); err != nil {
				t.Error(err)
			}
		}()
		for {
			select {
			case <-time.After(100 * time.Millisecond):
				longest = max(longest, time.Since(conn.Heard()))
				continue
			case <-done:
			}
			break
		}
		if took := time.Since(began); took < time.Minute || longest > time.Second {
			t.Errorf("%v for the message, with a silence of %v", took, longest)
		}
	})
}

func TestClientReconnectsSoonAfterALongOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ln := &pipes{conns: make(chan net.Conn), done: make(chan struct{})}
		serve(t, ln, 1)
		back := time.Now().Add(5 * time.Minute)
		dial := grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if time.Now().Before(back) {
				return nil, syscall.ECONNREFUSED
			}
			here, there := net.Pipe()
			ln.conns <- there
			return here, nil
		})
		conn, err := ToCluster("passthrough:///there:1", insecure.NewCredentials(), dial)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.Connect()
		time.Sleep(time.Until(back) + 2*clientReconnectLimit)
		if _, err := syncv1.NewEdgeSyncClient(conn).SignCertificate(t.Context(), &syncv1.SignCertificateRequest{}); err != nil {
			t.Error(err)
		}
	})
}
