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
// Such a program prints a line only when a request has ended. If the program sends several requests at once, its fast
// requests keep printing while its slow requests hang, so a figure that is taken too early describes only the fast requests. The
// edges know the requests that they hold. For a delay elsewhere, the length of that delay decides how long to wait.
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

// stillRecent requires the caller to hold w.mu.
func (w *inFlightWatch) stillRecent() []history.Line {
	since := w.measures.Offset(time.Now().Add(-printTime))
	return slices.DeleteFunc(w.recent, func(l history.Line) bool { return l.Return < since })
}

// longestWait returns the age of the oldest unreported request in a window, or 0.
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

// awaitReports waits until the program has reported the requests that are now in flight, or until a timeout. It returns how
// many requests were unfinished at that timeout, or at the timeout of an earlier probe.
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
