package application

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/traffic"
	"github.com/posternhq/postern/chaos/userprogram"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/requestclass"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

// These constants limit the client's unfinished requests. Further requests are skipped. Each request that overlaps
// another can start an instance of a function, and many starts at once slow the machine until every request times out.
const (
	maxInFlight              = userprogram.MaxInFlight
	maxInFlightWithFunctions = 8
	maxInFlightWithoutFault  = 1
)

// startClient starts to send requests until ctx ends.
func (a *Application) startClient(ctx context.Context) (err error) {
	c := a.client()
	var send func(context.Context) error
	if a.hasCommand() {
		err = a.openProgram(ctx)
		send = a.program.Run
	} else {
		send, err = a.newHTTPClient()
	}
	if err != nil {
		return err
	}
	if c.Persistent {
		a.followProgram(ctx, c)
		return nil
	}
	var inFlight atomic.Int32
	a.inFlightLimit.Store(maxInFlightWithoutFault)
	call := func(int, time.Time) {
		defer inFlight.Add(-1)
		if inFlight.Add(1) > a.inFlightLimit.Load() {
			return
		}
		if a.sending.Acquire(ctx, 1) != nil {
			return
		}
		defer a.sending.Release(1)
		finish := a.requests.begin()
		finish(userprogram.SendWithin(ctx, c.Timeout, send))
	}
	schedule := userprogram.Calibrate(a.cfg.Client, call)
	a.cfg.Client.Interval = schedule.Every
	a.running.Go(func() { schedule.Run(ctx, call) })
	return nil
}

// inFlightLimitUnderFault returns how many requests may hang before the client skips further ones.
func (a *Application) inFlightLimitUnderFault() int32 {
	if slices.ContainsFunc(a.dependencies, func(d Dependency) bool { return d.Fault == fault.Function }) {
		return maxInFlightWithFunctions
	}
	return maxInFlight
}

func (a *Application) newResolver(cache *vpcclient.Cache) (*vpcclient.Proxy, error) {
	return vpcclient.New(vpcclient.Config{
		Network: netx.Host(),
		Resolve: func(context.Context, vpcclient.Where) (vpcclient.Placement, error) { return a.place, nil },
		Cache:   cache,
		Logger:  slog.New(slog.DiscardHandler),
	})
}

// newHTTPClient returns the built-in client. It opens a connection for each request, and never retries.
func (a *Application) newHTTPClient() (send func(context.Context) error, err error) {
	c := a.client()
	u, err := url.Parse(c.URL)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("the URL %q must begin with https:// or http://, followed by a host name", c.URL)
	}
	r := traffic.Request{Method: c.Method, Host: u.Host, Plain: u.Scheme == "http", Path: u.RequestURI(), Body: []byte(c.Body)}
	if r.Header, err = traffic.ParseHeaders(c.Headers); err != nil {
		return nil, err
	}
	if c.Sign {
		r.Sign = traffic.Signer(a.cfg.AWS, r.Body)
	}
	dial, err := a.newDialer()
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(a.cfg.CA)
	transport := &http.Transport{
		DialContext:         dial,
		TLSClientConfig:     &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout: c.Timeout + time.Second,
		DisableKeepAlives:   true,
	}
	return func(ctx context.Context) error {
		var response history.Line
		if err := r.RoundTrip(ctx, transport, &response); err != nil {
			return err
		}
		if response.Class.IsMaskedBy(response.Status) {
			return fmt.Errorf("the response had the status %d, which masks an error", response.Status)
		}
		if response.Class != requestclass.Served {
			return fmt.Errorf("the response had the status %d", response.Status)
		}
		return nil
	}, nil
}

// newDialer returns a dialer that uses the addresses of a name in turn, so that a short run of requests meets them all.
func (a *Application) newDialer() (traffic.Dialer, error) {
	resolver, err := a.newResolver(&vpcclient.Cache{
		Keep: a.cache.Keep,
		Now:  func(context.Context) (time.Time, float64) { return a.clock.at(time.Now()), a.clock.speed },
	})
	var connections atomic.Uint32
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		addresses, err := resolver.Lookup(ctx, a.place, host)
		if err != nil {
			return nil, err
		}
		slices.SortFunc(addresses, netip.Addr.Compare)
		next := addresses[connections.Add(1)%uint32(len(addresses))].Unmap()
		to, err := netip.ParseAddrPort(net.JoinHostPort(next.String(), port))
		if err != nil || !a.place.Simulates(to) {
			return nil, fmt.Errorf("nothing that Postern simulates listens on port %s of %s", port, next)
		}
		return a.place.Dial(ctx, network, to.String())
	}, err
}
