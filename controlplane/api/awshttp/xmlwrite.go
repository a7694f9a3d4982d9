package awshttp

import (
	"bytes"
	"encoding/base64"
	"encoding/xml"

	"google.golang.org/protobuf/reflect/protoreflect"
)

const xmlHeader = `<?xml version="1.0" encoding="UTF-8"?>` + "\n"

// writeXML writes the fields of a message as XML elements. Scalars and structures are written if they are
// set. An empty list is written as an empty element, because EC2's clients treat an empty list differently
// from a missing one. Lists that are marked as sparse are omitted when empty.
func writeXML(b *bytes.Buffer, msg protoreflect.Message) {
	s := messageShapeOf(msg.Descriptor())
	for _, m := range s.members {
		switch {
		case m.desc.IsMap():
			// Maps need no case here, because no supported operation returns a map in XML.
		case m.desc.IsList():
			writeXMLList(b, m, msg.Get(m.desc).List())
		case msg.Has(m.desc):
			writeXMLElement(b, m.xml, m.desc, msg.Get(m.desc))
		}
	}
}

func writeXMLList(b *bytes.Buffer, m *member, list protoreflect.List) {
	if m.flat {
		for i := range list.Len() {
			writeXMLElement(b, m.xml, m.desc, list.Get(i))
		}
		return
	}
	if list.Len() == 0 {
		if !m.sparse {
			b.WriteString("<" + m.xml + "/>")
		}
		return
	}
	b.WriteString("<" + m.xml + ">")
	for i := range list.Len() {
		writeXMLElement(b, m.item, m.desc, list.Get(i))
	}
	b.WriteString("</" + m.xml + ">")
}

func writeXMLElement(b *bytes.Buffer, name string, desc protoreflect.FieldDescriptor, value protoreflect.Value) {
	b.WriteString("<" + name + ">")
	switch desc.Kind() {
	case protoreflect.MessageKind:
		if isTimestamp(desc.Message()) {
			b.WriteString(formatTimestamp(value.Message()))
		} else {
			writeXML(b, value.Message())
		}
	case protoreflect.BytesKind:
		b.WriteString(base64.StdEncoding.EncodeToString(value.Bytes()))
	case protoreflect.StringKind:
		writeXMLText(b, value.String())
	default:
		b.WriteString(value.String())
	}
	b.WriteString("</" + name + ">")
}

// writeXMLText escapes a text. Characters that XML can't represent become U+FFFD.
// Writing to a buffer can't fail.
func writeXMLText(b *bytes.Buffer, text string) { _ = xml.EscapeText(b, []byte(text)) }

func writeXMLTextElement(b *bytes.Buffer, name, text string) {
	b.WriteString("<" + name + ">")
	writeXMLText(b, text)
	b.WriteString("</" + name + ">")
}
