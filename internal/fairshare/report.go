package fairshare

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// logInterval is how often the same shortage is logged.
const logInterval = time.Minute

// Reporter tells an edge's operator about refusals. It is safe for concurrent use.
type Reporter struct {
	logger   *slog.Logger
	refusals *prometheus.CounterVec

	mu sync.Mutex
	// logged holds the shortages that were logged after the time in since.
	logged map[Shortage]bool
	since  time.Time
}

// NewReporter returns a Reporter, and registers its metric.
func NewReporter(logger *slog.Logger, registerer prometheus.Registerer) (*Reporter, error) {
	refusals := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "postern_edge_shed_total",
		Help: "Requests and connections that were refused because a shared resource ran short, by that resource.",
	}, []string{"resource"})
	return &Reporter{logger: logger, refusals: refusals}, registerer.Register(refusals)
}

// Report counts and logs a refusal if err wraps a *Shortage. A nil Reporter does nothing.
func (r *Reporter) Report(err error) {
	shortage, ok := errors.AsType[*Shortage](err)
	if !ok || r == nil {
		return
	}
	r.refusals.WithLabelValues(shortage.Resource.Name).Inc()
	if r.isNew(*shortage) {
		r.logger.Warn("refusing requests, because a shared resource has run short",
			"resource", shortage.Resource.Name, "holder", shortage.Holder, "reason", err.Error())
	}
}

func (r *Reporter) isNew(s Shortage) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.since) > logInterval {
		r.logged = map[Shortage]bool{}
		r.since = time.Now()
	}
	wasLogged := r.logged[s]
	r.logged[s] = true
	return !wasLogged
}
