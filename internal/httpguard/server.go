package httpguard

import (
	"net"
	"net/http"
	"time"
)

// NewServer returns the server for a listener whose clients are programs, or a person who types its
// address. It answers the requests of other sites with 403, and its responses can't run scripts.
func NewServer(handler http.Handler) *http.Server {
	return &http.Server{
		ReadHeaderTimeout: 10 * time.Second,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			isolate(w.Header(), "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'")
			err := CheckSite(r)
			if err == nil && mayBeRebound(r) {
				err = CheckHost(r)
			}
			if err != nil {
				Refuse(w, err)
				return
			}
			handler.ServeHTTP(w, r)
		}),
	}
}

// mayBeRebound reports whether a request could be a DNS rebinding attack, so that its Host header must be
// checked. Not every request can be checked, because programs on other machines, such as Prometheus, may
// use any name for a non-loopback listener. Such programs never send Origin, whereas browsers send it with
// every method but GET and HEAD.
func mayBeRebound(r *http.Request) bool {
	local, ok := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	return !ok || local.IP.IsLoopback() || r.Header.Get("Origin") != ""
}

// Refuse answers a request that has failed a check.
func Refuse(w http.ResponseWriter, err error) {
	http.Error(w, "Refused: "+err.Error(), http.StatusForbidden)
}
