package cloudformation

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/service/cloudformation/serverless"
	"github.com/posternhq/postern/internal/document"
	"github.com/posternhq/postern/internal/pattern"
)

// transform applies the transforms of the template in a scope. processed is the outcome as JSON, "" if
// there are none.
func (s *Server) transform(ctx context.Context, scope *scope) (processed string, err error) {
	x, t := expansion{server: s, ctx: envelope.ForCaller(ctx), scope: scope}, scope.t
	sam := false
	for _, name := range t.transforms {
		switch name {
		case "AWS::LanguageExtensions":
			x.extended = true
		case "AWS::Include":
		case "AWS::Serverless-2016-10-31":
			sam = true
		default:
			return "", invalid("No transform named %s found.", name)
		}
	}
	body := t.body
	if list, ok := body["Transform"].(map[string]any); ok && list["Name"] == "AWS::Include" {
		body = maps.Clone(body)
		delete(body, "Transform")
		body["Fn::Transform"] = list
	}
	expanded := x.expand(body, nil).(map[string]any)
	if x.err != nil {
		return "", x.err
	}
	if len(t.transforms) == 0 && !x.changed {
		return "", nil
	}
	if t, err = read(expanded); err != nil {
		return "", err
	}
	scope.t = t
	if sam {
		if err := scope.applyConditions(); err != nil {
			return "", err
		}
		if expanded, err = serverless.Expand(scope.t.body, scope.values); err != nil {
			return "", invalid("Transform AWS::Serverless-2016-10-31 failed with: %v", err)
		}
	}
	delete(expanded, "Transform")
	scope.t, err = read(expanded)
	return asText(expanded), err
}

// applyConditions makes the template what its conditions make it: whatever follows needn't know them.
func (s *scope) applyConditions() (err error) {
	s.err = nil
	for name := range s.t.conditions {
		if s.holds(name); s.err != nil {
			return s.err
		}
	}
	pruned := *s
	pruned.onlyIf = true
	out := pruned.value(s.t.body).(map[string]any)
	resources := mapOf(out["Resources"])
	for _, all := range []map[string]any{resources, mapOf(out["Outputs"])} {
		maps.DeleteFunc(all, func(_ string, v any) bool {
			one, _ := v.(map[string]any)
			condition, ok := one["Condition"].(string)
			delete(one, "Condition")
			return ok && !pruned.holds(condition)
		})
	}
	for id := range resources { // to depend on one that isn't there means nothing
		if one := mapOf(resources[id]); one["DependsOn"] != nil {
			one["DependsOn"] = slices.DeleteFunc(listOf(one["DependsOn"]), func(on any) bool {
				word, _ := on.(string)
				return s.t.resources[word] != nil && resources[word] == nil
			})
		}
	}
	if pruned.err == nil {
		s.t, pruned.err = read(out)
	}
	return pruned.err
}

// expansion resolves what only exists before a template is processed: loops and inclusions.
type expansion struct {
	server *Server
	ctx    context.Context
	scope  *scope

	extended bool // by the transform AWS::LanguageExtensions
	changed  bool
	includes int
	turns    int // of all loops
	err      error
}

func (x *expansion) expand(v any, loop map[string]string) any {
	switch v := v.(type) {
	case string:
		return named(v, loop)
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = x.expand(v[i], loop)
		}
		return out
	case map[string]any:
		name, argument := function(v)
		word, _ := argument.(string)
		switch value, inLoop := loop[word]; {
		case name == "Ref" && inLoop:
			return value
		case name == "Fn::Sub" && loop != nil && word != "":
			if word = named(word, loop); !strings.Contains(word, "${") {
				return word
			}
		case name == "Fn::Length" || name == "Fn::ToJsonString":
			if !x.extended {
				x.err = cmp.Or(x.err, unsupportedFunction(name))
			}
			return x.resolved(values{name: x.expand(argument, loop)})
		case x.extended && (name == "Ref" || name == "Fn::GetAtt"): // whose names may be computed
			return values{name: x.resolved(x.expand(argument, loop))}
		}
		out := make(map[string]any, len(v))
		for _, key := range slices.Sorted(maps.Keys(v)) {
			switch {
			case x.extended && strings.HasPrefix(key, "Fn::ForEach::"):
				x.each(v[key], out, loop)
			case key == "Fn::Transform": // follows below
			default:
				out[named(key, loop)] = x.expand(v[key], loop)
			}
		}
		if argument := v["Fn::Transform"]; argument != nil && x.err == nil { // what is included wins
			x.err = x.include(argument, out)
		}
		return out
	}
	return v
}

// resolved returns a value without functions, or as it is if they need resources.
func (x *expansion) resolved(v any) any {
	if value, err := x.scope.evaluate(v); err == nil && !anyUnknown(value) {
		return value
	}
	return v
}

var plainWords = pattern.Lazy(`[^A-Za-z0-9]`)

// named puts the values of loops into a text.
func named(text string, loop map[string]string) string {
	for name, value := range loop {
		text = strings.ReplaceAll(text, "${"+name+"}", value)
		text = strings.ReplaceAll(text, "&{"+name+"}", plainWords().ReplaceAllString(value, ""))
	}
	return text
}

// each writes the body of a loop once for every value.
func (x *expansion) each(argument any, into map[string]any, loop map[string]string) {
	x.changed = true
	list := arguments(argument, 3)
	name, ok := list[0].(string)
	collection, err := x.scope.evaluate(x.expand(list[1], loop))
	if !ok {
		err = invalid("Fn::ForEach requires an identifier, a collection and a body")
	}
	if x.turns += len(listOf(collection)); x.turns > maxTurns {
		err = invalid("Fn::ForEach repeats more than %d times", maxTurns)
	}
	if x.err = cmp.Or(x.err, err); x.err != nil {
		return
	}
	for _, item := range listOf(collection) {
		inner := map[string]string{}
		maps.Copy(inner, loop)
		inner[name], _ = text(item)
		body, _ := x.expand(list[2], inner).(map[string]any)
		maps.Copy(into, body)
	}
}

const (
	maxIncludes = 100
	maxTurns    = 10_000
)

// include puts the content of an object beside the keys of the map that names it.
func (x *expansion) include(argument any, into map[string]any) error {
	x.changed = true
	m, _ := argument.(map[string]any)
	if m["Name"] != "AWS::Include" {
		return invalid("No transform named %v found.", m["Name"])
	}
	parameters, err := x.scope.evaluate(m["Parameters"])
	if err != nil {
		return err
	}
	failed := func(format string, args ...any) error {
		return invalid("Transform AWS::Include failed with: "+format, args...)
	}
	if x.includes++; x.includes > maxIncludes {
		return failed("there are more than %d inclusions: does one include itself?", maxIncludes)
	}
	location := fmt.Sprint(mapOf(parameters)["Location"])
	bucket, key, ok := strings.Cut(strings.TrimPrefix(location, "s3://"), "/")
	if !ok {
		return failed("The location parameter is not a valid S3 uri.")
	}
	content, err := x.server.object(x.ctx, bucket, key, "")
	if gone(err) {
		return failed("S3 bucket [%s] does not exist.", bucket)
	}
	if err != nil {
		return err
	}
	root, err := document.ParseLax([]byte(content), maxTemplate)
	if err != nil {
		return failed("%v", err)
	}
	included, _ := x.expand(plain(root), nil).(map[string]any)
	maps.Copy(into, included)
	return x.err
}
