package awshttp

import (
	"cmp"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	awsv1 "github.com/posternhq/postern/proto/postern/aws/v1"
)

// messageShape describes how a protobuf message is encoded in AWS's JSON, XML and query protocols. It lists the
// message's fields (members) with their names in each protocol.
type messageShape struct {
	// inner is set for a wrapper message, which has a single field and is encoded as that field alone. It
	// is nil for other messages.
	inner *member
	// members lists the members in the body in order of field number, excluding internal members.
	members []*member
	query   map[string]*member
	headers []*member
	// inQuery lists the members that are sent in the query string although the request has a body.
	inQuery []*member
	// unimplemented lists the members that exist on AWS but that Postern does not implement.
	unimplemented []*member
	xmlRoot       string
	// payload is the member that forms the whole body of a response, or nil.
	payload protoreflect.FieldDescriptor
	// status is the member that holds the HTTP status of a response, or nil.
	status protoreflect.FieldDescriptor
}

// xmlMember returns the member with the name of an XML element, or nil if there is
// none.
func (s *messageShape) xmlMember(name string) *member {
	for _, m := range s.members {
		if m.xml == name {
			return m
		}
	}
	return nil
}

// member is one field of a message.
type member struct {
	desc  protoreflect.FieldDescriptor
	json  string
	query string
	xml   string
	item  string
	flat  bool
	// always is true if the list is written even when it is empty.
	always bool
	// sparse is true if an empty list is omitted from XML.
	sparse bool
	// header is the name of the header that carries the member. Such a member is not part of the body.
	header string
}

// shapes caches *shape by message descriptor. The number of messages is fixed, so
// nothing is ever dropped.
var shapes sync.Map

func messageShapeOf(desc protoreflect.MessageDescriptor) *messageShape {
	if s, ok := shapes.Load(desc); ok {
		return s.(*messageShape)
	}
	s, _ := shapes.LoadOrStore(desc, newMessageShape(desc))
	return s.(*messageShape)
}

func newMessageShape(desc protoreflect.MessageDescriptor) *messageShape {
	options, _ := proto.GetExtension(desc.Options(), awsv1.E_Shape).(*awsv1.Shape)
	// Services of the Query protocol, such as IAM and STS, capitalize names in responses as they do in
	// requests. EC2 does not.
	protocol := protocolOfMessage(desc)
	kind := protocol.GetKind()
	older := kind == awsv1.Protocol_KIND_QUERY
	fields := desc.Fields()
	s := &messageShape{query: make(map[string]*member, fields.Len()), xmlRoot: options.GetXmlRoot()}
	for i := range fields.Len() {
		fd := fields.Get(i)
		m, _ := proto.GetExtension(fd.Options(), awsv1.E_Member).(*awsv1.Member)
		if m.GetInternal() {
			continue
		}
		name := fd.JSONName()
		element := fd.JSONName()
		item := "item"
		if kind == awsv1.Protocol_KIND_JSON && !protocol.GetLowerMembers() || protocol.GetUpperMembers() {
			name = cmp.Or(m.GetQuery(), upperFirst(name))
		}
		if older {
			element, item = upperFirst(name), "member"
		}
		f := &member{
			desc:   fd,
			json:   name,
			query:  cmp.Or(m.GetQuery(), upperFirst(name)),
			xml:    cmp.Or(m.GetXml(), element),
			item:   cmp.Or(m.GetItem(), item),
			flat:   m.GetFlat(),
			always: m.GetAlways(),
			sparse: older && !m.GetAlways(),
			header: m.GetHeader(),
		}
		if m.GetLacking() {
			s.unimplemented = append(s.unimplemented, f)
			continue
		}
		if f.header != "" {
			s.headers = append(s.headers, f)
			continue
		}
		if m.GetInQuery() {
			s.inQuery = append(s.inQuery, f)
			continue
		}
		if m.GetStatus() {
			s.status = fd
			continue
		}
		if m.GetPayload() {
			s.payload = fd
		}
		s.members = append(s.members, f)
		s.query[f.query] = f
	}
	if options.GetTransparent() && len(s.members) == 1 {
		s.inner = s.members[0]
	}
	return s
}

// protocolOfMessage returns the protocol of the service that is defined in the same .proto file as a message, or
// nil if the file has no service. This works because a message whose encoding depends on the protocol is
// always defined in its service's file.
func protocolOfMessage(desc protoreflect.MessageDescriptor) *awsv1.Protocol {
	if services := desc.ParentFile().Services(); services.Len() > 0 {
		return protocolOfService(services.Get(0))
	}
	return nil
}

// isNullable reports whether the message is a wrapper around one optional value, not a list or map. Such a
// message is encoded as JSON null when the value is unset.
func (s *messageShape) isNullable() bool {
	return s.inner != nil && !s.inner.desc.IsList() && !s.inner.desc.IsMap()
}

func upperFirst(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func lowerFirst(s string) string { return strings.ToLower(s[:1]) + s[1:] }
