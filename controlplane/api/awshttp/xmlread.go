package awshttp

import (
	"bytes"
	"encoding/xml"
	"errors"
	"io"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/api/constraint"
	"github.com/posternhq/postern/controlplane/apierr"
)

const (
	// maxElements limits the number of XML elements in a request body, to bound memory use. maxXMLDepth
	// limits their nesting, to bound recursion. A Route 53 change batch has at most a thousand records, of
	// about ten elements each.
	maxElements = 50_000
	maxXMLDepth = 16
)

// readXML reads a REST-XML body into a message. Like AWS, it checks the document
// against its schema: the root must have the message's name, and members must be
// known and occur once. Unlike on AWS, they may be in any order.
func readXML(data []byte, namespace string, into protoreflect.Message) *apierr.Error {
	r := &xmlReader{decoder: xml.NewDecoder(bytes.NewReader(data)), namespace: namespace}
	err := r.readDocument(into)
	if e, ok := errors.AsType[*apierr.Error](err); ok {
		return e
	}
	if err != nil {
		return serializationError("Could not parse the request body as XML: %v", err)
	}
	return nil
}

type xmlReader struct {
	decoder   *xml.Decoder
	namespace string
	elements  int
}

func (r *xmlReader) readDocument(into protoreflect.Message) error {
	var root *xml.StartElement
	for {
		token, err := r.decoder.Token()
		switch {
		case errors.Is(err, io.EOF) && root != nil:
			return nil
		case errors.Is(err, io.EOF):
			return errors.New("there is no element")
		case err != nil:
			return err
		}
		switch t := token.(type) {
		case xml.StartElement:
			if root != nil {
				return errors.New("there is more than one root element")
			}
			root = &t
			if want := string(into.Descriptor().Name()); t.Name.Local != want {
				return invalidXMLError("Cannot find the declaration of element '%s', where '%s' is expected", t.Name.Local, want)
			}
			if err := r.readStructure(t, into, 1); err != nil {
				return err
			}
		case xml.CharData:
			if len(bytes.TrimSpace(t)) > 0 {
				return errors.New("there is text outside of the root element")
			}
		case xml.Directive:
			return errors.New("document types are not read")
		}
	}
}

func invalidXMLError(format string, args ...any) *apierr.Error {
	e := apierr.New(apierr.KindInvalid, "InvalidInput", format, args...)
	e.Message = "Invalid XML ; " + e.Message
	return e
}

// checkElement checks limits and the namespace. It is called for each element.
func (r *xmlReader) checkElement(t xml.StartElement, depth int) error {
	if r.elements++; r.elements > maxElements {
		return apierr.New(apierr.KindTooLarge, "", "The request body has more than %d elements", maxElements)
	}
	if depth > maxXMLDepth {
		return invalidXMLError("Elements are nested deeper than %d", maxXMLDepth)
	}
	if t.Name.Space != "" && t.Name.Space != r.namespace {
		return invalidXMLError("Element '%s' belongs to another namespace: '%s'", t.Name.Local, t.Name.Space)
	}
	return nil
}

// readStructure reads an element that contains members, up to its end.
func (r *xmlReader) readStructure(start xml.StartElement, into protoreflect.Message, depth int) error {
	if err := r.checkElement(start, depth); err != nil {
		return err
	}
	s := messageShapeOf(into.Descriptor())
	seen := map[*member]bool{}
	return r.forEachChild(start.Name.Local, func(t xml.StartElement) error {
		m := s.xmlMember(t.Name.Local)
		if i := slices.IndexFunc(s.unimplemented, func(l *member) bool { return l.xml == t.Name.Local }); i >= 0 {
			constraint.SetLacking(into, s.unimplemented[i].desc, true)
			return r.skipElement(t, depth+1)
		}
		if m == nil {
			return invalidXMLError("Invalid content was found starting with element '%s' in '%s'", t.Name.Local, start.Name.Local)
		}
		if seen[m] && !m.flat {
			return invalidXMLError("Element '%s' occurs more than once in '%s'", t.Name.Local, start.Name.Local)
		}
		seen[m] = true
		switch {
		case m.desc.IsList() && m.flat:
			return r.readListEntry(t, into.Mutable(m.desc).List(), m.desc, depth+1)
		case m.desc.IsList():
			return r.readList(t, into.Mutable(m.desc).List(), m, depth+1)
		case m.desc.Message() != nil:
			return r.readStructure(t, into.Mutable(m.desc).Message(), depth+1)
		}
		v, err := r.readScalar(t, m.desc, depth+1)
		if err == nil {
			into.Set(m.desc, v)
		}
		return err
	})
}

