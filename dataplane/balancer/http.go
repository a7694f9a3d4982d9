package balancer

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/dataplane/http1"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
	"github.com/posternhq/postern/internal/netx"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

const (
	// maxRequestHeaderBytes limits the memory of a request's headers. It lies well above the limits of
	// loadbalancer.Check, because the HTTP server responds with 431, which AWS does not use.
	maxRequestHeaderBytes  = 256 << 10
	maxResponseHeaderBytes = 64 << 10
)

// serveHTTP serves the requests on one connection to an application load balancer.
func (s *Server) serveHTTP(ctx context.Context, e *entrance, c client) {
	one := &oneConnection{conn: c.Conn, done: make(chan struct{})}
	var requests sync.WaitGroup
	server := &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			defer requests.Done()
			// Look the entrance up again, so that changed rules apply to open connections too.
			now := s.current.Load().entrances[c.socket]
			if now == nil || now.balancer.GetArn() != e.balancer.GetArn() {
				panic(http.ErrAbortHandler)
			}
			if s.isRetired(c.socket) && r.Header.Get("Upgrade") == "" {
				w.Header().Set("Connection", "close")
			}
			r, stopWatching := http1.WatchUnreadBody(r, c.Conn)
			defer stopWatching()
			arrived := &request{Request: r, entrance: now, client: c}
			defer s.recordRequest(arrived)
			if !r.ProtoAtLeast(1, 1) {
				// HTTP/1.0 has no chunks, so only a reset shows that a response without a length is incomplete.
				netx.ResetOnClose(c.Conn, true)
				defer func() {
					if arrived.outcome.completed {
						netx.ResetOnClose(c.Conn, false)
					} else {
						netx.Reset(c.Conn)
					}
				}()
			}
			s.serveUnderOutages(w, arrived)
			arrived.outcome.completed = true
		}),
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: e.balancer.idleTimeout(),
		IdleTimeout:       e.balancer.idleTimeout(),
		MaxHeaderBytes:    maxRequestHeaderBytes,
		ErrorLog:          slog.NewLogLogger(s.cfg.Logger.Handler(), slog.LevelDebug),
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed || state == http.StateHijacked {
				close(one.done)
			}
		},
	}
	defer s.drainHTTP(ctx, server, c)()
	// Serve returns an error when the connection has ended, or has switched to another protocol.
	_ = server.Serve(one)
	requests.Wait()
}

// oneConnection is a listener that returns one connection, and then blocks until done is closed.
type oneConnection struct {
	conn     net.Conn
	accepted bool
	done     chan struct{}
}

func (l *oneConnection) Accept() (net.Conn, error) {
	if !l.accepted {
		l.accepted = true
		return l.conn, nil
	}
	<-l.done
	return nil, net.ErrClosed
}

func (l *oneConnection) Close() error   { return nil }
func (l *oneConnection) Addr() net.Addr { return l.conn.LocalAddr() }

// request is a request to an application load balancer.
type request struct {
	*http.Request
	*entrance
	client  client
	outcome outcome
	// rewritten holds the parts that a target receives in another form than the client sent them.
	rewritten loadbalancer.Rewritten
}

func (r *request) scheme() string { return strings.ToLower(r.listener.GetProtocol()) }
func (r *request) port() string   { return strconv.Itoa(int(r.listener.GetPort())) }

// hostname returns the Host header without its port.
func (r *request) hostname() string {
	if host, _, err := net.SplitHostPort(r.Host); err == nil {
		return host
	}
	return r.Host
}

func withoutDefaultPort(host, port string) string {
	if port == "80" || port == "443" {
		return host
	}
	return net.JoinHostPort(host, port)
}

func (s *Server) serveRequest(w http.ResponseWriter, r *request) {
	received := &loadbalancer.Request{
		Method: r.Method,
		Host:   r.hostname(),
		URL:    r.URL,
		Header: r.Header,
		Source: r.client.source.Addr(),
	}
	if refusal := loadbalancer.Check(received); refusal != nil {
		r.respondWithPage(w, refusal.Status)
		return
	}
	rule := r.listener.Rules.Match(received)
	action := rule.Action()
	switch action.GetType() {
	case loadbalancer.Forward:
		var err error
		r.rewritten, err = rule.Transform(received)
		if err != nil {
			s.cfg.Logger.Debug("request was not forwarded", "balancer", r.balancer.GetArn(), "error", err)
			r.respondWithPage(w, http.StatusInternalServerError)
			return
		}
		s.forward(w, r, r.balancer.chooseGroup(action))
	case loadbalancer.Redirect:
		redirect(w, r, action)
	case loadbalancer.FixedResponse:
		fixed := action.GetFixedResponseConfig()
		status := loadbalancer.Status(action)
		r.respond(w, status, cmp.Or(fixed.GetContentType(), "text/plain")+"; charset=utf-8", fixed.GetMessageBody())
	default:
		r.respondWithPage(w, http.StatusInternalServerError)
	}
}

func redirect(w http.ResponseWriter, r *request, action *elbv2v1.Action) {
	origin := loadbalancer.Origin{Protocol: r.listener.GetProtocol(), Host: r.hostname(), Port: int32(r.listener.GetPort())}
	w.Header().Set("Location", loadbalancer.Location(action, origin, r.URL))
	r.respondWithPage(w, loadbalancer.Status(action))
}

// respond sends a response of the load balancer's own.
func (r *request) respond(w http.ResponseWriter, status int, contentType, body string) {
	w.Header().Set("Content-Type", contentType)
	if r.listener.GetAttributes()[loadbalancer.ServerHeader] != "false" {
		w.Header().Set("Server", "awselb/2.0")
	}
	r.addResponseHeaders(w.Header())
	r.outcome.status = status
	w.WriteHeader(status)
	// Writing fails only if the client has left.
	_, _ = io.WriteString(w, body)
}

// titles holds the texts in which AWS's pages differ from http.StatusText.
var titles = map[int]string{
	http.StatusBadRequest:         "Request Header Or Cookie Too Large",
	http.StatusMethodNotAllowed:   "Not Allowed",
	http.StatusRequestURITooLong:  "Request-URI Too Large",
	http.StatusServiceUnavailable: "Service Temporarily Unavailable",
	http.StatusGatewayTimeout:     "Gateway Time-out",
}

func (r *request) respondWithPage(w http.ResponseWriter, status int) {
	const page = "<html>\r\n<head><title>%[1]d %[2]s</title></head>\r\n" +
		"<body>\r\n<center><h1>%[1]d %[2]s</h1></center>\r\n</body>\r\n</html>\r\n"
	r.respond(w, status, "text/html", fmt.Sprintf(page, status, cmp.Or(titles[status], http.StatusText(status))))
}

// addResponseHeaders sets the headers that the listener's attributes routing.http.response.NAME.header_value define.
func (r *request) addResponseHeaders(h http.Header) {
	for key, value := range r.listener.GetAttributes() {
		name, ok := strings.CutSuffix(strings.TrimPrefix(key, "routing.http.response."), ".header_value")
		if ok && value != "" {
			h.Set(strings.ReplaceAll(name, "_", "-"), value)
		}
	}
}

// traceID returns a new value for the header X-Amzn-Trace-Id.
func traceID() string {
	return fmt.Sprintf("Root=1-%08x-%016x%08x", time.Now().Unix(), rand.Uint64(), rand.Uint32())
}
