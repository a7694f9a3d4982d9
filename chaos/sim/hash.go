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

type sum [sha256.Size]byte

// hashed is a replica's state as it was hashed last. Only what has changed since is read again:
// reading the whole state each time would take most of the time of a long run.
type hashed struct {
	store   *state.Store
	index   uint64
	records map[state.Key]hashedRecord
	all     sum    // of the records, combined by exclusive or
	events  []sum  // of the newest audit events
	event   string // id of the last of them
}

type hashedRecord struct {
	sum      sum
	modified uint64
}

// newEvents is far more than the audit events between two hashes. Older ones were in those before.
const newEvents = 200

// kinds are the types of all records but audit events.
var kinds = func() (all []statev1.Type) {
	for t := range statev1.Type_name {
		if t := statev1.Type(t); t != statev1.Type_TYPE_AUDIT_EVENT {
			all = append(all, t)
		}
	}
	return all
}()

// hash returns the version of the state in a store and a hash of it.
func (h *hashed) hash(store *state.Store) (version uint64, value string) {
	v := store.View()
	changes, ok := v.Changed(h.index, kinds...)
	if h.store != store || !ok {
		before := h.records
		*h = hashed{store: store, records: map[state.Key]hashedRecord{}}
		changes = nil
		for _, t := range kinds {
			for r := range v.Refs(t, "", "", "") {
				// Most records are answers that are kept for repeated calls. Nobody changes them, so
				// a restart that did would show at the end of the run.
				if old := before[r.Key]; t == statev1.Type_TYPE_TOKEN && old.modified == r.ModifyIndex {
					h.records[r.Key] = old
					h.all.mix(old.sum)
				} else {
					changes = append(changes, state.Change{Key: r.Key, Record: r.Read()})
				}
			}
		}
	}
	h.index = v.Index()
	for _, c := range changes {
		h.all.mix(h.records[c.Key].sum)
		if c.Deleted {
			delete(h.records, c.Key)
			continue
		}
		now := hashedRecord{sumOf(c.Record), c.Record.GetModifyIndex()}
		h.records[c.Key] = now
		h.all.mix(now.sum)
	}
	all := h.all
	for r := range v.After(state.Key{Type: statev1.Type_TYPE_AUDIT_EVENT, ID: max(h.event, v.BeforeAudits(newEvents))}) {
		h.events, h.event = append(h.events, sumOf(r)), r.GetKey().GetId()
	}
	h.events = h.events[max(0, len(h.events)-newEvents):]
	for _, event := range h.events {
		all.mix(event)
	}
	return h.index, hex.EncodeToString(all[:8])
}

func (s *sum) mix(other sum) { subtle.XORBytes(s[:], s[:], other[:]) }

func sumOf(r *statev1.Record) sum {
	text, err := proto.MarshalOptions{Deterministic: true}.Marshal(r)
	if err != nil {
		panic(fmt.Sprintf("marshal %v: %v", r.GetKey(), err))
	}
	return sha256.Sum256(text)
}
