// Package usertraffic records the user's own requests in the history of an experiment.
//
// It reads the requests from the edges, so it does not depend on how a client was started or how it connects. An edge
// cannot report a request that never reached it. Coverage therefore collects the periods in which requests may be
// missing, so that package verdict does not mistake an absence of errors for success.
package usertraffic

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/history"
)

const (
	readInterval = 100 * time.Millisecond
	// readTimeout limits one read of an edge's feed.
	readTimeout = 3 * time.Second
)

// Watcher copies the requests of all edges to a history. It is safe for concurrent use.
type Watcher struct {
	record *history.Recorder
	// edges returns the admin address of each current edge, by the edge's name.
	edges func() map[string]string

	mu      sync.Mutex
	readers map[string]*feedReader

	unfinished []history.Line
}

// NewWatcher returns a Watcher, which records nothing until Start is called.
func NewWatcher(record *history.Recorder, edges func() map[string]string) *Watcher {
	return &Watcher{record: record, edges: edges, readers: map[string]*feedReader{}}
}

// Start returns once the edges are recording. The function stop records the last requests.
func (w *Watcher) Start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	follow := func(r *feedReader) { running.Go(func() { r.poll(ctx) }) }
	initial := w.addNewReaders(true)
	w.RecordFinishedRequests(ctx)
	for _, r := range initial {
		follow(r)
	}
	running.Go(func() {
		for sleepUntilNextRead(ctx) {
			for _, r := range w.addNewReaders(false) {
				follow(r)
			}
		}
	})
	return func() {
		w.RecordFinishedRequests(ctx)
		cancel()
		running.Wait()
		w.unfinished = w.InFlight()
		for _, line := range w.unfinished {
			if line.Duration() > calls.RequestTimeout {
				w.record.Add(line)
			}
		}
	}
}

// Unfinished returns the requests that were in flight when the Watcher stopped. It must not be called earlier.
func (w *Watcher) Unfinished() []history.Line { return w.unfinished }

// sleepUntilNextRead pauses between two reads. It returns false if ctx has ended.
func sleepUntilNextRead(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(readInterval):
		return true
	}
}

// addNewReaders creates and returns the readers of new edges. An edge that is added during the run may have served
// requests before its first read, so its reader begins with a gap.
func (w *Watcher) addNewReaders(initial bool) (added []*feedReader) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, admin := range w.edges() {
		if w.readers[name] == nil {
			w.readers[name] = newReader(w.record, name, admin, !initial)
			added = append(added, w.readers[name])
		}
	}
	return added
}

func (w *Watcher) allReaders() []*feedReader {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Values(w.readers))
}

// RecordFinishedRequests records the requests that have finished so far. For an edge that does not respond, it records a gap.
func (w *Watcher) RecordFinishedRequests(ctx context.Context) {
	var reading sync.WaitGroup
	for _, r := range w.allReaders() {
		reading.Go(func() { r.readOrRecordGap(ctx) })
	}
	reading.Wait()
}

// InFlight returns the requests that were unfinished at the last read, as if they ended now.
func (w *Watcher) InFlight() (lines []history.Line) {
	for _, r := range w.allReaders() {
		lines = append(lines, r.inFlightLines()...)
	}
	return lines
}
