package publish

import (
	"fmt"

	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/tracing"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	syncv1 "github.com/posternhq/postern/proto/postern/sync/v1"
)

// traceparentsSince returns the trace spans of the writes after the index since.
func traceparentsSince(v *state.View, since uint64) (traced []string) {
	if !tracing.On() || since == 0 {
		return nil
	}
	for r := range v.RecordsAfter(state.Key{Type: statev1.Type_TYPE_AUDIT_EVENT, ID: fmt.Sprintf("%020d.", since+1)}) {
		if parent := r.GetAuditEvent().GetTraceparent(); parent != "" {
			traced = append(traced, parent)
		}
	}
	return traced
}

// traceAck adds an edge's acknowledgement to the traces of all writes that the acknowledged snapshot
// delivered. It ignores an edge's first snapshot, which is not caused by any write.
func (s *subscription) traceAck(before, index uint64) {
	if !tracing.On() || before == 0 || s.feed.domain != syncv1.Domain_DOMAIN_EDGE {
		return
	}
	f := s.feed
	f.mu.RLock()
	defer f.mu.RUnlock()
	for i := range publishHistorySize {
		t := f.times[(f.timesHead-i+publishHistorySize)%publishHistorySize]
		if t.index <= before {
			return
		}
		if t.index > index {
			continue
		}
		for _, parent := range t.traceparents {
			tracing.Acknowledged(parent, s.carrier.key.id, t.index, t.at)
		}
	}
}
