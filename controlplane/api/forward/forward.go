// Package forward passes requests on to the servers of those AWS services that Postern
// does not serve, such as LocalStack or moto, so that clients need one endpoint URL only.
//
// Requests arrive as they were signed, with their Host header, and neither requests nor
// responses are held in memory. Nothing is verified here: that is up to the target.
//
// A Forwarder is safe for concurrent use.
package forward

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/posternhq/postern/internal/aws/awsmodel"
	"github.com/posternhq/postern/internal/netx"
	"github.com/posternhq/postern/internal/resend"
)

// Config configures a Forwarder.
type Config struct {
	Targets Targets
	// FailFast treats every server error and every missing response as final. It suits a single deployment, whose
	// tool would otherwise retry for up to an hour.
	FailFast bool
	// Network defaults to the host's network.
	Network netx.Network
	// If Logger is nil, logs are discarded.
	Logger *slog.Logger
	// If Registerer is nil, no metrics are exported.
	Registerer prometheus.Registerer
}

// Forwarder passes requests on to their targets.
type Forwarder struct {
	targets  Targets
	failFast bool
	proxy    *httputil.ReverseProxy
	logger   *slog.Logger
	// broken is the set of target hosts whose last request failed.
	broken sync.Map
	// warned makes sure that only the first request to CloudFormation logs Targets.Warning.
	warned   sync.Once
	requests *prometheus.CounterVec
	seconds  *prometheus.HistogramVec
}

const (
	// connectPatience limits how long a target may take to accept a connection. Responses have no timeout,
	// because some operations, such as receiving messages, are long polls.
	connectPatience = 5 * time.Second
	// failFastPatience limits the wait for a response under Config.FailFast. It exceeds SQS's longest poll.
	failFastPatience = time.Minute
	// continuePatience is how long a request with "Expect: 100-continue" waits for the target's go-ahead.
	continuePatience = time.Second
	// idleConns is how many unused connections are kept to each target.
	idleConns = 64
	idleTime  = time.Minute
	// pseudonym names Postern in the header Via (RFC 9110, 7.6.3).
	pseudonym = "postern"
)

// errLoop means that a forwarded request arrived at Postern again.
var errLoop = errors.New("it leads back to Postern")

// New returns a Forwarder, or nil if there are no targets.
func New(cfg Config) *Forwarder {
	if len(cfg.Targets) == 0 {
		return nil
	}
	if cfg.Network == nil {
		cfg.Network = netx.Host()
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	f := &Forwarder{
		targets:  cfg.Targets,
		failFast: cfg.FailFast,
		logger:   cfg.Logger,
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "postern_elsewhere_requests_total",
			Help: "Requests passed on to the servers of other services, by service and HTTP status.",
		}, []string{"service", "status"}),
		seconds: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "postern_elsewhere_request_seconds", Help: "Time until a request passed on to another service's server was answered completely.",
			Buckets: prometheus.ExponentialBuckets(0.001, 2, 16),
		}, []string{"service"}),
	}
	if cfg.Registerer != nil {
		cfg.Registerer.MustRegister(f.requests, f.seconds)
	}
	var responsePatience time.Duration
	if cfg.FailFast {
		responsePatience = failFastPatience
	}
	f.proxy = &httputil.ReverseProxy{
		Rewrite: rewrite,
		Transport: resend.NewTransport(&http.Transport{
			DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
				ctx, cancel := context.WithTimeout(ctx, connectPatience)
				defer cancel()
				conn, err := cfg.Network.Dial(ctx, network, address)
				if err != nil {
					return nil, err
				}
				return netx.TrackResets(conn), nil
			},
			// Pass on the encoding that the client asked for.
			DisableCompression:    true,
			ExpectContinueTimeout: continuePatience,
			ResponseHeaderTimeout: responsePatience,
			MaxIdleConnsPerHost:   idleConns,
			IdleConnTimeout:       idleTime,
		}),
		// Flush immediately, so that streamed events are not delayed.
		FlushInterval: -1,
		ModifyResponse: func(answer *http.Response) error {
			if _, was := f.broken.LoadAndDelete(answer.Request.URL.Host); was {
				f.logger.Info("the server of other services answers again", "target", answer.Request.URL.Host)
			}
			return f.checkResponse(answer)
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) { passedOn(r).failed = err },
		ErrorLog:     slog.NewLogLogger(cfg.Logger.Handler(), slog.LevelDebug),
	}
	return f
}

