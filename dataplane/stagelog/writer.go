package stagelog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/protobuf/proto"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const (
	// maxWaiting limits the total size, in bytes, of the log entries that wait to be written. maxQueue
	// limits the number of requests that wait.
	maxWaiting = 16 << 20
	maxQueue   = 1 << 14
	// lastChance is how long the destination has to accept the remaining entries at shutdown.
	lastChance = 2 * time.Second
	// enough is the batch size, in bytes, at which the buffer is flushed even though more entries are
	// queued.
	enough = 64 << 10
)

// Writer writes logs to a destination, one JSON object per line. If the destination is too slow or fails,
// the Writer drops requests and reports the number of lost lines in the log.
type Writer struct {
	to    io.Writer
	edge  string
	log   *slog.Logger
	queue chan queued
	// waiting is the total size of the queued entries, in bytes.
	waiting atomic.Int64
	// lost counts the dropped lines that have not been reported yet.
	lost    atomic.Int64
	dropped prometheus.Counter
}

type queued struct {
	api, stage string
	request    *edgev1.LoggedRequest
	size       int64
}

// NewWriter returns a Writer for the destination to. Nothing is written until Run is called. edge is the
// edge's ID.
func NewWriter(to io.Writer, edge string, log *slog.Logger, reg prometheus.Registerer) (*Writer, error) {
	w := &Writer{to: to, edge: edge, log: log, queue: make(chan queued, maxQueue), dropped: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "postern_edge_log_dropped_total",
		Help: "Lines of the logs of APIs that were dropped, because their destination was too slow or failed.",
	})}
	if err := reg.Register(w.dropped); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	return w, nil
}

func (w *Writer) add(api, stage string, r *edgev1.LoggedRequest) {
	item := queued{api, stage, r, int64(proto.Size(r))}
	if w.waiting.Add(item.size) <= maxWaiting {
		select {
		case w.queue <- item:
			return
		default:
		}
	}
	w.waiting.Add(-item.size)
	w.drop(len(r.GetLines()))
}

func (w *Writer) drop(lines int) {
	w.lost.Add(int64(lines))
	w.dropped.Add(float64(lines))
}

// Run writes entries until ctx is done, and then flushes the queue. It abandons a destination that blocks
// forever, such as a pipe that nobody reads.
func (w *Writer) Run(ctx context.Context) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.write(ctx)
	}()
	<-ctx.Done()
	select {
	case <-done:
	case <-time.After(lastChance):
		w.log.Warn("the API logs are incomplete: their destination did not accept the remaining lines in time")
	}
	return nil
}

func (w *Writer) write(ctx context.Context) {
	// text contains only complete lines.
	var text bytes.Buffer
	lines, failing := 0, false
	flush := func() {
		if text.Len() == 0 {
			return
		}
		_, err := w.to.Write(text.Bytes())
		if err != nil {
			w.drop(lines)
			if !failing {
				w.log.Warn("the logs of APIs can't be written", "error", err)
			}
		}
		failing, lines = err != nil, 0
		text.Reset()
	}
	for {
		var item queued
		select {
		case item = <-w.queue:
		default:
			// Flush, so that readers of the log see everything so far.
			flush()
			select {
			case item = <-w.queue:
			case <-ctx.Done():
				if len(w.queue) == 0 {
					return
				}
				continue
			}
		}
		w.waiting.Add(-item.size)
		if lost := w.lost.Swap(0); lost > 0 {
			encode(&text, line{Time: stamp(time.Now().UnixNano()), Edge: w.edge, Dropped: lost,
				Message: fmt.Sprintf("%d lines were dropped, because the log could not be written fast enough", lost)})
		}
		for _, l := range item.request.GetLines() {
			encode(&text, line{
				Time: stamp(l.GetTimeUnixNano()), Edge: w.edge, Log: l.GetLog(), API: item.api, Stage: item.stage,
				RequestID: item.request.GetId(), Message: l.GetText(),
			})
			lines++
		}
		if text.Len() >= enough {
			flush()
		}
	}
}

// line is the JSON form of one line in the log.
type line struct {
	Time      string `json:"time"`
	Edge      string `json:"edge"`
	Log       string `json:"log,omitempty"`
	API       string `json:"api_id,omitempty"`
	Stage     string `json:"stage,omitempty"`
	RequestID string `json:"request_id,omitempty"`
	Message   string `json:"message"`
	Dropped   int64  `json:"dropped,omitempty"`
}

func encode(out *bytes.Buffer, l line) {
	enc := json.NewEncoder(out)
	enc.SetEscapeHTML(false)
	// Neither encoding a line nor writing to memory can fail.
	_ = enc.Encode(l)
}

func stamp(nano int64) string { return time.Unix(0, nano).UTC().Format(time.RFC3339Nano) }
