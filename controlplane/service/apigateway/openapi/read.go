package openapi

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/file/document"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
)

// Options are what a definition does not say about its API.
type Options struct {
	// APIID is the id of the API, to which the models refer.
	APIID string
	// BasePath is ignore, prepend or split; "" is ignore.
	BasePath string
	// Models are the names of models that the API keeps, though the definition may lack them.
	Models map[string]bool
	// NoDocumentation leaves out the documentation.
	NoDocumentation bool
}

// API is the content of an API that a definition describes.
type API struct {
	// Content has what the definition says, without defaults for the API itself.
	Content *content
	// Documentation has the documentation parts, without ids.
	Documentation []*apigatewayv1.DocumentationPart
	// Warnings are those of AWS, in its words.
	Warnings []string
	// Notes are about what was left out without a warning of AWS.
	Notes []string
	// Errors are mistakes in the definition, in its order.
	Errors []*document.Error

	at           map[proto.Message]*document.Value
	undocumented bool // there is more documentation than an API can have
}

// At returns the place of an object of the content in the definition, nil if it has none.
func (a *API) At(m proto.Message) *document.Value { return a.at[m] }

// maxSteps bounds the work on a definition. Without it, aliases and references could make a few
// lines stand for any number of methods.
const maxSteps = 1 << 20

// reader turns a definition into the content of an API.
type reader struct {
	d       *Definition
	options Options
	out     *API
	steps   int

	resources map[string]*apigatewayv1.Resource
	schemes   map[string]*scheme
	security  *document.Value            // of methods that have none
	validator string                     // likewise
	models    map[string]string          // schemas by name
	inline    map[*document.Value]string // names of the models that were made for schemas
	left      map[string]bool            // keywords that were left out of schemas

	documented map[string]*apigatewayv1.DocumentationPart // by location

	path, verb string // of the method that is read
	place      string // of what is read, in warnings about members that it can't have
	indented   int    // bytes of models
}

func newReader(d *Definition, options Options) *reader {
	return &reader{
		d: d, options: options,
		out:       &API{Content: &content{RestApi: &apigatewayv1.RestApi{}}, at: make(map[proto.Message]*document.Value)},
		resources: map[string]*apigatewayv1.Resource{}, schemes: map[string]*scheme{},
		models: map[string]string{}, inline: map[*document.Value]string{}, left: map[string]bool{},
		documented: map[string]*apigatewayv1.DocumentationPart{},
	}
}

// API returns the content that the definition describes.
func (d *Definition) API(options Options) *API {
	r := newReader(d, options)
	r.expect(d.root, expectedRoot, "")
	r.expect(d.root.Get("info"), expectedInfo, "info")
	r.expect(d.root.Get("components"), expectedComponents, "components")
	r.readInfo()
	r.readModels()
	r.readSchemes()
	r.security = d.root.Get("security")
	r.validator = r.text(d.root.Get(extValidator))
	rootMembers.read(r, d.root, r.out.Content)
	if !d.old {
		r.readServers()
	}
	if !options.NoDocumentation {
		r.readDocumentation()
	}
	r.readPaths()
	if len(r.left) > 0 {
		r.out.Notes = append(r.out.Notes, "models: draft 4 of JSON schema has no "+strings.Join(slices.Sorted(maps.Keys(r.left)), ", ")+": left out")
	}
	if r.out.undocumented {
		r.out.Notes = append(r.out.Notes, fmt.Sprintf("documentation: an API has at most %d parts: the rest is left out", MaxDocumentation))
	}
	return r.done()
}

