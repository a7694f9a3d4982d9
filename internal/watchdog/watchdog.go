// Package watchdog ends a client's calls to a server that hangs, or whose packets vanish.
//
// A call fails for one of three reasons:
//
//  1. The server is silent. While a call is pending, the client probes the server, and gives up when no probe has been
//     answered for Patience. A long transfer or wait therefore continues for as long as the server responds.
//  2. The server answers probes, but the call has made no progress for CallLimit.
//  3. The time limit of the whole command has passed. See SetLimit.
//
// The package cancels only the call, and never the caller's context. Commands take a canceled context for Ctrl-C,
// which is often a success, so a hang must arrive as an error instead.
package watchdog

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"
)

const (
	// Patience is how long a server may leave all probes unanswered.
	Patience = 10 * time.Second
	// CallLimit is how long a responsive server may take for a response, or for the next part of a response.
	CallLimit = time.Minute

	// shortPatience replaces Patience for a server that has not responded since an earlier call gave up. Otherwise each
	// step of a command's clean-up would add another Patience.
	shortPatience = 2 * time.Second
	probeInterval = time.Second
	// tick is the unit in which a call counts its time. Counting ticks instead of reading the clock keeps the client
	// from blaming the server for a time in which the client itself was suspended.
	tick = 250 * time.Millisecond
)

// Error is the error of a call that the watchdog has ended. The server may still carry out the call.
type Error struct {
	// Silent is true if the server answered no probes, and false if only the call was late.
	Silent  bool
	message string
}

func (e *Error) Error() string { return e.message }

// RetryableError tells the AWS SDK not to repeat the call, which would multiply the delay and could repeat a write.
func (*Error) RetryableError() bool { return false }

// Server describes a server that a client calls. It is safe for concurrent use.
type Server struct {
	// Name identifies the server in errors, such as "the node at 127.0.0.1:4780".
	Name string
	// Fix tells the user what to do about a silent server.
	Fix string
	// Probe sends a cheap request, and reports whether any response arrived. It must return when ctx ends.
	Probe func(ctx context.Context) bool

	// silent is true if a call has given up on the server, and no probe has been answered since.
	silent atomic.Bool
}

// Node describes a control-plane node, without a Probe.
func Node(address string) *Server {
	return &Server{
		Name: "the node at " + address,
		Fix:  "check the node's process and the network, or use the address of another node",
	}
}

// await runs step, which is a call or one read of a response. If the step hangs, await calls abort, which must make the
// step return, and then returns an *Error. A limit of 0 lets a responsive server take any time.
func (s *Server) await(ctx context.Context, limit time.Duration, abort func(), step func() error) error {
	watching, stop := context.WithCancel(ctx)
	defer stop()
	var verdict atomic.Pointer[Error]
	// Most steps end within a tick, and so need no goroutine.
	timer := time.AfterFunc(tick, func() {
		if hung := s.watch(watching, limit); hung != nil {
			verdict.Store(hung)
			abort()
		}
	})
	defer timer.Stop()
	err := step()
	if hung := verdict.Load(); err != nil && hung != nil {
		return hung
	}
	return err
}

// watch returns an error as soon as a step that began a tick ago counts as hung. It returns nil when ctx ends.
func (s *Server) watch(ctx context.Context, limit time.Duration) *Error {
	var answered atomic.Bool
	go s.probeRepeatedly(ctx, &answered)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	pending := tick
	quiet := tick
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		pending += tick
		quiet += tick
		if answered.Swap(false) {
			quiet = 0
		}
		late := limit > 0 && pending >= limit || pending >= grace && Expired(ctx)
		switch {
		case quiet >= Patience, quiet >= shortPatience && (late || s.silent.Load()):
			s.silent.Store(true)
			return s.silence(quiet)
		case late:
			return s.lateness(pending)
		}
	}
}

func (s *Server) probeRepeatedly(ctx context.Context, answered *atomic.Bool) {
	for {
		if s.Probe(ctx) {
			s.silent.Store(false)
			answered.Store(true)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(probeInterval):
		}
	}
}

func (s *Server) silence(quiet time.Duration) *Error {
	return &Error{Silent: true, message: fmt.Sprintf(
		"%s has not responded for %v, so it hangs or the network drops its packets: %s",
		s.Name, quiet.Round(time.Second), s.Fix)}
}

func (s *Server) lateness(pending time.Duration) *Error {
	return &Error{message: fmt.Sprintf(
		"%s has not finished a request in time, after %v, and may still carry it out: "+
			"`postern doctor` finds a missing leader or a node that hangs",
		s.Name, pending.Round(time.Second))}
}
