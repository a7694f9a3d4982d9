// Package httprule reads the google.api.http annotations of RPCs, which define the request line and body of
// an operation in AWS's REST protocols.
package httprule

import (
	"strings"

	"google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// Rule is the annotation of an RPC.
type Rule struct {
	Method string
	Path   []Segment
	// Query is the query parameter that distinguishes the operation from another with the same method and
	// path, such as "mode=import". google.api.http has no field for it, so annotations append it to the
	// path.
	Query string
	// Body names the field that holds the raw body. It is "*" if the body is a document with all fields
	// that are not in the path, and "" if there is no body.
	Body string
}

// Segment is a part of a path between slashes.
type Segment struct {
	Text string
	// Field is the field whose value fills the segment. If it is nil, the segment is the literal Text.
	Field protoreflect.FieldDescriptor
	// Rest is true if the value is the whole remainder of the path, including slashes.
	Rest bool
}

// Of returns the annotation of an RPC, or nil if it has none.
func Of(rpc protoreflect.MethodDescriptor) *Rule {
	rule, _ := proto.GetExtension(rpc.Options(), annotations.E_Http).(*annotations.HttpRule)
	options := rule.ProtoReflect()
	method := options.WhichOneof(options.Descriptor().Oneofs().ByName("pattern"))
	if method == nil {
		return nil
	}
	path, query, _ := strings.Cut(options.Get(method).String(), "?")
	r := &Rule{Method: strings.ToUpper(string(method.Name())), Query: query, Body: rule.GetBody()}
	for text := range strings.SplitSeq(strings.TrimPrefix(path, "/"), "/") {
		s := Segment{Text: text}
		if name, ok := strings.CutPrefix(text, "{"); ok {
			name, s.Rest = strings.CutSuffix(strings.TrimSuffix(name, "}"), "=**")
			s.Field = rpc.Input().Fields().ByName(protoreflect.Name(name))
		}
		r.Path = append(r.Path, s)
	}
	return r
}

// PathFor returns the path of a request, with the field values inserted unescaped.
func (r *Rule) PathFor(request protoreflect.Message) string {
	var path strings.Builder
	for _, s := range r.Path {
		path.WriteByte('/')
		if s.Field != nil {
			path.WriteString(request.Get(s.Field).String())
		} else {
			path.WriteString(s.Text)
		}
	}
	return path.String()
}
