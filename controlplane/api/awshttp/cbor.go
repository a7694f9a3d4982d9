package awshttp

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"time"

	"github.com/fxamacker/cbor/v2"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
)

// cborEpochTag marks a time in Unix seconds (RFC 8949 §3.4.2).
const cborEpochTag = 1

// cborDecoding has only valid options, so DecMode cannot fail.
var cborDecoding, _ = cbor.DecOptions{DefaultMapType: reflect.TypeFor[map[string]any]()}.DecMode()

func isCBOR(r *http.Request) bool { return r.Header.Get("Smithy-Protocol") == "rpc-v2-cbor" }

// readCBOR reads a body into a message, by the same rules as readJSON.
func readCBOR(data []byte, into protoreflect.Message) *apierr.Error {
	if len(data) == 0 {
		return nil
	}
	var value any
	if err := cborDecoding.Unmarshal(data, &value); err != nil {
		return serializationError("Could not parse the request body as CBOR: %v", err)
	}
	return readJSONStructure(into, jsonOfCBOR(value))
}

// jsonOfCBOR converts a value to the types of decoded JSON, in place. It returns a value without an equivalent unchanged,
// which no member then accepts.
func jsonOfCBOR(value any) any {
	switch v := value.(type) {
	case map[string]any:
		for key, entry := range v {
			v[key] = jsonOfCBOR(entry)
		}
	case []any:
		for i, entry := range v {
			v[i] = jsonOfCBOR(entry)
		}
	case uint64, int64, float64:
		return json.Number(fmt.Sprint(v))
	case time.Time:
		return jsonOfCBOR(float64(v.Unix()) + float64(v.Nanosecond())/float64(time.Second))
	}
	return value
}

// cborOfMessage returns the members that appendJSON would write. No response in CBOR contains a map or a blob.
func cborOfMessage(msg protoreflect.Message) any {
	if isTimestamp(msg.Descriptor()) {
		return cbor.Tag{Number: cborEpochTag, Content: secondsOf(msg)}
	}
	object := map[string]any{}
	for _, m := range messageShapeOf(msg.Descriptor()).members {
		switch value := msg.Get(m.desc); {
		case !msg.Has(m.desc) && !m.always:
		case m.desc.IsList():
			list := make([]any, value.List().Len())
			for i := range list {
				list[i] = cborOfValue(m.desc, value.List().Get(i))
			}
			object[m.json] = list
		default:
			object[m.json] = cborOfValue(m.desc, value)
		}
	}
	return object
}

func cborOfValue(desc protoreflect.FieldDescriptor, value protoreflect.Value) any {
	switch desc.Kind() {
	case protoreflect.MessageKind:
		return cborOfMessage(value.Message())
	case protoreflect.BoolKind, protoreflect.DoubleKind, protoreflect.Int32Kind, protoreflect.Int64Kind:
		return value.Interface()
	}
	return value.String()
}

func writeCBOR(w http.ResponseWriter, status int, body any) {
	// A body has only the types that cborOfMessage returns, all of which can be encoded.
	data, _ := cbor.Marshal(body)
	w.Header().Set("Smithy-Protocol", "rpc-v2-cbor")
	writeResponse(w, status, "application/cbor", data)
}

func writeCBORError(w http.ResponseWriter, status int, shape, message string) {
	writeCBOR(w, status, map[string]any{"__type": shape, "message": message})
}
