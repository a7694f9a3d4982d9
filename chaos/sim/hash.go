package sim

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/state"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

type digest [sha256.Size]byte

// stateHasher caches the hash of a replica's state. Only changed records are hashed again, because hashing the
// whole state each time would dominate a long run.
type stateHasher struct {
	store   *state.Store
	index   uint64
	records map[state.Key]hashedRecord
	// combined is the exclusive or of the records' hashes.
	combined digest
	// events contains the hashes of the newest audit events.
	events []digest
	// lastEventID is the id of the newest audit event.
	lastEventID string
}

type hashedRecord struct {
	sum      digest
	modified uint64
}

// hashedAuditEvents is how many of the newest audit events a state hash includes. Older events can be left out: far
// fewer than 200 events occur between two hashes, so an earlier hash has already covered them.
const hashedAuditEvents = 200

// hashedRecordTypes lists all record types except audit events.
var hashedRecordTypes = func() (all []statev1.Type) {
	for t := range statev1.Type_name {
		if t := statev1.Type(t); t != statev1.Type_TYPE_AUDIT_EVENT {
			all = append(all, t)
		}
	}
	return all
}()

// hash returns the version of the state in a store and a hash of it.
func (h *stateHasher) hash(store *state.Store) (version uint64, value string) {
	v := store.View()
	changes, ok := v.ChangesSince(h.index, hashedRecordTypes...)
	if h.store != store || !ok {
		before := h.records
		*h = stateHasher{store: store, records: map[state.Key]hashedRecord{}}
		changes = nil
		for _, t := range hashedRecordTypes {
			for r := range v.ListRefs(t, "", "", "") {
				// Reuse the old hash of an unchanged idempotency-token record, because most records are of
				// this kind and they never change. If a restart did alter one, the full hash at the end of
				// the run would show it.
				if old := before[r.Key]; t == statev1.Type_TYPE_TOKEN && old.modified == r.ModifyIndex {
					h.records[r.Key] = old
					h.combined.xor(old.sum)
				} else {
					changes = append(changes, state.Change{Key: r.Key, Record: r.Read()})
				}
			}
		}
	}
	h.index = v.Index()
	for _, c := range changes {
		h.combined.xor(h.records[c.Key].sum)
		if c.Deleted {
			delete(h.records, c.Key)
			continue
		}
		now := hashedRecord{hashRecord(c.Record), c.Record.GetModifyIndex()}
		h.records[c.Key] = now
		h.combined.xor(now.sum)
	}
	all := h.combined
	for r := range v.RecordsAfter(state.Key{Type: statev1.Type_TYPE_AUDIT_EVENT,
		ID: max(h.lastEventID, v.AuditIDBeforeNewest(hashedAuditEvents))}) {
		h.events, h.lastEventID = append(h.events, hashRecord(r)), r.GetKey().GetId()
	}
	h.events = h.events[max(0, len(h.events)-hashedAuditEvents):]
	for _, event := range h.events {
		all.xor(event)
	}
	return h.index, hex.EncodeToString(all[:8])
}

func (s *digest) xor(other digest) { subtle.XORBytes(s[:], s[:], other[:]) }

func hashRecord(r *statev1.Record) digest {
	text, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
	if err != nil {
		panic(fmt.Sprintf("marshal %v: %v", r.GetKey(), err))
	}
	return sha256.Sum256(text)
}
