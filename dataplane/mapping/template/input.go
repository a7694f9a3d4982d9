package template

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/dataplane/mapping/jsonpath"
)

// Input holds the data that a template reads, and receives the overrides that it sets.
type Input struct {
	// Body is the body of the request or, for a response template, of the backend's response.
	Body []byte
	// Request is true for a request template, which reads the body null like an empty body.
	Request bool
	// Parameters supplies the request's parameters. It may be nil.
	Parameters Parameters
	// Context supplies the values of $context. It may be nil.
	Context Context
	// Variables holds the stage variables.
	Variables map[string]string

	// Overrides is shared by all templates of a request. If it is nil, a template that sets an override
	// fails.
	Overrides *Overrides
}

// Place is the part of a request that contains a parameter.
type Place uint8

// These are the parts of a request that contain parameters, in the order in which $input.params(name)
// searches them.
const (
	Path Place = iota
	Query
	Header
)

var places = [...]string{"path", "querystring", "header"}

// Parameters are the parameters of a request.
type Parameters interface {
	// Parameter returns the value of a parameter, the last one if it has several.
	Parameter(from Place, name string) (value string, ok bool)
	// Names returns the sorted names of the parameters in one part of the request: its path, query or
	// headers.
	Names(from Place) []string
}

// Context has the values of $context by their names, such as identity.sourceIp.
type Context interface {
	ContextValue(name string) (value string, ok bool)
}

// Authorized is a Context that can list the authorizer's values, keyed by their names without the prefix
// "authorizer.".
type Authorized interface {
	AuthorizerContext() map[string]string
}

// Override is a parameter or a header that templates have set.
type Override struct {
	Name, Value string
	// raw is the value as templates see it.
	raw any
}

// Overrides are what the templates of a request have set in $context.requestOverride
// and $context.responseOverride.
type Overrides struct {
	// Path, Query and Header hold the overrides for the request to the backend.
	Path, Query, Header []Override
	ResponseHeader      []Override
	// other holds the remaining values set in $context.responseOverride, which later templates can read.
	other []Override
	// Status overrides the response's status code. It is 0 if no template has set it.
	Status int
	status any
}

// list returns the slice that stores the overrides for a $context group, such as requestOverride.header. It
// returns nil if the group is not one that holds overrides.
func (o *Overrides) list(group string) *[]Override {
	switch group {
	case "requestOverride.path":
		return &o.Path
	case "requestOverride.querystring":
		return &o.Query
	case "requestOverride.header":
		return &o.Header
	case "responseOverride.header":
		return &o.ResponseHeader
	case "responseOverride":
		return &o.other
	}
	return nil
}

// Value returns an override that a template has set. name is its name in $context, such as
// requestOverride.header.X-Name.
func (o *Overrides) Value(name string) (string, bool) {
	if name == "responseOverride.status" {
		return strconv.Itoa(o.Status), o.Status != 0
	}
	group, key := cutGroup(name)
	if list := o.list(group); list != nil {
		for _, set := range *list {
			if set.Name == key {
				return set.Value, true
			}
		}
	}
	return "", false
}

// selected returns the part of the body that a JSON path selects: as a value for $input.path (name is
// "path/1"), or as JSON text for $input.json. It parses the body on first use.
func (s *state) selected(name string, path *jsonpath.Path) (any, error) {
	if !s.parsed {
		var err error
		if s.document, err = s.room.Parse(string(s.in.Body)); err != nil {
			s.unreadable = true
			return nil, fmt.Errorf("the body can't be read as JSON: %w", err)
		}
		if s.empty = len(s.in.Body) == 0 || s.in.Request && s.document == nil; s.empty {
			s.document = ""
		}
		s.parsed = true
		if err := s.built(len(s.in.Body)); err != nil {
			return nil, err
		}
	}
	v, ok, err := path.Read(s.document, &s.left)
	if err != nil {
		return nil, err
	}
	if name == "path/1" {
		return v, nil
	}
	switch {
	case !ok:
		return `""`, nil
	case v == "" && s.empty:
		return "{}", nil
	}
	start := len(s.out)
	out, err := jsonpath.AppendJSON(s.out, v, s.limit-start)
	if err != nil {
		return nil, err
	}
	s.out = out[:start]
	return string(out[start:]), s.built(len(out) - start)
}