// done returns what was read, with its mistakes in their order.
func (r *reader) done() *API {
	r.out.Content.Resources = sorted(r.resources)
	slices.SortStableFunc(r.out.Errors, func(a, b *document.Error) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	// An alias or a reference repeats a mistake.
	r.out.Errors = slices.CompactFunc(r.out.Errors, func(a, b *document.Error) bool { return *a == *b })
	if r.steps > maxSteps {
		r.out.Errors = []*document.Error{r.d.root.Errorf("the definition stands for more than %d values after its aliases and references are replaced", maxSteps)}
	}
	return r.out
}

func (r *reader) readInfo() {
	info := r.d.root.Get("info")
	a := r.out.Content.RestApi
	for _, f := range []struct {
		key string
		to  **string
	}{{"title", &a.Name}, {"description", &a.Description}, {"version", &a.Version}} {
		if s := r.text(info.Get(f.key)); s != "" {
			*f.to = &s
		}
	}
}

func (r *reader) readServers() {
	var servers []*document.Value
	for server := range r.items(r.d.root.Get("servers")) {
		servers = append(servers, server)
	}
	if len(servers) == 0 {
		return
	}
	if endpoint := servers[0].Get(extEndpoint); endpoint != nil {
		readEndpoint(r, endpoint, r.out.Content)
		if len(servers) > 1 {
			r.warn("More than one server provided. Ignoring all but the first for defining endpoint configuration")
		}
	}
}

// wrong records a mistake.
func (r *reader) wrong(v *document.Value, format string, args ...any) {
	if len(r.out.Errors) < maxProblems {
		r.out.Errors = append(r.out.Errors, v.Errorf(format, args...))
	}
}

// maxProblems is how many mistakes, and how many warnings, are recorded.
const maxProblems = 100

func (r *reader) warn(format string, args ...any) {
	if len(r.out.Warnings) < maxProblems {
		r.out.Warnings = append(r.out.Warnings, fmt.Sprintf(format, args...))
	}
}

// note records what AWS says nothing about.
func (r *reader) note(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); len(r.out.Notes) < maxProblems && !slices.Contains(r.out.Notes, note) {
		r.out.Notes = append(r.out.Notes, note)
	}
}

// step counts work, and reports whether more may be done.
func (r *reader) step(n int) bool {
	r.steps += n
	return r.steps <= maxSteps
}

// fields goes through the fields of a map.
func (r *reader) fields(v *document.Value) iter.Seq[document.Field] {
	return func(yield func(document.Field) bool) {
		if v.IsNull() {
			return
		}
		if v.Kind != document.Map {
			r.wrong(v, "keys with values must be here, not %s", v.Kind)
			return
		}
		for _, f := range v.Fields {
			if !r.step(1) || !yield(f) {
				return
			}
		}
	}
}

// items goes through a list, and follows references. A single value counts as a list of it.
func (r *reader) items(v *document.Value) iter.Seq[*document.Value] {
	return func(yield func(*document.Value) bool) {
		if v.IsNull() {
			return
		}
		items := v.Items
		if v.Kind != document.List {
			items = []*document.Value{v}
		}
		for _, item := range items {
			value := r.part(item)
			if r.steps > maxSteps || value != nil && !yield(value) {
				return
			}
		}
	}
}

// part follows the reference of a value, if it is one.
func (r *reader) part(v *document.Value) *document.Value {
	if v.IsNull() || !r.step(1) {
		return nil
	}
	value := r.d.resolve(v)
	if value == nil {
		r.wrong(v, "$ref %s leads nowhere: only parts of the same definition can be referred to", v.Get("$ref").Text)
		return nil
	}
	r.search(value)
	return value
}

// search counts the work to look for members of a value, which passes all its fields. Any number
// of references may lead to the same large one.
func (r *reader) search(v *document.Value) { r.step(len(v.Fields) / 16) }

// text returns a scalar as it is written.
func (r *reader) text(v *document.Value) string {
	if v.IsNull() {
		return ""
	}
	switch {
	case v.Kind <= document.Text:
		return v.Text
	case len(v.Fields) == 1 && (v.Fields[0].Key == "Ref" || strings.HasPrefix(v.Fields[0].Key, "Fn::")):
		r.wrong(v, "%s is a function of CloudFormation: write its result here", v.Fields[0].Key)
	default:
		r.wrong(v, "text must be here, not %s", v.Kind)
	}
	return ""
}

// boolean returns true or false, also if it is written as a text, or in a word of YAML 1.1, which
// AWS reads.
func (r *reader) boolean(v *document.Value) (value, ok bool) {
	if b, ok := v.Bool(); ok {
		return b, true
	}
	switch strings.ToLower(r.text(v)) {
	case "true", "yes", "on", "y":
		return true, true
	case "false", "no", "off", "n":
		return false, true
	}
	return false, false
}

// entries returns the texts of a map. Others are left out with a warning, as on AWS.
func (r *reader) entries(member string, v *document.Value) map[string]string {
	out := make(map[string]string)
	for f := range r.fields(v) {
		switch {
		case f.Value.Kind == document.Text:
			out[f.Key] = f.Value.Text
		case f.Value.Kind == document.Null:
			out[f.Key] = ""
		case r.path == "": // not of a method
			out[f.Key] = r.text(f.Value)
		default:
			r.warn("Invalid format for '%s'. Expected type string for property '%s' of resource '%s' and method '%s' but got '%s'",
				member, f.Key, r.path, r.verb, shortened(f.Value))
		}
	}
	return out
}

