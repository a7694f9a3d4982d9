package stall

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"time"
)

const (
	// linePatience is how long Log.Write waits, so that a crash normally loses no line. It is far below any
	// heartbeat timeout, because Raft logs from its main loop.
	linePatience = 10 * time.Millisecond
	// maxQueuedBytes limits the lines that wait for a blocked writer.
	maxQueuedBytes = 1 << 20
)

// Log is a writer that never holds up its callers. While the underlying writer blocks, lines are queued, and then
// dropped and counted. It is safe for concurrent use.
type Log struct {
	inner io.Writer

	mu          sync.Mutex
	queue       [][]byte
	queuedBytes int
	dropped     int
	// drained is closed when the queue has been written. It is nil while nothing is being written.
	drained chan struct{}
}

// NewLog returns a Log that writes to inner.
func NewLog(inner io.Writer) *Log { return &Log{inner: inner} }

// Write implements io.Writer. It never fails.
func (l *Log) Write(line []byte) (int, error) {
	if drained := l.enqueue(line); drained != nil {
		go l.drain()
		awaitClose(drained, linePatience)
	}
	return len(line), nil
}

// Flush waits up to Patience for the queued lines to be written.
func (l *Log) Flush() {
	l.mu.Lock()
	drained := l.drained
	l.mu.Unlock()
	if drained != nil {
		awaitClose(drained, Patience)
	}
}

// enqueue adds a line to the queue. If it returns a channel, the caller must start drain, which closes the channel.
func (l *Log) enqueue(line []byte) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queuedBytes >= maxQueuedBytes {
		l.dropped++
		return nil
	}
	l.queue = append(l.queue, bytes.Clone(line))
	l.queuedBytes += len(line)
	if l.drained != nil {
		return nil
	}
	l.drained = make(chan struct{})
	return l.drained
}

func (l *Log) drain() {
	for {
		lines, dropped := l.dequeue()
		if len(lines) == 0 {
			return
		}
		for _, line := range lines {
			// There is no other log to which the error could go.
			_, _ = l.inner.Write(line)
		}
		if dropped > 0 {
			slog.New(slog.NewJSONHandler(l.inner, nil)).Warn("lines were dropped, because the log was blocked", "lines", dropped)
		}
	}
}

// dequeue returns all queued lines, and the number of lines that were dropped after them.
func (l *Log) dequeue() (lines [][]byte, dropped int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines, dropped = l.queue, l.dropped
	l.queue = nil
	l.queuedBytes = 0
	l.dropped = 0
	if len(lines) == 0 {
		close(l.drained)
		l.drained = nil
	}
	return lines, dropped
}

func awaitClose(done <-chan struct{}, limit time.Duration) {
	select {
	case <-done:
	case <-time.After(limit):
	}
}
