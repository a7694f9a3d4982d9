package state

import (
	"bytes"
	"fmt"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Key identifies a record.
type Key struct {
	Type    statev1.Type
	Account string
	Region  string
	ID      string
}

// KeyOf returns the Key of a message, or the zero Key for nil.
func KeyOf(k *statev1.Key) Key {
	return Key{Type: k.GetType(), Account: k.GetAccount(), Region: k.GetRegion(), ID: k.GetId()}
}

// Proto returns the key as a message.
func (k Key) Proto() *statev1.Key {
	return &statev1.Key{Type: k.Type, Account: k.Account, Region: k.Region, Id: k.ID}
}

// String formats the key for logs and errors, as in "STAGE
// 123456789012/us-west-2/a1b2c3/prod".
func (k Key) String() string {
	name := strings.TrimPrefix(k.Type.String(), "TYPE_")
	if k.Account == "" && k.Region == "" {
		return name + " " + k.ID
	}
	return fmt.Sprintf("%s %s/%s/%s", name, k.Account, k.Region, k.ID)
}

// The keys of tables are sequences of strings in an order-preserving, unambiguous
// encoding: each part ends in 00 01, and a zero byte inside a part becomes 00 FF.
const (
	terminator = "\x00\x01"
	escapedNUL = "\x00\xff"
)

// tableKey locates a record by its type and its key in that type's table.
type tableKey struct {
	typ statev1.Type
	key string
}

func tableKeyOf(k Key) tableKey {
	return tableKey{typ: k.Type, key: encodeKey(k.Account, k.Region, k.ID)}
}

// parts splits the slot's key into account, region and ID. The parts stay escaped.
func (s tableKey) parts() (account, region, id string) {
	account, rest, _ := strings.Cut(s.key, terminator)
	region, id, _ = strings.Cut(rest, terminator)
	return account, region, strings.TrimSuffix(id, terminator)
}

// idIndexKey returns the record's key in the secondary index table.byID, which is ordered by ID, region and
// account.
func (s tableKey) idIndexKey() string {
	account, region, id := s.parts()
	return id + terminator + region + terminator + account + terminator
}

// Key decodes the record's table location into a Key.
func (s tableKey) Key() Key {
	account, region, id := s.parts()
	return Key{Type: s.typ, Account: unescapeKeyPart(account), Region: unescapeKeyPart(region), ID: unescapeKeyPart(id)}
}

func encodeKey(a, b, c string) string {
	return escapeKeyPart(a) + terminator + escapeKeyPart(b) + terminator + escapeKeyPart(c) + terminator
}

// encodeKeyPrefix returns the common prefix of the keys whose ID begins with idPrefix.
func encodeKeyPrefix(account, region, idPrefix string) string {
	return escapeKeyPart(account) + terminator + escapeKeyPart(region) + terminator + escapeKeyPart(idPrefix)
}

// escapeKeyPart encodes a key part without its terminator. The result is a prefix of the encoding of every part
// that starts with part.
func escapeKeyPart(part string) string {
	if strings.IndexByte(part, 0) < 0 {
		return part
	}
	return strings.ReplaceAll(part, "\x00", escapedNUL)
}

func unescapeKeyPart(part string) string { return strings.ReplaceAll(part, escapedNUL, "\x00") }

// appendKeyPart appends a part of a key with its terminator.
func appendKeyPart(key, part []byte) []byte {
	if bytes.IndexByte(part, 0) >= 0 {
		part = bytes.ReplaceAll(part, []byte{0}, []byte(escapedNUL))
	}
	return append(append(key, part...), terminator...)
}

// TypeName returns the name of a record type in lower case with hyphens, such as
// rest-api.
func TypeName(t statev1.Type) string {
	name, ok := statev1.Type_name[int32(t)]
	if !ok {
		return fmt.Sprintf("type-%d", t)
	}
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(name, "TYPE_")), "_", "-")
}

// recordFieldsByMessage maps each message type that the state stores to the Record field that holds it.
var recordFieldsByMessage = sync.OnceValue(func() map[protoreflect.MessageDescriptor]protoreflect.FieldDescriptor {
	all := map[protoreflect.MessageDescriptor]protoreflect.FieldDescriptor{}
	fields := (*statev1.Record)(nil).ProtoReflect().Descriptor().Oneofs().ByName("value").Fields()
	for i := range fields.Len() {
		all[fields.Get(i).Message()] = fields.Get(i)
	}
	return all
})

// NewRecord returns a record with one of the messages that the state stores.
func NewRecord(key Key, value proto.Message) *statev1.Record {
	r := &statev1.Record{Key: key.Proto()}
	m := value.ProtoReflect()
	r.ProtoReflect().Set(recordFieldsByMessage()[m.Descriptor()], protoreflect.ValueOfMessage(m))
	return r
}
