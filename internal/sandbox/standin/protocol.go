package standin

import (
	"reflect"
	"slices"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/emptypb"
)

// These are the methods of Terraform's plugin protocol 5 that the proxy knows.
const (
	service            = "/tfplugin5.Provider/"
	methodSchema       = service + "GetSchema"
	methodValidate     = service + "ValidateResourceTypeConfig"
	methodValidateData = service + "ValidateDataSourceConfig"
	methodRead         = service + "ReadResource"
	methodPlan         = service + "PlanResourceChange"
	methodApply        = service + "ApplyResourceChange"
	methodReadData     = service + "ReadDataSource"
	methodShutdown     = "/plugin.GRPCController/Shutdown"
)

// field is the number of a field in tfplugin5.proto.
type field = protowire.Number

// These are the fields of requests, each followed by those of the response.
const (
	requestType field = 1

	validateConfig      field = 2
	validateDiagnostics field = 1

	readCurrentState field = 2
	readNewState     field = 1

	planPriorState    field = 2
	planProposedState field = 3
	planConfig        field = 4
	planPlannedState  field = 1
	planDiagnostics   field = 4
	planLegacyTypes   field = 5

	applyPriorState   field = 2
	applyPlannedState field = 3
	applyConfig       field = 4
	applyNewState     field = 1
	applyDiagnostics  field = 3
	applyLegacyTypes  field = 4

	dataConfig      field = 2
	dataState       field = 1
	dataDiagnostics field = 2
)

// These are the fields of schemas, diagnostics and values.
const (
	resourceSchemas   field = 2
	dataSourceSchemas field = 3
	entryKey          field = 1
	entryValue        field = 2
	schemaBlock       field = 2
	blockAttributes   field = 2
	blockNested       field = 3
	attributeName     field = 1
	attributeType     field = 2
	attributeRequired field = 4
	attributeComputed field = 6
	nestedName        field = 1
	nestedBlock       field = 2
	nestedMode        field = 3

	diagnosticSeverity field = 1
	diagnosticSummary  field = 2
	diagnosticDetail   field = 3
	diagnosticPath     field = 4
	pathSteps          field = 1
	stepAttribute      field = 1
	stepKey            field = 2
	stepIndex          field = 3

	valueMsgpack field = 1
)

// These are values of the fields diagnosticSeverity and nestedMode.
const (
	severityError = 1
	modeList      = 2
	modeSet       = 3
)

// message is an encoded protocol buffer. It travels as the unknown fields of an empty message, so the proxy needs no
// generated code, and preserves the fields that later versions of the protocol add.
type message []byte

func unbox(e *emptypb.Empty) message { return message(e.ProtoReflect().GetUnknown()) }

func (m message) box() *emptypb.Empty {
	e := new(emptypb.Empty)
	e.ProtoReflect().SetUnknown([]byte(m))
	return e
}

// all returns the values of a repeated field.
func (m message) all(f field) (values []message) {
	for {
		number, kind, end := protowire.ConsumeField(m)
		if end < 0 {
			return values
		}
		if number == f {
			value := m[protowire.SizeTag(number):end]
			if kind == protowire.BytesType {
				value, _ = protowire.ConsumeBytes(value)
			}
			values = append(values, value)
		}
		m = m[end:]
	}
}

// get returns the last value of a field, or nil.
func (m message) get(f field) message {
	if values := m.all(f); len(values) > 0 {
		return values[len(values)-1]
	}
	return nil
}

func (m message) text(f field) string { return string(m.get(f)) }

func (m message) number(f field) uint64 {
	n, _ := protowire.ConsumeVarint(m.get(f))
	return n
}

// with returns a copy with one more value, which replaces the value of a singular field.
func (m message) with(f field, value []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(slices.Clip(m), f, protowire.BytesType), value)
}

func (m message) withTrue(f field) message {
	return protowire.AppendVarint(protowire.AppendTag(slices.Clip(m), f, protowire.VarintType), 1)
}

// object is the state or the configuration of a resource.
type object = map[string]any

// unknown is the MessagePack extension with which Terraform encodes a value that is known only after the apply.
var unknown = codec.RawExt{Data: []byte{0}}

func isUnknown(value any) bool {
	_, isExtension := value.(codec.RawExt)
	return isExtension
}

func msgpack() *codec.MsgpackHandle {
	h := &codec.MsgpackHandle{WriteExt: true}
	h.MapType = reflect.TypeFor[object]()
	return h
}

// object decodes a field. It returns nil unless the field contains an object.
func (m message) object(f field) (o object) {
	data := m.get(f).get(valueMsgpack)
	if len(data) == 0 || codec.NewDecoderBytes(data, msgpack()).Decode(&o) != nil {
		return nil
	}
	return o
}

func (m message) withObject(f field, o object) message {
	var data []byte
	// An object contains only MessagePack's own types, so encoding it to memory cannot fail.
	_ = codec.NewEncoderBytes(&data, msgpack()).Encode(o)
	return m.with(f, message{}.with(valueMsgpack, data))
}
