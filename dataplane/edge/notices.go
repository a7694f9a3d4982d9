package edge

import (
	"sync"
	"time"
)

const (
	// noticeTime is the minimum interval between identical warnings about a method.
	noticeTime = time.Minute
	// maxReasons limits how many different warnings are logged about one method per noticeTime. Suppressing
	// duplicates is not enough, because some warnings contain a request ID and so never repeat.
	maxReasons = 10
	// maxNotices limits the number of methods that are tracked. While that many are failing, failures of
	// further methods are not logged.
	maxNotices = 1024
)

// notices rate-limits the warnings that are logged about each failing API method. A warning for a new
// deployment, or with a new reason, is logged immediately. That lets someone who has just made a change see
// whether it helped.
type notices struct {
	mu sync.Mutex
	// last holds the warnings logged in the current interval, keyed by deployment ID and method.
	last map[string]*noticed
}

type noticed struct {
	since   time.Time
	reasons map[string]bool
}

// due reports whether a warning about the request's method may be logged now. If so, it counts the warning
// against the rate limit.
func (n *notices) due(q *request, reason string) bool {
	method, now := q.stage.DeploymentID+"/"+q.method.Key, q.time
	n.mu.Lock()
	defer n.mu.Unlock()
	one := n.last[method]
	if one != nil && now.Sub(one.since) < noticeTime {
		if one.reasons[reason] || len(one.reasons) >= maxReasons {
			return false
		}
		one.reasons[reason] = true
		return true
	}
	if len(n.last) >= maxNotices {
		for other, last := range n.last {
			if now.Sub(last.since) >= noticeTime {
				delete(n.last, other)
			}
		}
		if len(n.last) >= maxNotices {
			return false
		}
	}
	if n.last == nil {
		n.last = map[string]*noticed{}
	}
	n.last[method] = &noticed{since: now, reasons: map[string]bool{reason: true}}
	return true
}
