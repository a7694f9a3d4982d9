package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// oneRequest is the interval within which repeated signals count as a single request to stop. timeout(1)
// and supervisors signal first the process and then its whole group, and that second signal must not
// interrupt the graceful shutdown.
const oneRequest = time.Second

// UntilSignal returns a context that is canceled by the first signal, which starts a graceful shutdown. A
// second signal that arrives at least oneRequest later terminates the process immediately.
func UntilSignal(parent context.Context) context.Context {
	ctx, stop := signal.NotifyContext(parent, requests()...)
	afterRequest(ctx, stop)
	return ctx
}

// requests returns the signals that ask a process to stop. They include SIGHUP, unless the process was
// started to outlive its terminal, for example by nohup.
func requests() []os.Signal {
	all := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		all = append(all, syscall.SIGHUP)
	}
	return all
}

// afterRequest waits until ctx is done, waits for the duration oneRequest, and then calls stop to stop
// catching signals.
func afterRequest(ctx context.Context, stop func()) {
	context.AfterFunc(ctx, func() { time.AfterFunc(oneRequest, stop) })
}
