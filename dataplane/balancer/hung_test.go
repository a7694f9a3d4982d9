package balancer

import (
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/fairshare"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/test/poll"
)

// A client that gives up frees its connection, even while the load balancer is stuck in a write to the target.
func TestHungTargetKeepsNoConnection(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports a reset before the data that precedes it")
	}
	for _, protocol := range []string{loadbalancer.TCP, loadbalancer.HTTP} {
		t.Run(protocol, func(t *testing.T) {
			l := newLab(t, protocol, serveTarget(t, "10.0.0.1", func(_ http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost {
					<-t.Context().Done()
				}
			}))
			l.awaitHealth("healthy")
			conn, err := net.Dial("tcp", strings.TrimPrefix(l.url, "http://"))
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprint(conn, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000000\r\n\r\n")
			for err == nil {
				conn.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
				_, err = conn.Write(make([]byte, 64<<10))
			}
			netx.Reset(conn)
			poll.Until(t, "the connection is released", func() bool { return l.connections.Load() == 0 && fairshare.Files.Used() == 0 })
		})
	}
}

func TestListenerAboveItsShareIsRefusedAlone(t *testing.T) {
	hung := newLab(t, loadbalancer.TCP, backend(t, "10.0.0.1", 200))
	other := newLab(t, loadbalancer.TCP, backend(t, "10.0.0.2", 200))
	other.balancer.Listeners[0].Port = 81
	other.install()
	for _, e := range hung.current.Load().entrances {
		var waiting clientConn
		defer waiting.files.Release()
		for err := waiting.claimFiles(e); err == nil; {
			err = waiting.files.Take(2)
		}
	}
	if got := hung.get(t.Context()); strings.HasPrefix(got, "200") {
		t.Errorf("the listener that has nearly all files responds with %q", got)
	}
	other.want("200 10.0.0.2")
}
