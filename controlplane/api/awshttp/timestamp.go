package awshttp

import (
	"math"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
)

// isTimestamp reports whether a message wraps a time in Unix seconds. Such a time is a number in JSON, a tagged number
// in CBOR, and an ISO 8601 string in forms and XML.
func isTimestamp(desc protoreflect.MessageDescriptor) bool {
	return desc.Name() == "Timestamp" && messageShapeOf(desc).inner != nil
}

func secondsOf(timestamp protoreflect.Message) float64 {
	return timestamp.Get(messageShapeOf(timestamp.Descriptor()).inner.desc).Float()
}

func formatTimestamp(timestamp protoreflect.Message) string {
	return time.UnixMilli(int64(math.Round(secondsOf(timestamp) * 1000))).UTC().Format(time.RFC3339Nano)
}

func (f *formTree) readTimestamp(into protoreflect.Message, path string) *apierr.Error {
	t, err := time.Parse(time.RFC3339, f.value)
	if err != nil {
		return invalidParameterError(path, f.value, "Must be a time such as 2026-01-31T12:00:00Z.")
	}
	into.Set(messageShapeOf(into.Descriptor()).inner.desc, protoreflect.ValueOfFloat64(float64(t.UnixMilli())/1000))
	return nil
}
