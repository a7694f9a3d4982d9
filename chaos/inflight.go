package chaos

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/internal/sched"
)

// edgeFeed reports the requests at the edges, as usertraffic.Watcher does.
type edgeFeed interface {
	RecordFinishedRequests(context.Context)
	InFlight() []history.Line
}

// inFlightWatch finds the requests that a persistent program has sent, but has not reported yet.
//
// Such a program prints a line only when a request has ended. If the program sends several requests at once, it keeps reporting
// fast requests while slow requests hang, so a figure that is measured too early describes only the fast requests. The edges
// report the requests that are in flight there. If a fault delays requests outside the edges, as a slow link does,
// inFlightWatch assumes that a request may be waiting for the fault's whole delay.
type inFlightWatch struct {
	edges    edgeFeed
	measures *measure.Set

	mu sync.Mutex
	// recent holds the slow requests that have just ended at an edge.
	recent []history.Line
	// overdue is the largest number of requests that were still unfinished when a wait timed out.
	overdue int
}

// printTime is how long a program may take to print the line for a response.
const printTime = 250 * time.Millisecond

// addFinished records a request that has ended at an edge.
func (w *inFlightWatch) addFinished(l history.Line) {
	if l.Duration() < printTime {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recent = append(w.stillRecent(), l)
}

// stillRecent returns the requests in w.recent that ended within the last printTime. The caller must hold w.mu, and must assign
// the result to w.recent.
func (w *inFlightWatch) stillRecent() []history.Line {
	since := w.measures.Offset(time.Now().Add(-printTime))
	return slices.DeleteFunc(w.recent, func(l history.Line) bool { return l.Return < since })
}

// longestWait returns the age of the oldest request in a window whose result the program has not printed yet, or 0.
func (w *inFlightWatch) longestWait(ctx context.Context, in calls.Window) time.Duration {
	w.edges.RecordFinishedRequests(ctx)
	inFlight := w.edges.InFlight()
	now := w.measures.Offset(time.Now())
	longest := w.measures.LongestUnseenWait(in, now)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.recent = w.stillRecent()
	overdue := 0
	for i, l := range slices.Concat(inFlight, w.recent) {
		switch request := (calls.Sample{Sent: l.Call, Ended: now}); {
		case !in.Contains(request):
		case i < len(inFlight) && request.Latency() > calls.UserRequestTimeout:
			overdue++
		default:
			longest = max(longest, request.Latency())
		}
	}
	w.overdue = max(w.overdue, overdue)
	return longest
}

// awaitReports waits until the program has had time to report the requests that are now in flight. It stops waiting for a
// request that is older than calls.UserRequestTimeout. It returns the largest number of such overdue requests that this wait or
// an earlier probe has seen at once.
func (w *inFlightWatch) awaitReports(ctx context.Context) (overdue int) {
	const pollInterval = 20 * time.Millisecond
	began := time.Now()
	for w.longestWait(ctx, calls.Window{}) > time.Since(began) {
		if !sched.Sleep(ctx, pollInterval) {
			break
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.overdue
}
