package state

import (
	"bytes"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// record is a record of a table. Its value is decoded when somebody reads it, which on most
// nodes rarely happens before it changes again. Decoded, it takes several times as much memory,
// so a large one, such as a deployment, stays so only while somebody uses it.
type record struct {
	created, modified uint64
	decoded           atomic.Pointer[statev1.Record] // nil for a large one
	seal              *seal                          // nil unless the record is sealed and the store has a keyring

	mu      sync.Mutex
	encoded []byte // A small record in clear text drops it when it is decoded.
	inUse   weak.Pointer[statev1.Record]
}

// large is the size from which a record is decoded anew for later readers.
const large = 8 << 10

// restored returns an encoded record with its slot.
func restored(keys Keyring, encoded []byte) (slot, *record, error) {
	var k keyParts
	r := &record{encoded: bytes.Clone(encoded)} // which may be a part of something larger
	for data := r.encoded; len(data) > 0; {
		var f field
		f, data = next(data)
		switch f.number {
		case itsKey:
			k.add(f.bytes)
		case recordCreateIndex:
			r.created = f.value
		case recordModifyIndex:
			r.modified = f.value
		}
	}
	if !known(k.of) || len(k.parts[2]) == 0 {
		return slot{}, nil, fmt.Errorf("%w: unknown record type %d, or no id", ErrMalformed, k.of)
	}
	at := slot{k.of, string(k.encode(nil))}
	var err error
	r.seal, err = sealOf(keys, at, r.encoded)
	return at, r, err
}

// modifyIndex is 0 for nil, as guards expect it.
func (r *record) modifyIndex() uint64 {
	if r == nil {
		return 0
	}
	return r.modified
}

// read returns the record, or nil if there is none. Readers at the same time get the same one.
func (r *record) read() *statev1.Record {
	if r == nil {
		return nil
	}
	if decoded := r.decoded.Load(); decoded != nil {
		return decoded
	}
	return r.decode()
}

func (r *record) decode() *statev1.Record {
	r.mu.Lock()
	defer r.mu.Unlock()
	if decoded := r.decoded.Load(); decoded != nil {
		return decoded
	}
	if decoded := r.inUse.Value(); decoded != nil {
		return decoded
	}
	decoded := &statev1.Record{}
	if err := proto.Unmarshal(r.encoded, decoded); err != nil {
		panic(fmt.Sprintf("state: decode a record of entry %d: %v", r.modified, err)) // DecodeEntry has checked it
	}
	if r.seal != nil {
		if err := r.seal.open(decoded); err != nil {
			panic(fmt.Sprintf("state: open a record of entry %d: %v", r.modified, err)) // sealOf has opened it before.
		}
	}
	decoded.CreateIndex, decoded.ModifyIndex = r.created, r.modified
	if len(r.encoded) >= large {
		r.inUse = weak.Make(decoded)
		return decoded
	}
	r.decoded.Store(decoded)
	if r.seal == nil {
		r.encoded = nil
	}
	return decoded
}

// marshal returns the encoded record, without decoding one that nobody has read. A sealed record
// stays sealed.
func (r *record) marshal() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	if decoded := r.decoded.Load(); decoded != nil && r.seal == nil {
		return mustMarshal(decoded)
	}
	b := protowire.AppendTag(slices.Clip(r.encoded), recordCreateIndex, protowire.VarintType)
	b = protowire.AppendVarint(b, r.created)
	b = protowire.AppendTag(b, recordModifyIndex, protowire.VarintType)
	return protowire.AppendVarint(b, r.modified)
}

func mustMarshal(r *statev1.Record) []byte {
	b, err := proto.Marshal(r)
	if err != nil {
		panic(fmt.Sprintf("state: marshal %v: %v", KeyOf(r.GetKey()), err)) // can't happen: it was unmarshaled
	}
	return b
}
