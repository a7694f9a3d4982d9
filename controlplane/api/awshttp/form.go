package awshttp

import (
	"encoding/base64"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/api/constraint"
	"github.com/posternhq/postern/controlplane/apierr"
)

// These limits apply to a query request. EC2's longest documented lists have 1,000 entries.
const (
	maxParameters = 4000
	maxListLength = 1000
	maxDepth      = 12
)

// formTree holds the parameters of a Query protocol request as a tree. For example, `Filter.1.Value.2=x` stores
// x at the path Filter, 1, Value, 2.
type formTree struct {
	value    string
	set      bool
	children map[string]*formTree
}

// protocolParameters belong to the protocol or to the signature, not to the
// operation.
var protocolParameters = map[string]bool{
	"Action": true, "Version": true, "AWSAccessKeyId": true, "Signature": true, "SignatureMethod": true,
	"SignatureVersion": true, "Timestamp": true, "Expires": true, "SecurityToken": true,
}

func newFormTree(values url.Values) (*formTree, *apierr.Error) {
	if len(values) > maxParameters {
		return nil, apierr.New(apierr.KindInvalid, "InvalidParameterCombination", "The request has more than %d parameters", maxParameters)
	}
	root := &formTree{}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if protocolParameters[name] || strings.HasPrefix(strings.ToLower(name), "x-amz-") {
			continue
		}
		all := values[name]
		if len(all) > 1 {
			return nil, apierr.New(apierr.KindInvalid, "InvalidParameterCombination", "The parameter %s may only be specified once", name)
		}
		if !utf8.ValidString(name) || !utf8.ValidString(all[0]) {
			return nil, apierr.New(apierr.KindInvalid, "MalformedQueryString", "The parameters of the request are not UTF-8")
		}
		parts := strings.Split(name, ".")
		if len(parts) > maxDepth {
			return nil, unknownParameterError(name)
		}
		at := root
		for _, part := range parts {
			if at.children == nil {
				at.children = map[string]*formTree{}
			}
			next := at.children[part]
			if next == nil {
				next = &formTree{}
				at.children[part] = next
			}
			at = next
		}
		at.value, at.set = all[0], true
	}
	return root, nil
}

func unknownParameterError(name string) *apierr.Error {
	return apierr.New(apierr.KindInvalid, "UnknownParameter", "The parameter %s is not recognized", name)
}

// readMessage fills a message from the parameters in f. prefix is the path of f, including a trailing dot.
func (f *formTree) readMessage(into protoreflect.Message, prefix string) *apierr.Error {
	s := messageShapeOf(into.Descriptor())
	for _, name := range slices.Sorted(maps.Keys(f.children)) {
		m := s.query[name]
		if i := slices.IndexFunc(s.unimplemented, func(l *member) bool { return l.query == name }); i >= 0 {
			given := f.children[name]
			constraint.SetLacking(into, s.unimplemented[i].desc, given.value != "" || len(given.children) > 0)
			continue
		}
		if m == nil {
			return unknownParameterError(prefix + name)
		}
		if err := f.children[name].readMember(into, m, prefix+name); err != nil {
			return err
		}
	}
	return nil
}

func (f *formTree) readMember(into protoreflect.Message, m *member, path string) *apierr.Error {
	switch {
	case m.desc.IsMap():
		return f.readMap(into.Mutable(m.desc).Map(), path)
	case m.desc.IsList():
		return f.readList(into.Mutable(m.desc).List(), m.desc, path)
	case m.desc.Message() != nil && isTimestamp(m.desc.Message()):
		return f.readTimestamp(into.Mutable(m.desc).Message(), path)
	case m.desc.Message() != nil:
		if inner := messageShapeOf(m.desc.Message()).inner; inner != nil {
			return f.readMember(into.Mutable(m.desc).Message(), inner, path)
		}
		if f.set {
			return unknownParameterError(path)
		}
		return f.readMessage(into.Mutable(m.desc).Message(), path+".")
	}
	value, err := f.readScalar(m.desc, path)
	if err != nil {
		return err
	}
	into.Set(m.desc, value)
	return nil
}

