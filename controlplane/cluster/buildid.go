package cluster

import (
	"crypto/sha256"
	"fmt"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/internal/buildinfo"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// buildID identifies this program. Nodes compare their state hashes only if their builds match. Different builds could
// hash the same state differently, because unknown protobuf fields are encoded in a different order. The ID covers the
// schema of the records too, because a build without git has no commit.
var buildID = sync.OnceValue(func() string {
	schema := appendSchema(nil, (&statev1.Record{}).ProtoReflect().Descriptor(), map[protoreflect.FullName]bool{})
	return fmt.Sprintf("%s %s %.8x", buildinfo.Version, buildinfo.Commit(), sha256.Sum256(schema))
})

// appendSchema appends what determines the encoding of a message and of the messages in it.
func appendSchema(b []byte, message protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool) []byte {
	if seen[message.FullName()] {
		return b
	}
	seen[message.FullName()] = true
	for i := range message.Fields().Len() {
		f := message.Fields().Get(i)
		b = fmt.Appendln(b, f.FullName(), f.Number(), f.Kind(), f.Cardinality(), f.IsPacked(), f.ContainingOneof() != nil)
		if f.Message() != nil {
			b = appendSchema(b, f.Message(), seen)
		}
	}
	return b
}
