package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// oneRequest is the time within which two signals count as one request to stop.
// timeout(1) and supervisors signal the process and then its whole group. The
// second signal must not interrupt the graceful stop.
const oneRequest = time.Second

// UntilSignal returns a context that ends at the first signal, which requests a
// graceful stop. Another signal, oneRequest later, ends the process at once.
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

// afterRequest calls stop, which stops catching signals, oneRequest after ctx ends.
func afterRequest(ctx context.Context, stop func()) {
	context.AfterFunc(ctx, func() { time.AfterFunc(oneRequest, stop) })
}
