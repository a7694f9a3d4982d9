package state

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// AuditKept is the maximum number of audit events; the oldest are dropped first.
const AuditKept = 10_000

// auditLog holds the audit events sorted by key, which is oldest first. Every write adds one event and
// drops one, which is much cheaper in a slice than in a table.
//
// An auditLog is immutable. Views share one backing array: appending writes only beyond the length of every
// older log, so older Views do not see later events.
type auditLog []auditEvent

type auditEvent struct {
	// key is the event's record key, in the encoding that tables use.
	key string
	*record
}

// withEvent returns the log with one event appended. Call it at most once on each log: two calls would append to
// the same position of the shared backing array.
func (l auditLog) withEvent(e auditEvent) auditLog {
	l = append(l, e)
	return l[max(0, len(l)-AuditKept):]
}

// eventsFrom returns the events whose key is at or after key.
func (l auditLog) eventsFrom(key string) auditLog {
	i, _ := slices.BinarySearchFunc(l, key, func(e auditEvent, key string) int { return strings.Compare(e.key, key) })
	return l[i:]
}

// scan returns the events whose key matches.
func (l auditLog) scan(matches func(key string) bool) iter.Seq[*statev1.Record] {
	return func(yield func(*statev1.Record) bool) {
		for _, e := range l {
			if matches(e.key) && !yield(e.read()) {
				return
			}
		}
	}
}

// appendAuditEvent stores the encoded event of a transaction. Every node does this for every write, so the record is
// encoded without building its message.
func (w *entryApplier) appendAuditEvent(event []byte) {
	// overhead exceeds the size of everything in the record but the event.
	const overhead = 48
	w.auditCount++
	id := appendZeroPadded(make([]byte, 0, overhead), w.index, 20)
	id = appendZeroPadded(append(id, '.'), uint64(w.auditCount), 6)

	key := protowire.AppendTag(make([]byte, 0, overhead), keyType, protowire.VarintType)
	key = protowire.AppendVarint(key, uint64(statev1.Type_TYPE_AUDIT_EVENT))
	key = appendBytesField(key, keyID, id)
	encoded := appendBytesField(make([]byte, 0, overhead+len(event)), keyField, key)
	encoded = appendBytesField(encoded, recordAuditEvent, event)

	r := &record{created: w.index, modified: w.index, encoded: encoded}
	w.audits = w.audits.withEvent(auditEvent{encodeKey("", "", string(id)), r})
}

func appendZeroPadded(b []byte, n uint64, width int) []byte {
	digits := strconv.AppendUint(make([]byte, 0, 20), n, 10)
	for range width - len(digits) {
		b = append(b, '0')
	}
	return append(b, digits...)
}

// AuditIDBeforeNewest returns the ID of the audit event just before the newest n events, or "" if there is none.
func (v *View) AuditIDBeforeNewest(n int) string {
	if i := len(v.audits) - n - 1; i >= 0 {
		return tableKey{statev1.Type_TYPE_AUDIT_EVENT, v.audits[i].key}.Key().ID
	}
	return ""
}
