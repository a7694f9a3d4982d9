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

// Options holds the import settings that do not come from the definition.
type Options struct {
	// APIID is the ID of the API that is being imported. References between models are URLs that contain
	// it.
	APIID string
	// BasePath is "ignore", "prepend" or "split". The empty string means "ignore".
	BasePath string
	// Models is the set of names of the API's existing models that survive the import. The definition may
	// refer to them without defining them.
	Models map[string]bool
	// If NoDocumentation is true, the import ignores the documentation in the definition.
	NoDocumentation bool
	// If OnlyAccess is true, the methods get only their authorization, so that errors in their other parts do not matter.
	// A function of CloudFormation is then accepted in place of a string, such as an authorizer's URI.
	OnlyAccess bool
}

// API is the content of an API that a definition describes.
type API struct {
	// Content holds the objects in the definition. The API's own fields have no defaults applied.
	Content *content
	// Documentation has the documentation parts, without ids.
	Documentation []*apigatewayv1.DocumentationPart
	// Warnings holds the warnings that AWS would report, in AWS's wording.
	Warnings []string
	// Notes holds Postern's own messages about ignored parts of the definition. AWS ignores those parts
	// silently.
	Notes []string
	// Errors holds the errors in the definition, in document order.
	Errors []*document.Error
	// UnknownSecurity maps a method such as "GET /pets" to its security requirements that are undefined or incomplete in the
	// definition. An import ignores such requirements, but a tool such as SAM can complete them before the import.
	// UnknownSecurity is set only with Options.OnlyAccess.
	UnknownSecurity map[string][]string

	at map[proto.Message]*document.Value
	// undocumented is true if the definition has more documentation parts than an API may have.
	undocumented bool
}

// At returns the value in the definition from which m was read, or nil if there is none.
func (a *API) At(m proto.Message) *document.Value { return a.at[m] }

// maxSteps limits the work of reading one definition. Without a limit, YAML aliases and references could
// expand a few lines into any number of methods.
const maxSteps = 1 << 20

// reader turns a definition into the content of an API.
type reader struct {
	d       *Definition
	options Options
	out     *API
	steps   int

	resources map[string]*apigatewayv1.Resource
	schemes   map[string]*scheme
	// security is the default for methods that declare no security.
	security *document.Value
	// validator is the default for methods that name no request validator.
	validator string
	// models maps model names to schemas.
	models map[string]string
	// inline maps inline schemas to the names of the models created for them.
	inline map[*document.Value]string
	// left is the set of keywords that were dropped from schemas.
	left map[string]bool

	// documented holds the documentation parts, keyed by location.
	documented map[string]*apigatewayv1.DocumentationPart

	// path and verb identify the method that is being read.
	path, verb string
	// place is the dotted path of the object that is being read. Warnings about unknown fields include it.
	place string
	// indented is the total size in bytes of the models formatted with indentation so far. It is checked
	// against maxIndented.
	indented int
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
	if !options.OnlyAccess {
		r.readModels()
	}
	r.readSchemes()
	r.security = d.root.Get("security")
	r.validator = r.text(d.root.Get(extValidator))
	rows := rootMembers
	if options.OnlyAccess {
		rows = slices.DeleteFunc(slices.Clone(rows), func(m row[*content]) bool { return m.name != extEndpoint && m.name != extKeySource })
	}
	rows.read(r, d.root, r.out.Content)
	if !d.old {
		r.readServers()
	}
	if !options.NoDocumentation {
		r.readDocumentation()
	}
	r.readPaths()
	if len(r.left) > 0 {
		r.out.Notes = append(r.out.Notes,
			"models: draft 4 of JSON schema has no "+strings.Join(slices.Sorted(maps.Keys(r.left)), ", ")+": left out")
	}
	if r.out.undocumented {
		r.out.Notes = append(r.out.Notes, fmt.Sprintf("documentation: an API has at most %d parts: the rest is left out", MaxDocumentation))
	}
	return r.done()
}

