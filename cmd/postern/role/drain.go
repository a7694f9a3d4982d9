package role

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// drainFlags are common to the commands that run edges.
type drainFlags struct {
	DrainTimeout time.Duration `name:"drain-timeout" default:"40s" help:"How long requests in flight may take to finish after the signal to stop. The default covers an authorizer and a buffered integration; raise it for longer streams. The process exits as soon as nothing is in flight."`
}

func (f *drainFlags) checkDrainTimeout() error {
	if f.DrainTimeout < time.Millisecond {
		return fmt.Errorf("--drain-timeout %s: must be at least 1ms", f.DrainTimeout)
	}
	return nil
}

// awaitEnd returns the result of a cluster. If the cluster is slow to stop, it tells the person at the terminal why.
func (f *drainFlags) awaitEnd(ctx context.Context, g *cli.Globals, ended <-chan error) error {
	const noticeTime = 3 * time.Second
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-ended:
		return err
	case <-time.After(noticeTime):
	}
	if g.Output != "json" {
		cli.Fprintf(g.Stderr, "Waiting up to %v for requests in flight. Another Ctrl-C stops at once.\n", f.DrainTimeout)
	}
	return <-ended
}

// silentAfter wraps an edge's health report. Once ctx is done, it closes connections without a response, because DNS
// servers take any report to mean that the edge accepts connections.
func silentAfter(ctx context.Context, report http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if ctx.Err() != nil {
			panic(http.ErrAbortHandler)
		}
		report.ServeHTTP(w, r)
	})
}
