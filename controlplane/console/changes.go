package console

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/posternhq/postern/controlplane/apierr"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// changes tracks the version at which each type of record last changed. All open pages of a node share one
// reader of the audit log, which runs while at least one page is open.
type changes struct {
	mu      sync.Mutex
	readers int
	stop    context.CancelFunc
	last    news
	// changed is closed when last is replaced.
	changed chan struct{}
}

// news is the event that is sent to browsers. Each event carries the complete state, so losing an event
// does no harm.
type news struct {
	// Changed maps each type of record to the version of its last change. The key "*" marks a change
	// that may affect every type.
	Changed map[string]uint64 `json:"changed"`
	// Problem explains why no newer changes are known. It is "" if there is no problem.
	Problem string `json:"problem,omitempty"`
	// SignedOut is true if the problem is that the user's session has ended. The stream ends after such an
	// event.
	SignedOut bool `json:"signed_out,omitempty"`
}

// anything is the key in news.Changed for the last change of any type. A page that lists it in frame.Live
// reloads after every change.
const anything = "anything"

const (
	// auditWait is how long one request for audit events waits for the next change.
	auditWait = 25 * time.Second
	// together is the interval within which changes are batched into one event.
	together = 200 * time.Millisecond
	// breath is the interval between keep-alive messages on a stream. Browsers do not detect a dead stream
	// otherwise.
	breath = 15 * time.Second
	// retry is the pause after a call that failed.
	retry = time.Second
)

// follow registers an open page and starts the shared reader if necessary. The page calls leave when it is
// done.
func (c *Console) follow() (leave func()) {
	s := &c.changes
	s.mu.Lock()
	defer s.mu.Unlock()
	s.readers++
	if s.readers == 1 {
		ctx, stop := context.WithCancel(context.WithoutCancel(c.cfg.Done))
		s.stop = stop
		s.last = news{Changed: map[string]uint64{}}
		s.changed = make(chan struct{})
		go c.read(ctx)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.readers--
		if s.readers == 0 {
			s.stop()
		}
	}
}

func (s *changes) latest() (news, <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.last, s.changed
}

func (s *changes) replace(ctx context.Context, n news) {
	s.mu.Lock()
	defer s.mu.Unlock()
	// Update the shared state only if this audit log reader is still running. Once it has been stopped, a
	// new reader may own the state.
	if ctx.Err() == nil {
		s.last = n
		close(s.changed)
		s.changed = make(chan struct{})
	}
}

// read follows the audit log until ctx ends.
func (c *Console) read(ctx context.Context) {
	after := ""
	for ctx.Err() == nil {
		old, _ := c.changes.latest()
		next := news{Changed: map[string]uint64{}}
		for name, version := range old.Changed {
			next.Changed[name] = version
		}
		page, err := c.audit.ListAuditEvents(ctx, &adminv1.ListAuditEventsRequest{
			After:  after,
			Newest: after == "",
			WaitMs: auditWait.Milliseconds(),
		})
		if err != nil {
			next.Problem = apierr.FromGRPC(err).Message
			if old.Problem != next.Problem {
				c.changes.replace(ctx, next)
			}
			select {
			case <-time.After(retry):
			case <-ctx.Done():
			}
			continue
		}
		for _, e := range page.GetEvents() {
			after = e.GetId()
			next.Changed[anything] = e.GetIndex()
			if e.GetWipe() || e.GetMoreChanges() > 0 {
				next.Changed["*"] = e.GetIndex()
			}
			for _, change := range e.GetChanges() {
				next.Changed[change.GetType()] = e.GetIndex()
			}
		}
		if len(page.GetEvents()) > 0 || old.Problem != "" {
			c.changes.replace(ctx, next)
			select {
			case <-time.After(together):
			case <-ctx.Done():
			}
		}
	}
}

// stream sends changes to a browser as server-sent events.
func (c *Console) stream(w http.ResponseWriter, r *http.Request) {
	out := http.NewResponseController(w)
	w.Header().Set("Content-Type", "text/event-stream")
	tell := func(n news) bool {
		text, err := json.Marshal(n)
		if err != nil {
			return false
		}
		_, err = fmt.Fprintf(w, "retry: 1000\ndata: %s\n\n", text)
		return err == nil && out.Flush() == nil
	}
	signedOut := func() bool {
		return c.cfg.Guard != nil && !c.cfg.Guard.Lasts(r.Context(), cookie(r, sessionCookie))
	}
	if !signedOut() {
		defer c.follow()()
	}
	alive := time.NewTicker(breath)
	defer alive.Stop()
	for !signedOut() {
		last, changed := c.changes.latest()
		if !tell(last) {
			return
		}
		select {
		case <-changed:
		case <-alive.C:
		case <-r.Context().Done():
			return
		case <-c.cfg.Done.Done():
			return
		}
	}
	tell(news{Problem: "You are signed out.", SignedOut: true})
}