// done returns the result, with its errors sorted in document order.
func (r *reader) done() *API {
	r.out.Content.Resources = sorted(r.resources)
	slices.SortStableFunc(r.out.Errors, func(a, b *document.Error) int {
		return cmp.Or(cmp.Compare(a.Line, b.Line), cmp.Compare(a.Column, b.Column))
	})
	// Remove duplicates, because an alias or a reference reports the same error again.
	r.out.Errors = slices.CompactFunc(r.out.Errors, func(a, b *document.Error) bool { return *a == *b })
	if r.steps > maxSteps {
		r.out.Errors = []*document.Error{r.d.root.Errorf(
			"the definition expands to more than %d values after its aliases and references are replaced",
			maxSteps)}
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

// wrong records an error at v.
func (r *reader) wrong(v *document.Value, format string, args ...any) {
	if len(r.out.Errors) < maxProblems {
		r.out.Errors = append(r.out.Errors, v.Errorf(format, args...))
	}
}

// maxProblems is the maximum number of errors, and separately of warnings, that are recorded.
const maxProblems = 100

func (r *reader) warn(format string, args ...any) {
	if len(r.out.Warnings) < maxProblems {
		r.out.Warnings = append(r.out.Warnings, fmt.Sprintf(format, args...))
	}
}

// note records a problem that AWS does not report.
func (r *reader) note(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); len(r.out.Notes) < maxProblems && !slices.Contains(r.out.Notes, note) {
		r.out.Notes = append(r.out.Notes, note)
	}
}

// step counts n units of work toward maxSteps, the limit for reading one definition. It reports whether the
// total is still within the limit.
func (r *reader) step(n int) bool {
	r.steps += n
	return r.steps <= maxSteps
}

// fields iterates over the fields of a map.
func (r *reader) fields(v *document.Value) iter.Seq[document.Field] {
	return func(yield func(document.Field) bool) {
		if v.IsNull() {
			return
		}
		if v.Kind != document.Map {
			r.wrong(v, "expected a map of keys and values, not %s", v.Kind)
			return
		}
		for _, f := range v.Fields {
			if !r.step(1) || !yield(f) {
				return
			}
		}
	}
}

// items iterates over a list and follows references. A single value is treated as a list with one item.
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

// part returns the target of v if v is a reference, and otherwise v.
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

// structure is like part, for a value that must not be computed because Options.OnlyAccess needs its members.
func (r *reader) structure(v *document.Value, name string) *document.Value {
	value := r.part(v)
	if r.options.OnlyAccess && (value.CallsFunction() || value.Get("Fn::Transform") != nil) {
		r.wrong(value, "a function of CloudFormation computes %s", name)
		return nil
	}
	return value
}

// search counts the cost of looking up fields in v toward the work limit for one definition (maxSteps). The
// cost matters because a lookup is a linear scan, and many references can point to the same large value.
func (r *reader) search(v *document.Value) { r.step(len(v.Fields) / 16) }

// text returns a scalar as it is written.
func (r *reader) text(v *document.Value) string {
	if v.IsNull() {
		return ""
	}
	switch {
	case r.options.OnlyAccess && v.CallsFunction():
		return r.literal(v, 0).Canonical()
	case v.Kind <= document.Text:
		return v.Text
	case v.CallsFunction() && len(v.Fields) == 1:
		r.wrong(v, "%s is a function of CloudFormation: write its result here", v.Fields[0].Key)
	default:
		r.wrong(v, "text must be here, not %s", v.Kind)
	}
	return ""
}

// boolean parses a boolean. Like AWS, it also accepts quoted booleans and the boolean words of YAML 1.1.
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

// entries returns the string values of a map. As on AWS, other values are skipped with a warning.
func (r *reader) entries(member string, v *document.Value) map[string]string {
	out := make(map[string]string)
	for f := range r.fields(v) {
		switch {
		case f.Value.Kind == document.Text:
			out[f.Key] = f.Value.Text
		case f.Value.Kind == document.Null:
			out[f.Key] = ""
		case r.path == "":
			// The map is outside any method, so the warning below, which names a method, does not apply.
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

// literal returns a value, such as a policy, that is copied from the definition unchanged. YAML aliases can
// make such a value huge, so its expanded size counts toward the work limit (maxSteps). If v is too large
// or too deep, the result is empty.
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

// resource returns the resource with the given path, creating the resource and its parents if necessary.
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
		r.readPath(resource, r.structure(f.Value, r.path))
	}
}

// basePath returns the prefix for all resource paths, or "" if there is none.
func (r *reader) basePath() string {
	base := r.text(r.d.root.Get("basePath"))
	if !r.d.old {
		base = r.serverPath()
	}
	base = strings.Trim(base, "/")
	// With the import option basepath=split, the first segment of the base path is the stage's name and is
	// dropped.
	if r.options.BasePath == "split" {
		_, base, _ = strings.Cut(base, "/")
	}
	if base == "" || r.options.BasePath != "split" && r.options.BasePath != "prepend" {
		return ""
	}
	return "/" + base
}

// serverPath returns the base path of an OpenAPI 3 definition. That is the first server variable named
// basePath, even if no URL uses it, or else the path of the first server.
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

// verbs maps the operation keys of a path item to API Gateway's HTTP methods.
var verbs = map[string]string{
	"get":        "GET",
	"put":        "PUT",
	"post":       "POST",
	"delete":     "DELETE",
	"patch":      "PATCH",
	"options":    "OPTIONS",
	"head":       "HEAD",
	extAnyMethod: "ANY",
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
			m := r.method(resource, common, r.structure(f.Value, r.verb+" "+r.path))
			r.out.at[m] = f.At
			if resource.ResourceMethods == nil {
				resource.ResourceMethods = make(map[string]*apigatewayv1.Method)
			}
			resource.ResourceMethods[r.verb] = m
		}
	}
}
