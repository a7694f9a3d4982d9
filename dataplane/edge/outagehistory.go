package edge

import (
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/outage"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// maxEndedOutages limits the past outages that an edge remembers.
const maxEndedOutages = 128

// outageHistory remembers when outages were in force, because the state forgets an outage when it ends. The zero value
// is ready for use.
type outageHistory struct {
	mu sync.Mutex
	// began holds the start of each current outage in Unix nanoseconds, by its fault.
	began map[string]int64
	ended []*edgev1.OutagePeriod
}

// update records which outages are in force from now on.
func (h *outageHistory) update(current outage.List, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	began := map[string]int64{}
	for _, o := range current {
		began[o.GetFault()] = now.UnixNano()
	}
	for fault, start := range h.began {
		if _, lasts := began[fault]; lasts {
			began[fault] = start
		} else {
			h.ended = append(h.ended, &edgev1.OutagePeriod{Fault: fault, StartUnixNano: start, EndUnixNano: now.UnixNano()})
		}
	}
	h.began = began
	h.ended = slices.Delete(h.ended, 0, max(0, len(h.ended)-maxEndedOutages))
}

// since returns the outages that were in force after an instant.
func (h *outageHistory) since(instant time.Time) []*edgev1.OutagePeriod {
	h.mu.Lock()
	defer h.mu.Unlock()
	var periods []*edgev1.OutagePeriod
	for _, p := range h.ended {
		if p.GetEndUnixNano() > instant.UnixNano() {
			periods = append(periods, proto.CloneOf(p))
		}
	}
	for fault, start := range h.began {
		periods = append(periods, &edgev1.OutagePeriod{Fault: fault, StartUnixNano: start})
	}
	return periods
}
