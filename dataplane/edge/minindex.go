package edge

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/internal/sched"
)

// This file implements guarantee 15: a request with the header x-postern-min-index is handled with that
// version of the configuration or a later one, or not at all.

const (
	// minIndexHeader is the canonical form of the header's name.
	minIndexHeader = "X-Postern-Min-Index"
	// versionWaitTimeout is how long a request waits for its version. A healthy edge gets a version within
	// milliseconds, so a longer wait would only keep the client from trying another edge.
	versionWaitTimeout = time.Second
	// maxWaiting limits the number of requests that wait for a version at the same time. It counts requests
	// rather than connections, because one HTTP/2 connection carries many requests.
	maxWaiting = 1024
)

// retryAfter is the value of the Retry-After header, in seconds, for a request whose version has not arrived.
var retryAfter = []string{"1"}

// versionWaiters holds the requests that wait for a newer table. The zero value is ready for use.
type versionWaiters struct {
	waiting atomic.Int64

	mu sync.Mutex
	// installed is closed when the next table is installed. It is nil if no request has asked for it.
	installed chan struct{}
}

// nextInstall returns a channel that is closed when the next table has been installed.
func (w *versionWaiters) nextInstall() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.installed == nil {
		w.installed = make(chan struct{})
	}
	return w.installed
}

// notifyAll makes the waiting requests check the edge's table again.
func (w *versionWaiters) notifyAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.installed != nil {
		close(w.installed)
		w.installed = nil
	}
}

// completeVersion returns the newest version that the table contains in full, or 0 if there is no table.
func (in *servingSnapshot) completeVersion() uint64 {
	if in == nil {
		return 0
	}
	return in.complete
}

// rewoundAt returns the field rewound for the next snapshot, which has the version next.
func (in *servingSnapshot) rewoundAt(next uint64) uint64 {
	switch {
	case in == nil:
		return 0
	case next < in.Index():
		return in.rewound + in.Index()
	}
	return in.rewound
}

// cacheVersion converts a version to the numbering of cached results, which keeps rising across restores. A result from
// an earlier cluster therefore satisfies no demand for a version. 0 stands for no version in both numberings.
func (in *servingSnapshot) cacheVersion(version uint64) uint64 {
	if version == 0 {
		return 0
	}
	return in.rewound + version
}

// checkMinVersion refuses a request that demands a newer version than the table in q.snapshot has.
func checkMinVersion(_ *Edge, q *request, _ *http.Request) verdict {
	if len(q.minIndexValues) == 0 {
		return allowed
	}
	version, err := strconv.ParseUint(q.minIndexValues[0], 10, 64)
	if err != nil || len(q.minIndexValues) > 1 {
		return badMinIndex
	}
	q.minIndex = version
	if q.snapshot.completeVersion() < version {
		q.reason = q.describeVersionLag()
		return versionBehind
	}
	return allowed
}

// waitAndCheckMinVersion is like checkMinVersion, but waits briefly for the version.
func waitAndCheckMinVersion(e *Edge, q *request, r *http.Request) verdict {
	if v := checkMinVersion(e, q, r); v != versionBehind {
		return v
	}
	v := e.awaitVersion(r.Context(), q)
	// Do not panic in a simulation, where no HTTP server would recover from the panic.
	if r.Context().Err() != nil && e.cfg.Sched == nil {
		panic(http.ErrAbortHandler)
	}
	// Policies and signatures must be checked against the time after the wait.
	q.time = e.cfg.Now()
	q.reason = ""
	if v != allowed {
		q.reason = q.describeVersionLag()
		q.out.Header()["Retry-After"] = retryAfter
	}
	return v
}

// awaitVersion waits until the edge has the version q.minIndex. It leaves the newest table in q.snapshot.
func (e *Edge) awaitVersion(ctx context.Context, q *request) verdict {
	defer e.versionWaiters.waiting.Add(-1)
	if e.versionWaiters.waiting.Add(1) > maxWaiting {
		return tooManyWaiting
	}
	on := sched.Or(e.cfg.Sched)
	deadline := on.Now().Add(versionWaitTimeout)
	for {
		// Get the channel before the table, so that no installation in between is missed.
		installed := e.versionWaiters.nextInstall()
		q.snapshot = e.current.Load()
		if q.snapshot.completeVersion() >= q.minIndex {
			return allowed
		}
		left := deadline.Sub(on.Now())
		if left <= 0 || on.Wait(ctx, left, installed) == sched.Ended {
			return versionBehind
		}
	}
}

// describeVersionLag describes how the edge's table falls short of the version that the request demands.
func (q *request) describeVersionLag() string {
	switch {
	case q.snapshot == nil || q.snapshot.Table == nil:
		return fmt.Sprintf("Version %d is required, and this edge has no configuration", q.minIndex)
	case q.snapshot.Index() >= q.minIndex:
		return fmt.Sprintf("Version %d is required, and this edge has rejected a part of it", q.minIndex)
	}
	return fmt.Sprintf("Version %d is required, and this edge has version %d", q.minIndex, q.snapshot.Index())
}

// connectionStillAdmitted reports whether the table in q.snapshot admits the request's connection to its VPC endpoint.
// Security groups and network ACLs normally apply only when a connection is opened. A request that demands a
// version must not profit from a connection that an older version admitted.
func (q *request) connectionStillAdmitted() bool {
	return q.minIndex == 0 || q.endpoint.Admits(q.arrival.Source, q.arrival.Interface)
}
