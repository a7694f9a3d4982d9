package sim

import (
	"io"
	"log/slog"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// recorder writes the history, and the logs of the processes.
type recorder struct {
	*history.Recorder
	world *world
	// logs returns the log writer of a process. If it is nil, logs are discarded.
	logs func(name string) io.Writer
}

func (r *recorder) addEvent(l history.Line) { r.AddEvent(l) }

// logger returns the logger of a process, whose lines have virtual times.
func (r *recorder) logger(p *process) *slog.Logger {
	if r.logs == nil {
		return slog.New(slog.DiscardHandler)
	}
	now := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Time(a.Key, r.now())
		}
		return a
	}
	return slog.New(slog.NewJSONHandler(r.logs(p.name), &slog.HandlerOptions{Level: p, ReplaceAttr: now}))
}

func (r *recorder) now() time.Time { return epoch.Add(r.world.now()) }
