package channel

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// hedgeInterval is how long a dial may stay unanswered before another dial starts beside it.
const hedgeInterval = 500 * time.Millisecond

// hedged returns a dialer that starts further dials while the earlier ones get no answer, and returns the first result.
//
// gRPC's backoff begins only when a dial has failed. Until then, the kernel resends an unanswered SYN with exponential backoff
// of its own, so a client would notice only many seconds later that its server is back. A shorter timeout would instead fail
// on a slow network.
func hedged(dial Dialer) Dialer {
	type result struct {
		conn net.Conn
		err  error
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		results := make(chan result)
		for {
			go func() {
				conn, err := dial(ctx, address)
				select {
				case results <- result{conn, err}:
				case <-ctx.Done():
					if err == nil {
						_ = conn.Close()
					}
				}
			}()
			select {
			case first := <-results:
				return first.conn, first.err
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(hedgeInterval):
			}
		}
	}
}

func dialTCP(ctx context.Context, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", address)
}

// isDialedDirectly reports whether gRPC would open a TCP connection to a target's own address. gRPC handles a proxy or a
// Unix socket only with its default dialer.
func isDialedDirectly(target string) bool {
	if strings.HasPrefix(target, "unix:") {
		return false
	}
	host := target[strings.LastIndexByte(target, '/')+1:]
	proxy, err := http.ProxyFromEnvironment(&http.Request{URL: &url.URL{Scheme: "https", Host: host}})
	return proxy == nil && err == nil
}
