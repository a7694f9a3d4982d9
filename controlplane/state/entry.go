package state

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// These are protobuf field numbers.
const (
	entryTxns  protowire.Number = 1
	txnGuards  protowire.Number = 1
	txnPuts    protowire.Number = 2
	txnDeletes protowire.Number = 3
	txnAudit   protowire.Number = 6
	txnReceipt protowire.Number = 7
	// keyField is the number of the key field, which is the same in records and in guards (preconditions on
	// records).
	keyField         protowire.Number = 1
	guardModifyIndex protowire.Number = 2
	// The create and modify indexes and the audit event can be set by appending them to an encoded record,
	// because in protobuf the last occurrence of a field wins.
	recordCreateIndex protowire.Number = 2
	recordModifyIndex protowire.Number = 3
	recordAuditEvent  protowire.Number = 67
	keyType           protowire.Number = 1
	keyAccount        protowire.Number = 2
	keyID             protowire.Number = 4
)

// Entry is the content of a log entry.
type Entry struct {
	// txns holds the encoded transactions.
	txns [][]byte
}

// DecodeEntry decodes a statev1.Entry. The result shares memory with data. Record values and audit events
// stay encoded until they are read, which is too late to report corruption. So DecodeEntry validates the
// whole entry now, unless sealed is true, which means that a checksum has already verified it.
func DecodeEntry(data []byte, sealed bool) (*Entry, error) {
	if !sealed {
		if err := proto.Unmarshal(data, &statev1.Entry{}); err != nil {
			return nil, err
		}
	}
	e := &Entry{}
	for len(data) > 0 {
		var f wireField
		if f, data = consumeField(data); f.number == entryTxns && f.kind == protowire.BytesType {
			e.txns = append(e.txns, f.bytes)
		}
	}
	return e, nil
}

// Len returns the number of transactions.
func (e *Entry) Len() int { return len(e.txns) }

// txn is a partly decoded statev1.Txn. Only the fields that determine its effect are decoded.
type txn struct {
	guards  []guard
	puts    []put
	deletes []tableKey
	// otherFields holds the transaction's remaining fields, such as a request to erase the state. It is nil if
	// there are none.
	otherFields *statev1.Txn
	// auditEvent is the encoded audit event, or nil.
	auditEvent []byte
}

type guard struct {
	tableKey
	modified uint64
}

type put struct {
	tableKey
	// encoded is the whole encoded record.
	encoded []byte
}

// decode replaces t with the transaction in data. It returns an error if ValidateTxn would reject that
// transaction.
func (t *txn) decode(data []byte) (err error) {
	*t = txn{guards: t.guards[:0], puts: t.puts[:0], deletes: t.deletes[:0]}
	var others []byte
	for len(data) > 0 && err == nil {
		f, rest := consumeField(data)
		whole := data[:len(data)-len(rest)]
		data = rest
		switch {
		case f.kind != protowire.BytesType:
			others = concatBytes(others, whole)
		case f.number == txnGuards:
			var g guard
			g.tableKey, g.modified, err = t.decodeKeyAndIndex(f.bytes)
			t.guards = append(t.guards, g)
		case f.number == txnPuts:
			p := put{encoded: f.bytes}
			p.tableKey, _, err = t.decodeKeyAndIndex(f.bytes)
			t.puts = append(t.puts, p)
		case f.number == txnDeletes:
			var k keyParts
			k.mergeEncoded(f.bytes)
			var s tableKey
			s, err = t.tableKeyFor(&k)
			t.deletes = append(t.deletes, s)
		case f.number == txnAudit:
			t.auditEvent = concatBytes(t.auditEvent, f.bytes)
		case f.number == txnReceipt:
			// Ignore the receipt field. An earlier version wrote it, and it has no effect on the state.
		default:
			others = concatBytes(others, whole)
		}
	}
	if others != nil && err == nil {
		t.otherFields = &statev1.Txn{}
		if err = proto.Unmarshal(others, t.otherFields); err == nil {
			err = ValidateTxn(t.otherFields)
		}
	}
	return err
}

// decodeKeyAndIndex decodes the key of an encoded record or guard (a precondition on a record), and returns the
// record's location in the tables. For a guard, it also returns the modify index that the record must have.
func (t *txn) decodeKeyAndIndex(data []byte) (s tableKey, modified uint64, err error) {
	var k keyParts
	for len(data) > 0 {
		var f wireField
		f, data = consumeField(data)
		switch {
		case f.number == keyField && f.kind == protowire.BytesType:
			k.mergeEncoded(f.bytes)
		case f.number == guardModifyIndex && f.kind == protowire.VarintType:
			modified = f.value
		}
	}
	s, err = t.tableKeyFor(&k)
	return s, modified, err
}

func (t *txn) tableKeyFor(k *keyParts) (tableKey, error) {
	if err := checkType(k.typ, len(k.parts[2]) > 0); err != nil {
		return tableKey{}, err
	}
	var buffer [128]byte
	key := k.appendEncoded(buffer[:0])
	// A write usually names the same record as one of the first guards, so the two can share a string.
	for _, g := range t.guards[:min(len(t.guards), 4)] {
		if g.key == string(key) {
			return tableKey{typ: k.typ, key: g.key}, nil
		}
	}
	return tableKey{typ: k.typ, key: string(key)}, nil
}

// keyParts holds the fields of an encoded Key.
type keyParts struct {
	typ statev1.Type
	// parts holds the account, the region and the ID.
	parts [3][]byte
}

// appendEncoded appends the key in the encoding that tables use.
func (k *keyParts) appendEncoded(key []byte) []byte {
	for _, part := range k.parts {
		key = appendKeyPart(key, part)
	}
	return key
}

// mergeEncoded merges an encoded Key into k. As in any protobuf message, later fields replace earlier values.
func (k *keyParts) mergeEncoded(data []byte) {
	for len(data) > 0 {
		var f wireField
		f, data = consumeField(data)
		switch {
		case f.number == keyType && f.kind == protowire.VarintType:
			k.typ = statev1.Type(f.value)
		case f.number >= keyAccount && f.number <= keyID && f.kind == protowire.BytesType:
			k.parts[f.number-keyAccount] = f.bytes
		}
	}
}

// concatBytes returns the concatenation of a and b, which for encoded messages is their merge. It avoids copying
// if b directly follows a in memory, as consecutive fields do.
func concatBytes(a, b []byte) []byte {
	if a == nil {
		return b
	}
	if whole := a[:min(len(a)+len(b), cap(a))]; len(b) > 0 && len(whole) == len(a)+len(b) && &whole[len(a)] == &b[0] {
		return whole
	}
	return append(a[:len(a):len(a)], b...)
}
