package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/posternhq/postern/test/bench/fleet"
)

// source distributes configuration to edges. Each of its APIs is one resource, which
// has the same size for all sources.
type source interface {
	name() string
	pids() []int
	// fill adds APIs until there are n.
	fill(ctx context.Context, n int) error
	// next prepares a change to an API's policy. The returned function applies the change in one write and returns the
	// version.
	next(ctx context.Context) (change func(context.Context) (version uint64, err error), err error)
	// join starts new edges, whose ids have the prefix.
	join(prefix string, n int) (edges, error)
}

// edges is a set of edges of one source. The edges run in this process and neither verify nor compile what they
// receive, because real edges would do that in parallel on their own machines.
type edges interface {
	// Await waits until all edges have a version, and returns the times at which the first and the last edge received
	// it.
	Await(ctx context.Context, version uint64) (first, last time.Time, err error)
	// updates returns the total number of complete updates that the edges have received.
	updates() int64
	// ended returns the number of streams that closed and were reopened.
	ended() int64
	Close()
}

// protocol describes how the simulated edges talk to a server that Postern is compared with, such as etcd.
type protocol struct {
	method string
	first  []byte
	// read parses the first bytes of a message. It returns the message's version, and whether the message
	// updates the edge's configuration. answer returns the edge's response to its nth message.
	read   func(head []byte) (version uint64, updates bool, err error)
	answer func(n int) ([]byte, error)
}

// headSize is the number of leading bytes that read needs.
const headSize = 128

// watchers are the simulated edges of a server that Postern is compared with, such as etcd. They use the
// same gRPC client as Postern's simulated edges, so a comparison measures only the servers.
type watchers struct {
	protocol protocol
	ctx      context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup

	all     []*watcher
	changed atomic.Int64
	broken  atomic.Int64
	last    atomic.Pointer[error]
}

type watcher struct {
	mu       sync.Mutex
	versions []version
}

type version struct {
	number uint64
	at     time.Time
}

// watch starts n edges, which connect to addresses in turn.
func watch(n int, addresses []string, config *tls.Config, p protocol) *watchers {
	w := &watchers{protocol: p}
	w.ctx, w.stop = context.WithCancel(context.Background())
	for i := range n {
		one := &watcher{}
		w.all = append(w.all, one)
		w.running.Go(func() {
			for w.ctx.Err() == nil {
				err := w.follow(one, addresses[i%len(addresses)], config)
				if w.ctx.Err() != nil {
					return
				}
				w.broken.Add(1)
				w.last.Store(&err)
				select {
				case <-w.ctx.Done():
				case <-time.After(100 * time.Millisecond):
				}
			}
		})
	}
	return w
}

func (w *watchers) follow(one *watcher, address string, config *tls.Config) error {
	conn, err := (&tls.Dialer{Config: config}).DialContext(w.ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(w.ctx, func() { _ = conn.Close() })()
	s, err := fleet.Open(conn, w.protocol.method, w.protocol.first)
	if err != nil {
		return err
	}
	var failed error
	var head []byte
	messages := 0
	err = s.Receive(func(part []byte, begins, ends bool) {
		if begins {
			head = head[:0]
		}
		head = append(head, part[:min(len(part), headSize-len(head))]...)
		if !ends {
			return
		}
		messages++
		number, updates, err := w.protocol.read(head)
		if updates {
			w.changed.Add(1)
		}
		one.mu.Lock()
		one.versions = append(one.versions, version{number, time.Now()})
		one.mu.Unlock()
		if w.protocol.answer != nil {
			answer, wrong := w.protocol.answer(messages)
			err = errors.Join(err, wrong, s.Send(answer))
		}
		failed = errors.Join(failed, err)
	})
	return errors.Join(failed, err)
}

func (w *watchers) updates() int64 { return w.changed.Load() }
func (w *watchers) ended() int64   { return w.broken.Load() }

func (w *watchers) Close() {
	w.stop()
	w.running.Wait()
}

func (w *watchers) Await(ctx context.Context, number uint64) (first, last time.Time, err error) {
	for _, one := range w.all {
		for {
			at, ok := one.had(number)
			if ok {
				if first.IsZero() || at.Before(first) {
					first = at
				}
				if at.After(last) {
					last = at
				}
				break
			}
			select {
			case <-ctx.Done():
				err := fmt.Errorf("an edge has no version %d: %w", number, context.Cause(ctx))
				if p := w.last.Load(); p != nil {
					err = fmt.Errorf("%w; the last stream that ended: %w", err, *p)
				}
				return first, last, err
			case <-time.After(time.Millisecond):
			}
		}
	}
	return first, last, nil
}

func (w *watcher) had(number uint64) (time.Time, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, v := range w.versions {
		if v.number >= number {
			return v.at, true
		}
	}
	return time.Time{}, false
}
