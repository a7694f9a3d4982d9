package listen

import (
	"context"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/vpce"
)

// directory gives package vpce access to the endpoints of the current table.
type directory struct{ server *Server }

func (d directory) ByAddress(local netip.Addr) (string, vpce.Endpoint) {
	t := d.server.cfg.Table()
	list := t.Listeners()
	i, found := slices.BinarySearchFunc(list, local, func(l compile.Listener, a netip.Addr) int { return l.Bind.Compare(a) })
	if !found {
		return "", nil
	}
	e, v := t.Endpoint(list[i].Endpoint), t.VPC(list[i].VPC)
	if e == nil || v == nil {
		return "", nil
	}
	return e.ID, &endpoint{e, v, list[i].Address, d.server.cfg.Now}
}

func (d directory) ByID(id string) vpce.Endpoint {
	t := d.server.cfg.Table()
	e := t.Endpoint(id)
	if e == nil {
		return nil
	}
	return &endpoint{e, t.VPC(e.VPC), netip.Addr{}, d.server.cfg.Now}
}

// endpoint is an endpoint with its VPC.
type endpoint struct {
	endpoint *compile.Endpoint
	vpc      *compile.VPC
	address  netip.Addr
	now      func() time.Time
}

func (e *endpoint) Source(remote netip.Addr) (netip.Addr, bool) {
	if e.vpc == nil {
		return netip.Addr{}, false
	}
	return e.vpc.Source(remote, e.address)
}
func (e *endpoint) Admits(source netip.Addr) bool { return e.endpoint.Admits(source, e.address) }
func (e *endpoint) Accepts() bool                 { return e.endpoint.Accepts(e.address, e.now()) }
func (e *endpoint) VPC() string                   { return e.endpoint.VPC }
func (e *endpoint) Interface() netip.Addr         { return e.address }

// arriving returns the configuration for admitting a listener's connections.
func (s *Server) arriving(public bool) vpce.Config {
	return vpce.Config{Directory: directory{s}, Public: public, Trusted: s.cfg.Trusted, Silence: &s.silence}
}

// ServeFrom serves a request without a connection, as if it had been sent from the local address from to
// the local address to. An invalid address stands for the public listener. ServeFrom reports whether the
// client is admitted; if not, the request gets no response.
func (s *Server) ServeFrom(from, to netip.Addr, w http.ResponseWriter, r *http.Request) (admitted bool) {
	arrival, admitted := vpce.Listen(nil, s.arriving(!to.IsValid())).Arrival(from, to)
	if admitted {
		s.cfg.Handler.ServeHTTP(w, r.WithContext(WithArrival(r.Context(), func() *vpce.Arrival { return arrival })))
	}
	return admitted
}

// connKey is the context key for the origin (vpce.Arrival) of a request's connection.
type connKey struct{}

// WithArrival returns a context from which ArrivalOf reads the connection's origin. Only the edge's own
// packages can set it: nothing that a client sends ends up under this key.
func WithArrival(ctx context.Context, a func() *vpce.Arrival) context.Context {
	return context.WithValue(ctx, connKey{}, a)
}

// ArrivalOf returns where the connection of a request came from, nil if it did not come
// through a Server.
func ArrivalOf(ctx context.Context) *vpce.Arrival {
	if f, ok := ctx.Value(connKey{}).(func() *vpce.Arrival); ok {
		return f()
	}
	return nil
}
