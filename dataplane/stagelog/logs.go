package stagelog

import (
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const (
	// Kept is how many of a stage's latest requests are stored.
	Kept = 100
	// keptForFollowers is how many of a stage's requests are stored while a client is tailing its log. It
	// replaces the usual limit, Kept.
	keptForFollowers = 10_000
	// followTime is how long a stage's log counts as being followed after a client last read it in follow
	// mode.
	followTime = 10 * time.Second
	// maxKept bounds the memory for all stages together, in bytes.
	maxKept = 32 << 20
	// maxPage limits the size of the requests that one call of Read returns, in bytes.
	maxPage = 1 << 20
)

// Logs receives the log entries of requests. It is safe for concurrent use, and blocks only on its own
// lock. The zero value is ready for use and forwards nothing.
type Logs struct {
	// Out, if not nil, also receives every entry.
	Out *Writer

	mu     sync.Mutex
	stages map[string]*kept // by api/stage
	size   int
}

// kept holds the latest logged requests of a stage. Each request has a sequence number, its position, from
// which a reader can resume. Numbering starts at the current time in nanoseconds, so positions keep
// increasing after a restart.
type kept struct {
	requests []request
	// next is the sequence number that the next logged request will get.
	next     uint64
	followed time.Time
}

type request struct {
	*edgev1.LoggedRequest
	size int
}

// Add stores and forwards a request of a stage. The caller must not modify r afterwards.
func (l *Logs) Add(api, stage string, r *edgev1.LoggedRequest) {
	if l.Out != nil {
		l.Out.add(api, stage, r)
	}
	l.Note(api, stage, r)
}

// Note stores a request without forwarding it, for stages that have logging disabled.
func (l *Logs) Note(api, stage string, r *edgev1.LoggedRequest) {
	size := proto.Size(r)
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stage(api, stage)
	s.requests = append(s.requests, request{r, size})
	s.next++
	l.size += size
	limit := Kept
	if time.Since(s.followed) < followTime {
		limit = keptForFollowers
	}
	for len(s.requests) > limit {
		l.forget(s)
	}
	// When the logs exceed their memory limit, evict this stage's own oldest requests first. Other stages
	// lose requests only when this stage is down to one.
	for l.size > maxKept && len(s.requests) > 1 {
		l.forget(s)
	}
	for key, other := range l.stages {
		for l.size > maxKept && other != s && len(other.requests) > 0 {
			l.forget(other)
		}
		if len(other.requests) == 0 && time.Since(other.followed) >= followTime {
			delete(l.stages, key)
		}
		if l.size <= maxKept {
			return
		}
	}
}

// stage returns the stored requests of a stage. l.mu is held.
func (l *Logs) stage(api, name string) *kept {
	key := api + "/" + name
	s := l.stages[key]
	if s == nil {
		if l.stages == nil {
			l.stages = map[string]*kept{}
		}
		s = &kept{next: uint64(time.Now().UnixNano())}
		l.stages[key] = s
	}
	return s
}

// forget evicts the oldest request of a stage. l.mu is held.
func (l *Logs) forget(s *kept) {
	l.size -= s.requests[0].size
	s.requests[0] = request{}
	s.requests = s.requests[1:]
}

// Read returns the next page of stored requests that match the query. edge is this edge's ID, under which
// the query holds the position to resume from.
func (l *Logs) Read(edge string, q *edgev1.LogQuery) *edgev1.LogPage {
	after, again := q.GetAfter()[edge]
	page := &edgev1.LogPage{Next: after}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.stages[q.GetApiId()+"/"+q.GetStage()]
	if s == nil {
		if !q.GetFollow() {
			return page
		}
		s = l.stage(q.GetApiId(), q.GetStage())
	}
	if q.GetFollow() {
		s.followed = time.Now()
	}
	// first is the sequence number of the oldest stored request.
	first := s.next - uint64(len(s.requests))
	from := 0
	switch {
	case !again || after < first:
		// Tell the reader how many requests were evicted before it read them. A gap of 2^32 or more is not
		// counted: it means that the reader's position dates from before a restart.
		if again && first-after < 1<<32 {
			page.Missed = first - after
		}
	default:
		from = int(min(after-first, uint64(len(s.requests))))
	}
	size := 0
	for i, r := range s.requests[from:] {
		if !selected(q, r.LoggedRequest) {
			continue
		}
		if size += r.size; size > maxPage && len(page.Requests) > 0 {
			page.Next, page.More = first+uint64(from+i), true
			return page
		}
		page.Requests = append(page.Requests, r.LoggedRequest)
	}
	page.Next = s.next
	return page
}

func selected(q *edgev1.LogQuery, r *edgev1.LoggedRequest) bool {
	return (q.GetRequestId() == "" || q.GetRequestId() == r.GetId()) &&
		strings.Contains(r.GetPath(), q.GetPath()) && statusMatches(q.GetStatus(), r.GetStatus())
}

// statusMatches compares a status with a pattern such as 403 or 5xx.
func statusMatches(pattern string, status uint32) bool {
	text := strconv.Itoa(int(status))
	if pattern == "" {
		return true
	}
	if len(pattern) != len(text) {
		return false
	}
	for i := range len(text) {
		if c := pattern[i]; c != text[i] && c != 'x' && c != 'X' {
			return false
		}
	}
	return true
}
