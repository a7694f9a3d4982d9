package vpcclient

import (
	"net/http"
	"time"
)

// ServeHTTP handles CONNECT requests that arrive at another HTTP server, so that a cluster's API and its
// proxy can share one port. Run must be running.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d, bad := demandOf(r, p.cfg.Default != "")
	conn, in, err := http.NewResponseController(w).Hijack()
	if err != nil {
		http.Error(w, "CONNECT needs HTTP/1.1", http.StatusHTTPVersionNotSupported)
		return
	}
	select {
	case p.slots <- struct{}{}:
	default:
		conn.Close()
		return
	}
	defer func() { <-p.slots }()
	p.hold(conn)
	defer p.drop(conn)
	conn.SetDeadline(time.Now().Add(handshakeTime))
	if bad != nil {
		p.report(r.Context(), d, bad)
		connect{}.fail(conn, bad)
		return
	}
	p.open(r.Context(), conn, in.Reader, d, connect{})
}
