package stagelog

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const (
	// Listed is how many of an edge's latest requests a List holds.
	Listed = 1000
	// maxListedPath and maxListedMethod limit what is kept of a client's texts.
	maxListedPath   = 256
	maxListedMethod = 16
)

// Entry is a finished request. Its strings must not share memory with the client's request.
type Entry struct {
	ID                    string
	Time                  time.Time
	Took                  time.Duration
	Status                int
	Account, APIID, Stage string
	Source                netip.Addr
	VPC, Principal        string
	Target, Fault, Cause  string
	Decision              string
}

type listed struct {
	Entry
	method                   [maxListedMethod]byte
	path                     [maxListedPath]byte
	methodLength, pathLength int
}

// List holds an edge's latest requests, whatever their stages log. It has a fixed size, and allocates nothing for a request.
// It is safe for concurrent use.
type List struct {
	mu      sync.Mutex
	entries [Listed]listed
	// first is the position of the first request ever added, and next that of the next one. As for a stage's logs,
	// positions keep increasing after a restart.
	first, next uint64
}

// NewList returns an empty List.
func NewList() *List {
	start := uint64(time.Now().UnixNano())
	return &List{first: start, next: start}
}

// Add stores a request in place of the oldest one. The path must have no query.
func (l *List) Add(method, path string, e *Entry) {
	l.mu.Lock()
	slot := &l.entries[l.next%Listed]
	l.next++
	slot.Entry = *e
	slot.methodLength = copy(slot.method[:], method)
	slot.pathLength = copy(slot.path[:], path)
	l.mu.Unlock()
}

// Read is like Logs.Read. A failed request gets its lines from logs, which explain the failure.
func (l *List) Read(edge string, q *edgev1.LogQuery, logs *Logs) *edgev1.LogPage {
	page := &edgev1.LogPage{IsList: true}
	l.mu.Lock()
	defer l.mu.Unlock()
	from := max(l.first, l.next-Listed)
	if after, again := q.GetAfter()[edge]; again {
		if after >= l.first && after < from {
			page.Missed = from - after
		}
		from = max(from, after)
	}
	size := 0
	for page.Next = from; page.Next < l.next && size < maxPage; page.Next++ {
		e := &l.entries[page.Next%Listed]
		if q.GetAccount() != "" && q.GetAccount() != e.Account || q.GetApiId() != "" && (q.GetApiId() != e.APIID || q.GetStage() != e.Stage) {
			continue
		}
		if r := e.describe(); selected(q, r) {
			if e.Cause != "" {
				r.Lines = logs.failureOf(e.APIID, e.Stage, e.ID)
			}
			size += proto.Size(r)
			page.Requests = append(page.Requests, r)
		}
	}
	page.More = page.Next < l.next
	return page
}

func (e *listed) describe() *edgev1.LoggedRequest {
	valid := func(text string) string { return strings.ToValidUTF8(text, "\uFFFD") }
	summary := &edgev1.RequestSummary{
		ApiId:     e.APIID,
		Stage:     e.Stage,
		Vpc:       e.VPC,
		Principal: e.Principal,
		TookNanos: int64(e.Took),
		Target:    e.Target,
		Fault:     e.Fault,
		Cause:     valid(e.Cause),
		Decision:  e.Decision,
	}
	if e.Source.IsValid() {
		summary.Source = e.Source.String()
	}
	return &edgev1.LoggedRequest{
		Id:           e.ID,
		TimeUnixNano: e.Time.UnixNano(),
		Method:       valid(string(e.method[:e.methodLength])),
		Path:         valid(string(e.path[:e.pathLength])),
		Status:       uint32(e.Status),
		Summary:      summary,
	}
}

// failureOf returns the lines that say why a request has failed.
func (l *Logs) failureOf(api, stage, id string) (lines []*edgev1.LogLine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range cmp.Or(l.stages[api+"/"+stage], &kept{}).requests {
		if r.GetId() == id {
			lines = append(lines, r.GetLines()...)
		}
	}
	return slices.DeleteFunc(lines, func(line *edgev1.LogLine) bool { return !line.GetIsFailure() })
}
