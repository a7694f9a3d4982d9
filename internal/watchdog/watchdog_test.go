package watchdog

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// network is an in-memory network to one server. After cutAfter, it drops what the server sends.
type network struct {
	*bufconn.Listener
	dropping atomic.Bool
}

func newNetwork() *network { return &network{Listener: bufconn.Listen(1 << 20)} }

func (n *network) cutAfter(d time.Duration) { time.AfterFunc(d, func() { n.dropping.Store(true) }) }

func (n *network) dial(ctx context.Context, _ string) (net.Conn, error) {
	conn, err := n.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	return lossyConn{conn, n}, nil
}

type lossyConn struct {
	net.Conn
	network *network
}

func (c lossyConn) Read(p []byte) (int, error) {
	for {
		n, err := c.Conn.Read(p)
		if err != nil || !c.network.dropping.Load() {
			return n, err
		}
	}
}

// parts is the number of parts of a long transfer, which are partEvery apart.
const (
	parts     = 20
	partEvery = 30 * time.Second
	// never stands for a time that no test reaches.
	never = 24 * time.Hour
)

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// node never answers Status, ignores the timeout of a wait that takes ten minutes, and sends a backup slowly.
type node struct {
	adminv1.UnimplementedAdminServer
}

func (node) Status(ctx context.Context, _ *adminv1.StatusRequest) (*adminv1.StatusResponse, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func (node) ListPeers(ctx context.Context, _ *adminv1.ListPeersRequest) (*adminv1.ListPeersResponse, error) {
	sleep(ctx, time.Second)
	return &adminv1.ListPeersResponse{}, nil
}

func (node) Wait(_ *adminv1.WaitRequest, stream grpc.ServerStreamingServer[adminv1.WaitResponse]) error {
	sleep(stream.Context(), parts*partEvery)
	return stream.Send(&adminv1.WaitResponse{Done: true})
}

func (node) SaveSnapshot(_ *adminv1.SaveSnapshotRequest, stream grpc.ServerStreamingServer[adminv1.SaveSnapshotResponse]) error {
	for range parts {
		sleep(stream.Context(), partEvery)
		if err := stream.Send(&adminv1.SaveSnapshotResponse{}); err != nil {
			return err
		}
	}
	return nil
}

func drain[T any](stream grpc.ServerStreamingClient[T], err error) error {
	for err == nil {
		_, err = stream.Recv()
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func checkDuration(t *testing.T, began time.Time, want time.Duration) {
	t.Helper()
	if took := time.Since(began); (took - want).Abs() > probeInterval+tick {
		t.Errorf("the call took %v of virtual time, want %v", took, want)
	}
}

func TestGRPC(t *testing.T) {
	type call = func(context.Context, adminv1.AdminClient) error
	askStatus := func(ctx context.Context, c adminv1.AdminClient) error {
		_, err := c.Status(ctx, &adminv1.StatusRequest{})
		return err
	}
	save := func(ctx context.Context, c adminv1.AdminClient) error {
		return drain(c.SaveSnapshot(ctx, &adminv1.SaveSnapshotRequest{}))
	}
	wait := func(timeout time.Duration) call {
		return func(ctx context.Context, c adminv1.AdminClient) error {
			return drain(c.Wait(ctx, &adminv1.WaitRequest{TimeoutMs: timeout.Milliseconds()}))
		}
	}
	for _, c := range []struct {
		name       string
		call       call
		cut, limit time.Duration
		want       codes.Code
		after      time.Duration
	}{
		{name: "silent from the start", call: askStatus, want: codes.Unavailable, after: Patience},
		{name: "only the call hangs", call: askStatus, cut: never, want: codes.DeadlineExceeded, after: CallLimit},
		{name: "a long backup", call: save, cut: never, after: parts * partEvery},
		{name: "a backup that stops", call: save, cut: 100 * time.Second, want: codes.Unavailable, after: 100*time.Second + Patience},
		{name: "a long wait", call: wait(0), cut: never, after: parts * partEvery},
		{name: "a wait that loses its node", call: wait(0), cut: time.Minute, want: codes.Unavailable, after: time.Minute + Patience},
		{name: "a wait past its timeout", call: wait(time.Minute), cut: never, want: codes.DeadlineExceeded, after: time.Minute + Margin},
		{name: "a limit and a silent node", call: askStatus, limit: time.Second, want: codes.Unavailable, after: time.Second + Margin},
		{
			name: "a clean-up keeps the limit",
			call: func(ctx context.Context, c adminv1.AdminClient) error {
				return askStatus(context.WithoutCancel(ctx), c)
			},
			cut: never, limit: 20 * time.Second, want: codes.DeadlineExceeded, after: 20*time.Second + Margin,
		},
		{
			name: "a clean-up after the limit works on a healthy node",
			call: func(ctx context.Context, c adminv1.AdminClient) error {
				time.Sleep(time.Minute)
				_, err := c.ListPeers(ctx, &adminv1.ListPeersRequest{})
				return err
			},
			cut: never, limit: time.Second, after: time.Minute + time.Second,
		},
		{
			name: "a second call gives up sooner",
			call: func(ctx context.Context, c adminv1.AdminClient) error {
				_ = askStatus(ctx, c)
				return askStatus(ctx, c)
			},
			want: codes.Unavailable, after: Patience + shortPatience,
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				n.cutAfter(c.cut)
				synctest.Wait()
				server := grpc.NewServer()
				adminv1.RegisterAdminServer(server, node{})
				go func() { _ = server.Serve(n) }()
				defer server.Stop()
				raw, err := grpc.NewClient("passthrough:///n1",
					grpc.WithContextDialer(n.dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
				if err != nil {
					t.Fatal(err)
				}
				conn := GRPC(raw, "n1")
				defer conn.Close()
				ctx := ForCommand(t.Context())
				SetLimit(ctx, c.limit)
				began := time.Now()
				if err := c.call(ctx, adminv1.NewAdminClient(conn)); status.Code(err) != c.want {
					t.Errorf("the call returned %v, want %v", err, c.want)
				}
				checkDuration(t, began, c.after)
			})
		})
	}
}

func TestHTTP(t *testing.T) {
	mux := http.NewServeMux()
	mux.HandleFunc("/hang", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	mux.HandleFunc("/long", func(w http.ResponseWriter, r *http.Request) {
		for range parts {
			sleep(r.Context(), partEvery)
			_, _ = io.WriteString(w, "part")
			_ = http.NewResponseController(w).Flush()
		}
	})
	for _, c := range []struct {
		name, path string
		cut        time.Duration
		want       string
		after      time.Duration
	}{
		{name: "silent from the start", path: "/long", want: "has not responded for 10s", after: Patience},
		{name: "only the request hangs", path: "/hang", cut: never, want: "has not finished a request", after: CallLimit},
		{name: "a long response", path: "/long", cut: never, after: parts * partEvery},
		{name: "a response that stops", path: "/long", cut: 100 * time.Second, want: "has not responded", after: 100*time.Second + Patience},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork()
				n.cutAfter(c.cut)
				synctest.Wait()
				server := &http.Server{Handler: mux}
				go func() { _ = server.Serve(n) }()
				defer server.Close()
				base := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
					return n.dial(ctx, address)
				}}
				defer base.CloseIdleConnections()
				client := &http.Client{Transport: &Transport{Base: base}}
				began := time.Now()
				response, err := client.Get("http://n1" + c.path)
				if err == nil {
					_, err = io.ReadAll(response.Body)
					_ = response.Body.Close()
				}
				if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
					t.Errorf("the request returned %v, want %q", err, c.want)
				}
				checkDuration(t, began, c.after)
			})
		})
	}
}
