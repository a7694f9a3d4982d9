// Package httprule reads the google.api.http annotations of RPCs, which say by which request
// line and body AWS's REST protocols ask for an operation.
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
	// Query is the part of the query that tells the operation from another one with the same
	// method and path, such as "mode=import". google.api.http has no place for it: it follows the path.
	Query string
	// Body is the field with the body as it is, "*" if the body is a document with the fields that
	// are not in the path, or "" if there is no body.
	Body string
}

// Segment is a part of a path between slashes.
type Segment struct {
	Text  string
	Field protoreflect.FieldDescriptor // whose value the segment is; nil: it is Text
	// Rest: the value is all that remains of the path, with its slashes.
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

// PathFor returns the path of a request, with the values of its fields as they are.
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