// object is one of the built-in objects that API Gateway provides to templates, such as $input, $context
// and $util.
type object interface {
	// property returns the value of the named property, or nil if the object has no such property.
	property(s *state, name string) any
	// entries returns the object's members as a map, or nil if the object can't be converted to a map.
	entries(s *state) *jsonpath.Map
}

// inputObject is $input.
type inputObject struct{}

func (inputObject) property(s *state, name string) any {
	switch {
	case name != "body":
		return nil
	case len(s.in.Body) == 0:
		// API Gateway was observed to give {} as $input.body when the body is empty.
		return "{}"
	}
	return string(s.in.Body)
}

func (inputObject) entries(*state) *jsonpath.Map { return nil }

func (i inputObject) call(s *state, name string, args []any) (any, error) {
	switch name {
	case "params/0":
		return s.allParams(), nil
	case "params/1":
		wanted, err := s.text(args[0])
		if err != nil || s.in.Parameters == nil {
			return "", err
		}
		for from := range places {
			if v, ok := s.in.Parameters.Parameter(Place(from), wanted); ok {
				return v, nil
			}
		}
		return "", nil
	case "path/1", "json/1":
		text, err := s.text(args[0])
		if err != nil {
			return nil, err
		}
		path, err := jsonpath.Compile(text)
		if err != nil {
			return nil, err
		}
		return s.selected(name, path)
	case "getBody/0":
		return i.property(s, "body"), nil
	}
	return nil, nil
}

// allParams is the map that $input.params() returns.
func (s *state) allParams() *jsonpath.Map {
	if s.params != nil {
		return s.params
	}
	s.params = &jsonpath.Map{}
	for from, name := range places {
		values := &jsonpath.Map{}
		if s.in.Parameters != nil {
			for _, name := range s.in.Parameters.Names(Place(from)) {
				v, _ := s.in.Parameters.Parameter(Place(from), name)
				values.Put(name, v)
			}
		}
		s.params.Put(name, values)
	}
	return s.params
}

// variablesObject is $stageVariables.
type variablesObject struct{}

func (variablesObject) property(s *state, name string) any {
	if v, ok := s.in.Variables[name]; ok {
		return v
	}
	return nil
}

func (variablesObject) entries(s *state) *jsonpath.Map {
	m := &jsonpath.Map{}
	for _, name := range sortedKeys(s.in.Variables) {
		m.Put(name, s.in.Variables[name])
	}
	return m
}

// contextObject represents $context itself, or a nested group of its values such as $context.identity.
type contextObject struct{ group string }

// groups maps each namespace in $context to its known members. The members of "authorizer" are defined by
// the API's author.
var groups = map[string][]string{
	"": {"accountId", "apiId", "authorizer", "awsEndpointRequestId", "deploymentId", "domainName", "domainPrefix", "error",
		"extendedRequestId", "httpMethod", "identity", "isCanaryRequest", "path", "protocol", "requestId", "requestOverride",
		"requestTime", "requestTimeEpoch", "resourceId", "resourcePath", "responseOverride", "stage", "wafResponseCode", "webaclArn"},
	"identity": {"accessKey", "accountId", "apiKey", "apiKeyId", "caller", "clientCert", "cognitoAuthenticationProvider",
		"cognitoAuthenticationType", "cognitoIdentityId", "cognitoIdentityPoolId", "principalOrgId", "sourceIp", "user",
		"userAgent", "userArn", "vpcId", "vpceId"},
	"identity.clientCert":          {"clientCertPem", "issuerDN", "serialNumber", "subjectDN", "validity"},
	"identity.clientCert.validity": {"notAfter", "notBefore"},
	"authorizer":                   {"claims", "principalId"},
	"authorizer.claims":            nil,
	"error":                        {"message", "messageString", "responseType", "validationErrorString"},
	"requestOverride":              {"header", "path", "querystring"},
	"requestOverride.header":       nil,
	"requestOverride.path":         nil,
	"requestOverride.querystring":  nil,
	"responseOverride":             {"header", "status"},
	"responseOverride.header":      nil,
}

func isGroup(name string) bool {
	_, ok := groups[name]
	return ok
}

func (c contextObject) full(name string) string {
	if c.group == "" {
		return name
	}
	return c.group + "." + name
}

