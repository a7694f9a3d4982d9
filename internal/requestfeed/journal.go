package requestfeed

import (
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/posternhq/postern/internal/requestclass"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// These limits keep a page below the size that an edge may send to a node.
const (
	maxMethodBytes = 16
	maxURLBytes    = 512
	maxDistinct    = 4096
)

// Served is a finished request. The message postern.admin.v1.ServedRequest describes its fields.
type Served struct {
	Method, URL                            string
	Source                                 netip.Addr
	Class                                  requestclass.Class
	ReachedBackend, IntegrationFailed      bool
	FromCache, AuthorizerCached, UsedBurst bool
	QuotaLeft                              *int64
	// RateLimit applies only if Limited is true.
	Limited   bool
	RateLimit float64

	Stage                           string
	Canary, FromGate, SelfContained bool
	FailedWithout                   string
	ErrorStatus                     int
}

// newCount returns a count of zero requests like r.
func (r Served) newCount() *edgev1.RequestCount {
	count := &edgev1.RequestCount{
		Method:            r.Method,
		Url:               r.URL,
		ReachedBackend:    r.ReachedBackend,
		IntegrationFailed: r.IntegrationFailed,
		Succeeded:         !r.Class.IsError(),
		Class:             string(r.Class),
		FromCache:         r.FromCache,
		AuthorizerCached:  r.AuthorizerCached,
		UsedBurst:         r.UsedBurst,
		Stage:             r.Stage,
		Canary:            r.Canary,
		FromGate:          r.FromGate,
		SelfContained:     r.SelfContained,
		FailedWithout:     r.FailedWithout,
		ErrorStatus:       uint32(r.ErrorStatus),
	}
	if r.Limited {
		count.RateLimit = &r.RateLimit
	}
	if r.Source.IsValid() {
		count.SourceAddress = r.Source.String()
	}
	return count
}

// Journal stores the recent requests to the APIs and load balancers of an edge. The zero value is ready for use, and is
// safe for concurrent use.
type Journal struct {
	mu     sync.Mutex
	served recording[Served]
	checks map[checkKey]*cacheCheck
	// checking is true if checks is not empty.
	checking atomic.Bool
}

// Recording reports whether the journal has a reader. A nil Journal has none.
func (j *Journal) Recording() bool { return j != nil && j.served.active.Load() }

// Add records a request. Callers first check Recording, so that they describe no request in vain.
func (j *Journal) Add(request Served) {
	request.Method = shortCopy(request.Method, maxMethodBytes)
	request.URL = shortCopy(request.URL, maxURLBytes)
	j.mu.Lock()
	defer j.mu.Unlock()
	j.served.add(request)
}

// shortCopy returns a prefix of a client's string that is valid in a protocol buffer, and shares no memory with it.
func shortCopy(s string, limit int) string {
	return strings.Clone(strings.ToValidUTF8(s[:min(len(s), limit)], ""))
}

// Read counts the requests since a position. If the position is nil or belongs to another session, the page contains
// only the current position.
func (j *Journal) Read(from *edgev1.FeedPosition) *edgev1.RequestPage {
	j.mu.Lock()
	requests, session, next := j.served.read(from.GetSession(), int(from.GetNext()))
	j.mu.Unlock()
	page := &edgev1.RequestPage{Position: &edgev1.FeedPosition{Session: session, Next: uint64(next)}}
	counts := map[Served]*edgev1.RequestCount{}
	for _, r := range requests {
		// The rest of a quota differs for every request, so it must not be part of the key.
		left := r.QuotaLeft
		r.QuotaLeft = nil
		if counts[r] == nil {
			if len(counts) == maxDistinct {
				page.Truncated = true
				continue
			}
			counts[r] = r.newCount()
			page.Requests = append(page.Requests, counts[r])
		}
		counts[r].Count++
		if lowest := counts[r].QuotaLeft; left != nil && (lowest == nil || *left < *lowest) {
			counts[r].QuotaLeft = left
		}
	}
	return page
}