// readMap reads Name.entry.1.key and Name.entry.1.value, and so on.
func (f *formTree) readMap(into protoreflect.Map, path string) *apierr.Error {
	entries := f.children["entry"]
	if f.set || entries == nil {
		return unknownParameterError(path)
	}
	for n, entry := range entries.children {
		key, value := entry.children["key"], entry.children["value"]
		if key == nil || value == nil || len(entry.children) > 2 {
			return unknownParameterError(path + ".entry." + n)
		}
		into.Set(protoreflect.ValueOfString(key.value).MapKey(), protoreflect.ValueOfString(value.value))
	}
	return nil
}

// readList reads Name.1, Name.2 and so on, or Name.member.1 as in the older query
// services. Numbers may be missing; only their order counts.
func (f *formTree) readList(into protoreflect.List, desc protoreflect.FieldDescriptor, path string) *apierr.Error {
	if f.set {
		// An empty list is sent as the bare name.
		if f.value == "" && len(f.children) == 0 {
			return nil
		}
		return unknownParameterError(path)
	}
	if wrapped := f.children["member"]; wrapped != nil && len(f.children) == 1 && !wrapped.set {
		f, path = wrapped, path+".member"
	}
	if len(f.children) > maxListLength {
		return invalidParameterError(path, strconv.Itoa(len(f.children))+" entries",
			"The list is longer than "+strconv.Itoa(maxListLength)+".")
	}
	indices := make([]int, 0, len(f.children))
	for _, name := range slices.Sorted(maps.Keys(f.children)) {
		index, err := strconv.Atoi(name)
		if err != nil || index < 1 || strconv.Itoa(index) != name {
			return unknownParameterError(path + "." + name)
		}
		indices = append(indices, index)
	}
	slices.Sort(indices)
	for _, index := range indices {
		name := strconv.Itoa(index)
		entry, at := f.children[name], path+"."+name
		if desc.Message() == nil {
			value, err := entry.readScalar(desc, at)
			if err != nil {
				return err
			}
			into.Append(value)
			continue
		}
		if entry.set {
			return unknownParameterError(at)
		}
		element := into.NewElement()
		if err := entry.readMessage(element.Message(), at+"."); err != nil {
			return err
		}
		into.Append(element)
	}
	return nil
}

func (f *formTree) readScalar(desc protoreflect.FieldDescriptor, path string) (protoreflect.Value, *apierr.Error) {
	none := protoreflect.Value{}
	if len(f.children) > 0 {
		return none, unknownParameterError(path + "." + slices.Sorted(maps.Keys(f.children))[0])
	}
	value, must := parseScalar(desc, f.value)
	if must != "" {
		return none, invalidParameterError(path, f.value, "Must be "+must+".")
	}
	return value, nil
}

// parseScalar parses a scalar value. If the text is invalid, must describes the expected format.
func parseScalar(desc protoreflect.FieldDescriptor, text string) (value protoreflect.Value, must string) {
	var err error
	switch desc.Kind() {
	case protoreflect.StringKind:
		value = protoreflect.ValueOfString(text)
	case protoreflect.BoolKind:
		b, ok := parseBool(text)
		if !ok && text != "0" && text != "1" {
			return value, "true or false"
		}
		value = protoreflect.ValueOfBool(b || text == "1")
	case protoreflect.Int32Kind:
		var n int64
		n, err = strconv.ParseInt(text, 10, 32)
		value, must = protoreflect.ValueOfInt32(int32(n)), "an integer"
	case protoreflect.Int64Kind:
		var n int64
		n, err = strconv.ParseInt(text, 10, 64)
		value, must = protoreflect.ValueOfInt64(n), "an integer"
	case protoreflect.DoubleKind:
		var n float64
		n, err = strconv.ParseFloat(text, 64)
		value, must = protoreflect.ValueOfFloat64(n), "a number"
	case protoreflect.BytesKind:
		var data []byte
		data, err = base64.StdEncoding.DecodeString(text)
		value, must = protoreflect.ValueOfBytes(data), "base64"
	default:
		return value, "a " + desc.Kind().String()
	}
	if err != nil {
		return protoreflect.Value{}, must
	}
	return value, ""
}

func invalidParameterError(path, value, why string) *apierr.Error {
	return apierr.New(apierr.KindInvalid, "InvalidParameterValue",
		"Value (%s) for parameter %s is invalid. %s", value, lowerFirst(path), why)
}
