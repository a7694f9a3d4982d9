// Package debughttp serves the admin endpoints of every role: liveness, readiness, metrics and profiles. It
// has no authentication. Orchestrators and Prometheus may read the first three from anywhere, so the
// listener need not be on loopback. Profiles expose the memory of the process and slow it down, so they are
// served only to callers on this machine, as are faults, the request feed and an edge's health.
package debughttp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/posternhq/postern/internal/edgehealth"
	"github.com/posternhq/postern/internal/httpguard"
	"github.com/posternhq/postern/internal/requestfeed"
)

// Config configures a Server.
type Config struct {
	Listener net.Listener
	Gatherer prometheus.Gatherer
	// Ready returns nil if the role is ready, else the reason why not. It must not block.
	Ready func() error
	// Faults, if not nil, serves /faults to callers on this machine.
	Faults http.Handler
	// Requests, if not nil, serves an edge's request feed to callers on this machine.
	Requests http.Handler
	// Serving, if not nil, serves an edge's health to DNS servers on this machine.
	Serving http.Handler
}

// Server serves /livez, /readyz, /metrics and /debug/pprof/.
type Server struct {
	cfg  Config
	http *http.Server
}

// New returns a Server. It serves nothing until Run is called.
func New(cfg Config) *Server {
	mux := http.NewServeMux()
	// Liveness only means that the process answers; a deadlocked one does not.
	mux.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	mux.Handle("GET /readyz", Readiness(cfg.Ready))
	mux.Handle("GET /metrics", promhttp.HandlerFor(cfg.Gatherer, promhttp.HandlerOpts{}))
	mux.HandleFunc("/debug/pprof/", local(pprof.Index))
	mux.HandleFunc("/debug/pprof/cmdline", local(pprof.Cmdline))
	mux.HandleFunc("/debug/pprof/profile", local(pprof.Profile))
	mux.HandleFunc("/debug/pprof/symbol", local(pprof.Symbol))
	mux.HandleFunc("/debug/pprof/trace", local(pprof.Trace))
	if cfg.Faults != nil {
		mux.HandleFunc("/faults", local(cfg.Faults.ServeHTTP))
	}
	if cfg.Requests != nil {
		mux.HandleFunc("GET "+requestfeed.Path, local(cfg.Requests.ServeHTTP))
	}
	if cfg.Serving != nil {
		mux.HandleFunc("GET "+edgehealth.Path, local(cfg.Serving.ServeHTTP))
	}
	server := httpguard.NewServer(mux)
	server.MaxHeaderBytes = 16 << 10
	return &Server{cfg: cfg, http: server}
}

// Readiness answers whether a role is ready, and if not, why.
func Readiness(ready func() error) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if err := ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
}

// local serves only callers on this machine.
func local(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !fromHere(r) {
			http.Error(w, "this is only for callers on this machine: use its loopback address, "+
				"from elsewhere through ssh -L or kubectl port-forward", http.StatusForbidden)
			return
		}
		next(w, r)
	}
}

// fromHere reports whether a request comes from a program on this machine. It must come from a loopback
// address, and must not have been forwarded by a reverse proxy. Addresses from 127.1.0.0 upward do not
// count, because they represent clients in simulated VPCs, which may be on other machines.
func fromHere(r *http.Request) bool {
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "Via"} {
		if len(r.Header[name]) > 0 {
			return false
		}
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return false
	}
	a := from.Addr().Unmap()
	return a.IsLoopback() && (a.Is6() || a.As4()[1] == 0)
}

// Run serves until ctx ends. Requests in flight get one second to finish.
func (s *Server) Run(ctx context.Context) error {
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		<-ctx.Done()
		grace, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		if s.http.Shutdown(grace) != nil {
			_ = s.http.Close()
		}
	}()
	err := s.http.Serve(s.cfg.Listener)
	if !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve admin listener: %w", err)
	}
	<-stopped
	return nil
}