func (c contextObject) property(s *state, name string) any {
	full := c.full(name)
	if v := s.readBefore(full); v != nil {
		return v
	}
	if isGroup(full) {
		return contextObject{full}
	}
	if strings.HasPrefix(full, "requestOverride.") || strings.HasPrefix(full, "responseOverride.") {
		return s.override(full)
	}
	return s.contextValue(full)
}

// known is a cached $context value.
type known struct {
	name  string
	value any
}

// readBefore returns a cached $context value, or nil if it is not cached.
func (s *state) readBefore(name string) any {
	for i := range s.known {
		if s.known[i].name == name {
			return s.known[i].value
		}
	}
	return nil
}

// contextValue returns a $context value that is constant during rendering. Recently read values are cached,
// because each conversion to an interface value allocates.
func (s *state) contextValue(name string) any {
	if s.in.Context == nil {
		return nil
	}
	text, ok := s.in.Context.ContextValue(name)
	if !ok {
		return nil
	}
	var value any = text
	s.known[s.reads%len(s.known)] = known{name, value}
	s.reads++
	return value
}

func (c contextObject) entries(s *state) *jsonpath.Map {
	m := &jsonpath.Map{}
	if s.in.Overrides != nil {
		if list := s.in.Overrides.list(c.group); list != nil {
			for _, o := range *list {
				m.Put(o.Name, o.raw)
			}
		}
	}
	for _, name := range c.names(s) {
		switch v := c.property(s, name).(type) {
		case nil:
		case contextObject:
			if inner := v.entries(s); inner.Len() > 0 {
				m.Put(name, inner)
			}
		default:
			m.Put(name, v)
		}
	}
	return m
}

// names returns the names of the members that the group may have.
func (c contextObject) names(s *state) []string {
	prefix, isAuthorizers := strings.CutPrefix(c.group+".", "authorizer.")
	said, ok := s.in.Context.(Authorized)
	if !isAuthorizers || !ok {
		return groups[c.group]
	}
	names := slices.Clone(groups[c.group])
	for _, name := range sortedKeys(said.AuthorizerContext()) {
		if name, ok := strings.CutPrefix(name, prefix); ok && !strings.HasPrefix(name, "claims.") {
			names = append(names, name)
		}
	}
	return names
}

// override returns an override that a template has already set.
func (s *state) override(full string) any {
	if s.in.Overrides == nil {
		return nil
	}
	if full == "responseOverride.status" {
		return s.in.Overrides.status
	}
	group, name := cutGroup(full)
	if list := s.in.Overrides.list(group); list != nil {
		for _, o := range *list {
			if o.Name == name {
				return o.raw
			}
		}
	}
	return nil
}

// cutGroup splits a name in $context into its group and the rest. For example,
// requestOverride.header.X-Name yields requestOverride.header and X-Name. If the first two parts do not
// name a group, it splits at the first dot.
func cutGroup(full string) (group, name string) {
	first, rest, _ := strings.Cut(full, ".")
	second, name, _ := strings.Cut(rest, ".")
	if !isGroup(first + "." + second) {
		return first, rest
	}
	return first + "." + second, name
}

// set sets an override. Each override can be set only once per request.
func (c contextObject) set(s *state, name string, v any) error {
	full := c.full(name)
	o := s.in.Overrides
	group, name := cutGroup(full)
	if full != "responseOverride.status" && (o == nil || o.list(group) == nil || name == "") {
		return fmt.Errorf("$context.%s can't be set: only requestOverride.header, .path and .querystring, and responseOverride.header and .status can",
			full)
	}
	if o == nil {
		return fmt.Errorf("$context.%s can't be set here", full)
	}
	if s.override(full) != nil {
		return fmt.Errorf("$context.%s is set a second time: API Gateway allows one override of each; set a variable, and override with it at the end",
			full)
	}
	switch v.(type) {
	case string, int64, float64, bool:
	default:
		s.kept = true
	}
	if full == "responseOverride.status" {
		o.status = v
		if n, ok := v.(int64); ok && n >= 100 && n <= 599 {
			o.Status = int(n)
		}
		return nil
	}
	text, err := s.text(v)
	if err != nil {
		return err
	}
	list := o.list(group)
	*list = append(*list, Override{Name: name, Value: text, raw: v})
	return nil
}
