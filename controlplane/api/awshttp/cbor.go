package awshttp

import (
	"encoding/json"
	"fmt"
	"net/http"
	"unicode/utf8"

	"github.com/aws/smithy-go/encoding/cbor"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/apierr"
)

// cborEpochTag marks a time in Unix seconds (RFC 8949 §3.4.2).
const cborEpochTag = 1

func isCBOR(r *http.Request) bool { return r.Header.Get("Smithy-Protocol") == "rpc-v2-cbor" }

// readCBOR reads a body into a message, by the same rules as readJSON.
func readCBOR(data []byte, into protoreflect.Message) *apierr.Error {
	if len(data) == 0 {
		return nil
	}
	value, err := cbor.Decode(data)
	if err != nil {
		return serializationError("Could not parse the request body as CBOR: %v", err)
	}
	return readJSONStructure(into, jsonOfCBOR(value))
}

// jsonOfCBOR converts a value to the types of decoded JSON. It returns a value without an equivalent unchanged, which
// no member then accepts.
func jsonOfCBOR(value cbor.Value) any {
	switch v := value.(type) {
	case cbor.Map:
		object := map[string]any{}
		for key, entry := range v {
			object[key] = jsonOfCBOR(entry)
		}
		return object
	case cbor.List:
		array := make([]any, len(v))
		for i, entry := range v {
			array[i] = jsonOfCBOR(entry)
		}
		return array
	case cbor.String:
		if utf8.ValidString(string(v)) {
			return string(v)
		}
	case cbor.Bool:
		return bool(v)
	case cbor.Uint, cbor.Float64:
		return json.Number(fmt.Sprint(v))
	case cbor.Float32:
		return json.Number(fmt.Sprint(float64(v)))
	case cbor.NegInt:
		return json.Number(fmt.Sprintf("-%d", v))
	case *cbor.Tag:
		return jsonOfCBOR(v.Value)
	case *cbor.Nil, *cbor.Undefined:
		return nil
	}
	return value
}

// cborOfMessage returns the members that appendJSON would write. No response in CBOR contains a map or a blob.
func cborOfMessage(msg protoreflect.Message) cbor.Value {
	if isTimestamp(msg.Descriptor()) {
		return &cbor.Tag{ID: cborEpochTag, Value: cbor.Float64(secondsOf(msg))}
	}
	object := cbor.Map{}
	for _, m := range messageShapeOf(msg.Descriptor()).members {
		switch value := msg.Get(m.desc); {
		case !msg.Has(m.desc) && !m.always:
		case m.desc.IsList():
			list := make(cbor.List, value.List().Len())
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

func cborOfValue(desc protoreflect.FieldDescriptor, value protoreflect.Value) cbor.Value {
	switch desc.Kind() {
	case protoreflect.MessageKind:
		return cborOfMessage(value.Message())
	case protoreflect.BoolKind:
		return cbor.Bool(value.Bool())
	case protoreflect.DoubleKind:
		return cbor.Float64(value.Float())
	case protoreflect.Int32Kind, protoreflect.Int64Kind:
		if value.Int() < 0 {
			return cbor.NegInt(-value.Int())
		}
		return cbor.Uint(value.Int())
	}
	return cbor.String(value.String())
}

func writeCBOR(w http.ResponseWriter, status int, body cbor.Value) {
	w.Header().Set("Smithy-Protocol", "rpc-v2-cbor")
	writeResponse(w, status, "application/cbor", cbor.Encode(body))
}

func writeCBORError(w http.ResponseWriter, status int, shape, message string) {
	writeCBOR(w, status, cbor.Map{"__type": cbor.String(shape), "message": cbor.String(message)})
}