func shortened(v *document.Value) string {
	if v.Kind > document.Text {
		return v.Kind.String()
	}
	return v.Text
}

// literal checks that a value which is kept as it is does not stand for too much.
func (r *reader) literal(v *document.Value, depth int) *document.Value {
	if !r.step(1+len(v.Text)/16) || depth > maxDepth {
		r.steps = maxSteps + 1
		return &document.Value{}
	}
	for _, item := range v.Items {
		r.literal(item, depth+1)
	}
	for _, f := range v.Fields {
		r.literal(f.Value, depth+1)
	}
	if r.steps > maxSteps {
		return &document.Value{}
	}
	return v
}

// maxDepth is how deep policies and models may be nested.
const maxDepth = 200

// resource returns the resource with a path, which is made with its parents.
func (r *reader) resource(path string) *apigatewayv1.Resource {
	if known := r.resources[path]; known != nil {
		return known
	}
	m := &apigatewayv1.Resource{Id: new(path), Path: new(path)}
	r.resources[path] = m
	if path == "/" || !r.step(1+len(path)/16) {
		return m
	}
	at := strings.LastIndexByte(path, '/')
	m.PathPart = new(path[at+1:])
	m.ParentId = r.resource("/" + strings.TrimPrefix(path[:at], "/")).Id
	return m
}

func (r *reader) readPaths() {
	base := r.basePath()
	r.resource("/" + strings.Trim(base, "/"))
	for f := range r.fields(r.d.root.Get("paths")) {
		if strings.HasPrefix(f.Key, "x-") {
			continue
		}
		if !strings.HasPrefix(f.Key, "/") {
			r.wrong(f.At, "the path %q must begin with /", f.Key)
			continue
		}
		r.path = "/" + strings.Trim(base+f.Key, "/")
		resource := r.resource(r.path)
		if r.out.at[resource] == nil {
			r.out.at[resource] = f.At
		}
		r.place = "paths.'" + f.Key + "'"
		r.readPath(resource, r.part(f.Value))
	}
}

// basePath returns the path in front of all others, "" if there is none.
func (r *reader) basePath() string {
	base := r.text(r.d.root.Get("basePath"))
	if !r.d.old {
		base = r.serverPath()
	}
	base = strings.Trim(base, "/")
	if r.options.BasePath == "split" { // the first part is thought to be the stage
		_, base, _ = strings.Cut(base, "/")
	}
	if base == "" || r.options.BasePath != "split" && r.options.BasePath != "prepend" {
		return ""
	}
	return "/" + base
}

// serverPath returns the base path of OpenAPI 3: the first variable with the name basePath, even
// if no URL has it, else the path of the first server.
func (r *reader) serverPath() string {
	first := ""
	for server := range r.items(r.d.root.Get("servers")) {
		if variable := server.Get("variables").Get("basePath"); variable != nil {
			return r.text(variable.Get("default"))
		}
		if first == "" {
			first = r.text(server.Get("url"))
		}
	}
	if _, rest, ok := strings.Cut(first, "://"); ok {
		_, first, _ = strings.Cut(rest, "/")
	}
	return first
}

// verbs are the methods of API Gateway by their keys.
var verbs = map[string]string{
	"get": "GET", "put": "PUT", "post": "POST", "delete": "DELETE", "patch": "PATCH", "options": "OPTIONS", "head": "HEAD", extAnyMethod: "ANY",
}

func (r *reader) readPath(resource *apigatewayv1.Resource, item *document.Value) {
	common, place := item.Get("parameters"), r.place
	r.expect(item, expectedPath, place)
	for f := range r.fields(item) {
		key := strings.ToLower(f.Key)
		r.verb = verbs[key]
		switch {
		case key == "trace":
			r.warn("API Gateway has no method TRACE. Ignoring that of '%s'.", r.path)
		case r.verb == "":
		case resource.ResourceMethods[r.verb] != nil:
			r.wrong(f.At, "%s %s is there twice", r.verb, r.path)
		default:
			r.place = place + "(" + key + ")"
			m := r.method(resource, common, r.part(f.Value))
			r.out.at[m] = f.At
			if resource.ResourceMethods == nil {
				resource.ResourceMethods = make(map[string]*apigatewayv1.Method)
			}
			resource.ResourceMethods[r.verb] = m
		}
	}
}
