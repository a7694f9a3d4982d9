package edge

import (
	"fmt"
	"log/slog"
	"net/http"
	"runtime"
	"time"

	"github.com/posternhq/postern/dataplane/compile"
	"github.com/posternhq/postern/dataplane/listen"
	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/spool"
	"github.com/posternhq/postern/internal/fairshare"
)

// sharedResources holds what the APIs of an edge share, apart from connections, files and the space for bodies.
type sharedResources struct {
	// unverified counts the bodies that are being received to verify their signatures.
	unverified *fairshare.Limit
	work       *fairshare.Queue
	shortages  *fairshare.Reporter
}

func newSharedResources(cfg *Config, logger *slog.Logger) (*sharedResources, error) {
	shortages, err := fairshare.NewReporter(logger, cfg.Registerer)
	if err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	return &sharedResources{
		unverified: fairshare.UnverifiedBodies(cfg.BodyMemory, spool.MaxRequest),
		work:       fairshare.NewQueue(runtime.GOMAXPROCS(0)),
		shortages:  shortages,
	}, nil
}

// shed refuses a request because a shared resource has run short.
func (q *request) shed(err error) verdict {
	q.shared.shortages.Report(err)
	q.reason = err.Error()
	return shareUsedUp
}

// Shortages returns the edge's metric and log of refusals for lack of a shared resource.
func (e *Edge) Shortages() *fairshare.Reporter { return e.shared.shortages }

// shedUploadTime is how long a client that is refused for lack of connections may take to finish its upload.
const shedUploadTime = 2 * time.Second

// shedConnection is like shed, and also frees the client's connection.
func (q *request) shedConnection(r *http.Request, err error) verdict {
	q.out.Header()["Connection"] = connectionClose
	if q.body != nil && r.ProtoMajor == 1 {
		listen.ConnectionOf(r.Context()).CloseAfter(shedUploadTime)
	}
	return q.shed(err)
}

func resolveAPIAndChargeConnection(e *Edge, q *request, r *http.Request) verdict {
	if v := resolveAPI(e, q, r); v != allowed {
		return v
	}
	if err := listen.ConnectionOf(r.Context()).ChargeTo(q.api.ID); err != nil {
		return q.shedConnection(r, err)
	}
	return allowed
}

func resolveMethodAndClaimFiles(e *Edge, q *request, r *http.Request) verdict {
	if v := resolveMethod(e, q, r); v != allowed {
		return v
	}
	q.files = fairshare.Files.Claim(q.api.ID)
	switch err := q.files.Take(socketsOf(q.method)); {
	case err == nil:
		return allowed
	case r.ProtoMajor == 1:
		return q.shedConnection(r, err)
	default:
		// An HTTP/2 connection would stay open for its other requests, and the client would open a second one.
		return q.shed(err)
	}
}

// socketsOf returns how many sockets a request needs at a time, besides the client's.
func socketsOf(m *compile.Method) int64 {
	switch {
	case m.Integration.Link != "":
		// The API also pays for the load balancer's two sockets, because other APIs may use the same listener.
		return 3
	case m.Integration.Function(), m.Auth == policy.AuthCustom:
		// The function's runner may be in this process, and then holds the other end of the connection.
		return 2
	case m.Integration.Calls(), m.Authorizer != nil:
		return 1
	}
	return 0
}