// skipElement discards an element, up to its end.
func (r *xmlReader) skipElement(start xml.StartElement, depth int) error {
	if err := r.checkElement(start, depth); err != nil {
		return err
	}
	for {
		token, err := r.decoder.Token()
		if err != nil {
			return eofToUnexpectedEOF(err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			if err := r.skipElement(t, depth+1); err != nil {
				return err
			}
		case xml.EndElement:
			return nil
		}
	}
}

// readList reads the entries inside a list's own element.
func (r *xmlReader) readList(start xml.StartElement, into protoreflect.List, m *member, depth int) error {
	if err := r.checkElement(start, depth); err != nil {
		return err
	}
	return r.forEachChild(start.Name.Local, func(t xml.StartElement) error {
		if t.Name.Local != m.item {
			return invalidXMLError("Invalid content was found starting with element '%s' in '%s'", t.Name.Local, start.Name.Local)
		}
		return r.readListEntry(t, into, m.desc, depth+1)
	})
}

func (r *xmlReader) readListEntry(t xml.StartElement, into protoreflect.List, desc protoreflect.FieldDescriptor, depth int) error {
	if desc.Message() != nil {
		return r.readStructure(t, into.AppendMutable().Message(), depth)
	}
	v, err := r.readScalar(t, desc, depth)
	if err == nil {
		into.Append(v)
	}
	return err
}

// forEachChild calls read for each element inside the current one. read must consume
// the whole element.
func (r *xmlReader) forEachChild(parent string, read func(xml.StartElement) error) error {
	for {
		token, err := r.decoder.Token()
		if err != nil {
			return eofToUnexpectedEOF(err)
		}
		switch t := token.(type) {
		case xml.StartElement:
			if err := read(t); err != nil {
				return err
			}
		case xml.EndElement:
			return nil
		case xml.CharData:
			if len(bytes.TrimSpace(t)) > 0 {
				return invalidXMLError("Element '%s' cannot have text, because it has elements", parent)
			}
		}
	}
}

func eofToUnexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// readScalar reads an element that contains text.
func (r *xmlReader) readScalar(start xml.StartElement, desc protoreflect.FieldDescriptor, depth int) (protoreflect.Value, error) {
	if err := r.checkElement(start, depth); err != nil {
		return protoreflect.Value{}, err
	}
	var text strings.Builder
	for {
		token, err := r.decoder.Token()
		if err != nil {
			return protoreflect.Value{}, eofToUnexpectedEOF(err)
		}
		switch t := token.(type) {
		case xml.CharData:
			text.Write(t)
		case xml.StartElement:
			return protoreflect.Value{}, invalidXMLError("Element '%s' cannot have element '%s' in it", start.Name.Local, t.Name.Local)
		case xml.EndElement:
			return parseXMLScalar(start.Name.Local, desc, text.String())
		}
	}
}

func parseXMLScalar(name string, desc protoreflect.FieldDescriptor, text string) (protoreflect.Value, error) {
	if desc.Kind() != protoreflect.StringKind {
		text = strings.TrimSpace(text)
	}
	value, must := parseScalar(desc, text)
	if must != "" {
		return value, invalidXMLError("'%s' is not a valid value of element '%s': not %s", text, name, must)
	}
	return value, nil
}
