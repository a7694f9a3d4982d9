package openapi

import (
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// extDocumentation is the OpenAPI extension that lists an API's documentation parts. A definition can also
// hold documentation inline, in standard fields such as "description".

const extDocumentation = ext + "documentation"

// MaxDocumentation is how many documentation parts an API can have, as on AWS.
const MaxDocumentation = 2000

// Documentation returns an API that contains only the documentation parts listed in the definition's
// extension.
func (d *Definition) Documentation() *API {
	r := newReader(d, Options{})
	r.readDocumentation()
	return r.done()
}

var locationMembers = table[*location]{
	textRow("type", func(l *location) **string { return &l.Type }),
	textRow("path", func(l *location) **string { return &l.Path }),
	textRow("method", func(l *location) **string { return &l.Method }),
	textRow("statusCode", func(l *location) **string { return &l.StatusCode }),
	textRow("name", func(l *location) **string { return &l.Name }),
}

// readDocumentation reads the extension that lists documentation parts.
func (r *reader) readDocumentation() {
	for item := range r.items(r.d.root.Get(extDocumentation).Get("documentationParts")) {
		given := &location{}
		locationMembers.read(r, item.Get("location"), given)
		l, err := Located(given)
		properties := item.Get("properties")
		switch {
		case err != nil:
			r.wrong(item, "%v", err)
		case properties.IsNull() || properties.Kind != document.Map:
			r.wrong(item, "the documentation part of %s needs properties: keys with values", Place(l))
		case r.documented[Place(l)] != nil:
			r.wrong(item, "there are two documentation parts of %s", Place(l))
		case len(r.documented) == MaxDocumentation:
			r.wrong(item, "an API has at most %d documentation parts", MaxDocumentation)
		default:
			r.document(l, properties)
		}
	}
}

func (r *reader) document(l *location, properties *document.Value) {
	m := r.documented[Place(l)]
	if m == nil {
		m = &apigatewayv1.DocumentationPart{Location: l}
		r.documented[Place(l)] = m
		r.out.Documentation = append(r.out.Documentation, m)
	}
	m.Properties = new(string(JSON(r.literal(properties, 0), "")))
}

// noticed creates a documentation part from the inline documentation, such as "description", of the OpenAPI
// object v in the current method. It does nothing if the definition has the extension
// x-amazon-apigateway-documentation, which then lists all parts.
func (r *reader) noticed(v *document.Value, kind, status, name string, members ...string) {
	if r.options.NoDocumentation || v == nil || r.d.get(r.d.root, extDocumentation) != nil {
		return
	}
	r.search(v)
	properties := object()
	for _, member := range members {
		if said := v.Get(member); !said.IsNull() && said.Text != status+" response" {
			add(properties, field(member, said))
		}
	}
	l, err := Located(&location{Type: &kind, Path: &r.path, Method: &r.verb, StatusCode: &status, Name: &name})
	switch {
	case len(properties.Fields) == 0 || err != nil:
	case len(r.documented) == MaxDocumentation && r.documented[Place(l)] == nil:
		r.out.undocumented = true
	default:
		r.document(l, properties)
	}
}

// describe copies the documentation part for location l into the OpenAPI object v that is being exported.
// It copies the properties named in members, and any extension properties (x-...).
func (w *writer) describe(v *document.Value, l *location, members ...string) {
	m := w.documentation.about(l)
	if w.described += len(m.GetProperties()); m != nil && w.described <= maxDescribed {
		if properties, err := document.Parse([]byte(m.GetProperties()), MaxBytes); err == nil {
			describe(v, properties, members...)
		}
	}
}

// maxDescribed limits the documentation written into a definition, in bytes. A single part can apply to all
// methods and is then repeated in each.
const maxDescribed = 2 * MaxBytes

func describe(v, properties *document.Value, members ...string) {
	var first []document.Field
	own := v.Fields
	for _, f := range properties.Fields {
		at := slices.IndexFunc(own, func(old document.Field) bool { return old.Key == f.Key })
		extension := strings.HasPrefix(f.Key, "x-") && !strings.HasPrefix(f.Key, ext) && !strings.HasPrefix(f.Key, "x-postern-")
		switch known := slices.Contains(members, f.Key); {
		case f.Value.IsNull() || !known && !extension:
		case at >= 0:
			v.Fields[at].Value = f.Value
		case known:
			first = append(first, field(f.Key, f.Value))
		default:
			add(v, field(f.Key, f.Value))
		}
	}
	v.Fields = append(first, v.Fields...)
}

// inMethod returns the documentation location of an element, such as a header or a response, of the method
// that is being exported.
func (w *writer) inMethod(kind, status, name string) *location {
	return &location{Type: &kind, Path: w.resource.Path, Method: &w.verb, StatusCode: &status, Name: &name}
}

// describeAPI adds the documentation of the API as a whole.
func (w *writer) describeAPI(root, info *document.Value) {
	about := &location{Type: new("API")}
	w.describe(root, about, "tags", "externalDocs")
	if m := w.documentation.about(about); m != nil {
		if properties, err := document.Parse([]byte(m.GetProperties()), MaxBytes); err == nil && properties.Get("info") != nil {
			describe(info, properties.Get("info"), "description", "termsOfService", "contact", "license")
		}
	}
}

// documentationParts returns the value of the OpenAPI extension that lists documentation parts. It returns
// nil if the export does not ask for that extension.
func (w *writer) documentationParts() *document.Value {
	if !w.ListDocumentation || w.Documentation == nil {
		return nil
	}
	version := w.Documentation.GetVersion()
	list := &document.Value{Kind: document.List}
	for _, m := range w.Documentation.GetParts() {
		properties, err := document.Parse([]byte(m.GetProperties()), MaxBytes)
		if err != nil {
			properties = text(m.GetProperties())
		}
		list.Items = append(
			list.Items,
			object(field("location", locationMembers.write(w, m.GetLocation())), field("properties", properties)),
		)
	}
	return object(
		field("version", text(version.GetVersion())),
		field("createdDate", text(time.Unix(int64(version.GetCreatedDate()), 0).UTC().Format(time.RFC3339))),
		field("documentationParts", list))
}
