package state

import "google.golang.org/protobuf/encoding/protowire"

// wireField is a field of an encoded message.
type wireField struct {
	number protowire.Number
	kind   protowire.Type
	// value is set for a field of VarintType.
	value uint64
	// bytes is set for a field of BytesType.
	bytes []byte
}

// consumeField splits an encoded message into its first field and the remaining bytes. It panics on a message that
// proto.Unmarshal would reject.
func consumeField(data []byte) (f wireField, rest []byte) {
	var n, m int
	f.number, f.kind, n = protowire.ConsumeTag(data)
	switch f.kind {
	case protowire.VarintType:
		f.value, m = protowire.ConsumeVarint(data[n:])
	case protowire.BytesType:
		f.bytes, m = protowire.ConsumeBytes(data[n:])
	default:
		m = protowire.ConsumeFieldValue(f.number, f.kind, data[n:])
	}
	if n < 0 || m < 0 {
		panic("state: damaged entry")
	}
	return f, data[n+m:]
}

func appendBytesField(b []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, number, protowire.BytesType), value)
}
