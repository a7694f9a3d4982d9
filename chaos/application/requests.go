package application

import (
	"slices"
	"sync"
	"time"
)

// request is one request of the client.
type request struct {
	sent time.Time
	// ended is zero while the request is in flight.
	ended time.Time
	err   error
}

// requestLog holds the client's requests in the order in which they were sent. It is safe for concurrent use.
type requestLog struct {
	mu  sync.Mutex
	all []*request
}

// begin records the start of a request, and returns the function that records its result.
func (l *requestLog) begin() (finish func(error)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &request{sent: time.Now()}
	l.all = append(l.all, r)
	return func(err error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		r.ended = time.Now()
		r.err = err
	}
}

// since returns the requests that ended after a time, up to the first request that is still in flight. The successes
// behind a hanging request therefore cannot look like an unbroken run.
func (l *requestLog) since(at time.Time) (finished []request) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.all {
		if r.ended.IsZero() {
			break
		}
		if r.ended.After(at) {
			finished = append(finished, *r)
		}
	}
	return finished
}

// sentSince counts the requests that were sent after a time, including those in flight.
func (l *requestLog) sentSince(at time.Time) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, _ := slices.BinarySearchFunc(l.all, at, func(r *request, at time.Time) int { return r.sent.Compare(at) })
	return len(l.all) - first
}

// forgetFinished drops the requests that have ended.
func (l *requestLog) forgetFinished() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.all = slices.DeleteFunc(l.all, func(r *request) bool { return !r.ended.IsZero() })
}

const (
	// minRun is the number of successes in a row that show a recovery, and of failures in a row that show an outage.
	minRun = 20
	// runFactor is how many times as long as the longest interrupted run of successes the final run must be.
	runFactor = 5
)

// tally summarizes a list of requests.
type tally struct {
	total, failed int
	// lastFailure is the zero request if none has failed.
	lastFailure request
	// run holds the successes after the last failure, and failureRun counts the failures after the last success.
	run        []request
	failureRun int
	// longestInterrupted is the length of the longest run of successes between two failures.
	longestInterrupted int
}

func tallyOf(requests []request) tally {
	t := tally{total: len(requests)}
	for _, r := range requests {
		if r.err == nil {
			t.run = append(t.run, r)
			t.failureRun = 0
			continue
		}
		if t.failed > 0 {
			t.longestInterrupted = max(t.longestInterrupted, len(t.run))
		}
		t.failed++
		t.failureRun++
		t.lastFailure = r
		t.run = nil
	}
	return t
}

// stableSince reports whether the final run of successes is long enough, and has minRun requests from after a time.
func (t tally) stableSince(at time.Time) bool {
	return !at.IsZero() && len(t.run) >= max(minRun, runFactor*t.longestInterrupted) && t.run[len(t.run)-minRun].sent.After(at)
}

// A request has stalled if it has taken longer than minStall, and stallFactor times as long as the median request.
const (
	minStall    = time.Second
	stallFactor = 5
)

// endOfLastStall returns when the last stalled request of the final run ended, among those sent before a time. It returns
// zero if none has stalled. A client that retries internally reports an outage only as such a slow success.
func (t tally) endOfLastStall(sentBefore time.Time) (ended time.Time) {
	var durations []time.Duration
	for _, r := range t.run {
		durations = append(durations, r.ended.Sub(r.sent))
	}
	slices.Sort(durations)
	for _, r := range t.run {
		stalled := r.ended.Sub(r.sent) > max(minStall, stallFactor*durations[len(durations)/2])
		if stalled && r.sent.Before(sentBefore) && r.ended.After(ended) {
			ended = r.ended
		}
	}
	return ended
}