// passed holds the state of one forwarded request.
type passed struct {
	target *url.URL
	// failed is the error that occurred before any response arrived.
	failed error
}

type passedKey struct{}

func passedOn(r *http.Request) *passed { return r.Context().Value(passedKey{}).(*passed) }

// rewrite directs a request to its target without changing anything that clients sign.
func rewrite(r *httputil.ProxyRequest) {
	target := passedOn(r.In).target
	r.Out.URL.Scheme, r.Out.URL.Host = target.Scheme, target.Host
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		if values := r.In.Header[name]; values != nil {
			r.Out.Header[name] = values
		}
	}
	r.Out.Header.Add("Via", "1.1 "+pseudonym)
}

// Has reports whether a service has a target. It is false for a nil Forwarder.
func (f *Forwarder) Has(service string) bool { return f != nil && f.targets.of(service) != nil }

// Replaces reports whether another server takes the place of a service that Postern implements in part. The
// target missing=URL does not count.
func (f *Forwarder) Replaces(service string) bool { return f.Named(service) || f.Named("") }

// Named reports whether a target was configured for this service by name, as in s3=URL. The default target
// does not count.
func (f *Forwarder) Named(service string) bool { return f != nil && f.targets[service] != nil }

// Serve forwards a request to the target of its service, and writes the response. If the target sent no
// response, or one that clients would retry in vain, Serve returns an error and has written nothing.
func (f *Forwarder) Serve(w http.ResponseWriter, r *http.Request, service string) error {
	if service == "cloudformation" {
		f.warnAboutStacks(w)
	}
	start := time.Now()
	p := &passed{target: f.targets.of(service)}
	status := &recorder{ResponseWriter: w}
	defer func() { f.observe(r, service, p, status.code, time.Since(start)) }()
	for _, via := range r.Header.Values("Via") {
		if strings.Contains(via, " "+pseudonym) {
			p.failed = errLoop
			return fmt.Errorf("the server of other services at %s: %w", p.target, p.failed)
		}
	}
	f.proxy.ServeHTTP(status, r.WithContext(context.WithValue(r.Context(), passedKey{}, p)))
	if _, responded := errors.AsType[*serverError](p.failed); responded {
		return fmt.Errorf("the server of other services at %s %w", p.target, p.failed)
	}
	if p.failed != nil {
		return fmt.Errorf("the server of other services at %s gave no answer: %w", p.target, p.failed)
	}
	return nil
}

// warnAboutStacks tells the user that a stack is being deployed to the other server. The warning is in
// every response, and once in the log.
func (f *Forwarder) warnAboutStacks(w http.ResponseWriter) {
	warning := f.targets.Warning()
	if warning == "" {
		return
	}
	w.Header().Set("X-Postern-Warning", warning)
	f.warned.Do(func() { f.logger.Warn("a request to CloudFormation went to the other server: " + warning) })
}

func (f *Forwarder) observe(r *http.Request, service string, p *passed, code int, took time.Duration) {
	if len(awsmodel.Signed(service)) == 0 {
		// Use a fixed metric label. The client controls the service name, and could otherwise create any
		// number of series.
		service = "unknown"
	}
	level, message := slog.LevelDebug, "passed a request on"
	switch failure, responded := errors.AsType[*serverError](p.failed); {
	case responded:
		code = failure.status
	case r.Context().Err() != nil && p.failed != nil:
		message = "a client disconnected before its forwarded request was answered"
	case p.failed != nil:
		code, message = http.StatusServiceUnavailable, "the server of other services gave no answer"
		if _, known := f.broken.LoadOrStore(p.target.Host, true); !known {
			level = slog.LevelWarn
		}
	}
	f.requests.WithLabelValues(service, strconv.Itoa(code)).Inc()
	f.seconds.WithLabelValues(service).Observe(took.Seconds())
	about := []any{"service", service, "target", p.target.String(), "method", r.Method, "path", r.URL.Path, "status", code, "took", took}
	if p.failed != nil {
		about = append(about, "error", p.failed)
	}
	f.logger.Log(r.Context(), level, message, about...)
}

// recorder remembers the status of an answer.
type recorder struct {
	http.ResponseWriter
	code int
}

func (w *recorder) WriteHeader(code int) {
	w.code = code
	w.ResponseWriter.WriteHeader(code)
}

// Unwrap is for http.ResponseController.
func (w *recorder) Unwrap() http.ResponseWriter { return w.ResponseWriter }
