package cloudformation

import (
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
)

// noValue is AWS::NoValue: whatever has it is as if it weren't there.
type noValue struct{}

// unknown is what is not known before a resource is made. Whatever is computed from it is
// unknown, too.
type unknown struct{}

// lookUp answers the functions that look beyond the stack.
type lookUp func(function string, argument any) (any, error)

// scope has all that the functions of a template refer to.
type scope struct {
	t      *template
	values map[string]any // of parameters and pseudo parameters
	// resource returns an attribute of a resource; "" is its reference.
	resource func(id, attribute string) (any, error)
	outside  lookUp

	// visit, if it isn't nil, is told of all that a value refers to. Whatever depends on that is unknown then.
	visit func(reference)

	conditions map[string]string // "true" or "false"
	onlyIf     bool              // only Fn::If is evaluated, by conditions that are known
	err        error             // the first mistake of what is being evaluated
}

// evaluate returns a value without functions.
func (s *scope) evaluate(v any) (any, error) {
	s.err = nil
	return s.value(v), s.err
}

// fail keeps the first mistake of what is being evaluated.
func (s *scope) fail(err error) any {
	s.err = cmp.Or(s.err, err)
	return nil
}

func (s *scope) holds(condition string) bool {
	if known, ok := s.conditions[condition]; known != "" {
		return known == "true"
	} else if ok {
		s.fail(templateError("Found circular condition dependency of %s", condition))
		return false
	}
	declared, ok := s.t.conditions[condition]
	if !ok {
		s.fail(templateError("unresolved condition dependency %s in Fn::If", condition))
		return false
	}
	if s.visit != nil {
		return true
	}
	s.conditions[condition] = "" // under way
	word, _ := text(s.value(declared))
	if word != "true" && word != "false" {
		s.fail(badFormat("Conditions can only be boolean operations on parameters and other conditions"))
	}
	if s.conditions[condition] = word; s.err != nil {
		delete(s.conditions, condition)
	}
	return word == "true"
}

// function returns the name and the argument if a value is a call.
func function(v any) (name string, argument any) {
	if m, ok := v.(map[string]any); ok && len(m) == 1 {
		for key, argument := range m {
			if key == "Ref" || key == "Condition" || strings.HasPrefix(key, "Fn::") {
				return key, argument
			}
		}
	}
	return "", nil
}

var dynamic = pattern.Lazy(`\{\{resolve:(ssm|ssm-secure|secretsmanager):([^}]+)\}\}`)

func (s *scope) value(v any) any {
	if name, argument := function(v); name != "" && (!s.onlyIf || name == "Fn::If" || argument == "AWS::NoValue") {
		if _, ok := argument.(string); ok || name != "Condition" {
			return s.call(name, argument)
		}
	}
	switch v := v.(type) {
	case string:
		return s.dynamic(v)
	case []any:
		list := make([]any, 0, len(v))
		for _, item := range v {
			if value := s.value(item); value != (noValue{}) {
				list = append(list, value)
			}
		}
		return list
	case map[string]any:
		m := make(map[string]any, len(v))
		for _, key := range slices.Sorted(maps.Keys(v)) {
			if s.onlyIf && (key == "StageName" || key == "Domain") { // SAM names resources after what is written there
				m[key] = v[key]
			} else if value := s.value(v[key]); value != (noValue{}) {
				m[key] = value
			}
		}
		return m
	}
	return v
}

// dynamic resolves the references to other services inside a text.
func (s *scope) dynamic(text string) any {
	if s.outside == nil || !strings.Contains(text, "{{resolve:") {
		return text
	}
	return dynamic().ReplaceAllStringFunc(text, func(found string) string {
		parts := dynamic().FindStringSubmatch(found)
		v, err := s.outside(parts[1], parts[2])
		s.fail(err)
		return fmt.Sprint(v)
	})
}

// call evaluates a function.
func (s *scope) call(name string, argument any) any {
	switch name {
	case "Ref":
		id, _ := argument.(string)
		if id == "AWS::NoValue" {
			return noValue{}
		}
		if v, ok := s.values[id]; ok {
			return v
		}
		return s.of(id, "")
	case "Condition":
		return s.holds(fmt.Sprint(argument))
	case "Fn::GetAtt":
		id, attribute, ok := attributeOf(argument)
		if !ok {
			return s.fail(templateError("every Fn::GetAtt object requires two non-empty parameters, the resource name and the resource attribute"))
		}
		word, _ := text(s.value(attribute))
		return s.of(id, word)
	case "Fn::If":
		list := arguments(argument, 3)
		if list[0] == nil {
			return s.fail(templateError("Fn::If requires a list argument with three elements"))
		}
		branch := list[2]
		if s.holds(fmt.Sprint(list[0])) {
			branch = list[1]
		}
		if s.visit != nil {
			s.value(list)
			return unknown{}
		}
		return s.value(branch)
	case "Fn::Sub":
		return s.substitute(argument)
	}
	value := s.value(argument)
	if anyUnknown(value) || s.err != nil {
		return unknown{}
	}
	f, known := functions[name]
	if !known && s.outside == nil {
		return unknown{}
	}
	if !known {
		v, err := s.outside(name, value)
		s.fail(err)
		return v
	}
	if value = f.call(s, value); value == nil {
		s.fail(templateError("%s", f.usage))
	}
	return value
}

func anyUnknown(v any) bool {
	switch v := v.(type) {
	case unknown:
		return true
	case []any:
		return slices.ContainsFunc(v, anyUnknown)
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(v)), anyUnknown)
	}
	return false
}

// of returns an attribute of a resource that exists.
func (s *scope) of(id, attribute string) any {
	if s.visit != nil {
		s.visit(reference{id, attribute})
		return unknown{}
	}
	if s.t.resources[id] == nil {
		return s.fail(badFormat("Unresolved resource dependencies [%s] in the Resources block of the template", id))
	}
	v, err := s.resource(id, attribute)
	s.fail(err)
	return v
}

var inText = pattern.Lazy(`\$\{(!?)([^}]*)\}`)

func (s *scope) substitute(argument any) any {
	pattern, own := substitution(argument)
	open := false
	out := inText().ReplaceAllStringFunc(pattern, func(found string) string {
		parts := inText().FindStringSubmatch(found)
		if parts[1] != "" { // ${!Literal}
			return "${" + parts[2] + "}"
		}
		var v any
		name := strings.TrimSpace(parts[2])
		if mine, ok := own[name]; ok {
			v = s.value(mine)
		} else if id, attribute, ok := strings.Cut(name, "."); ok {
			v = s.of(id, attribute)
		} else {
			v = s.call("Ref", name)
		}
		word, ok := text(v)
		if anyUnknown(v) {
			open = true
		} else if !ok {
			s.fail(templateError("variable %s in Fn::Sub expression does not resolve to a string", name))
		}
		return word
	})
	if open {
		return unknown{}
	}
	return s.dynamic(out)
}

// functions are those that need nothing but their argument, which is evaluated. Without a result, the
// argument isn't what the usage says.
var functions = map[string]struct {
	usage string
	call  func(s *scope, v any) any
}{
	"Fn::And": {"every Fn::And object requires a list of at least 2 and at most 10 boolean parameters.",
		func(_ *scope, v any) any { return all(v, true) }},
	"Fn::Or": {"every Fn::Or object requires a list of at least 2 and at most 10 boolean parameters.",
		func(_ *scope, v any) any { return all(v, false) }},
	"Fn::Not": {"every Fn::Not object requires one boolean parameter.", func(_ *scope, v any) any {
		if b, ok := arguments(v, 1)[0].(bool); ok {
			return !b
		}
		return nil
	}},
	"Fn::Equals": {"every Fn::Equals object requires a list of 2 string parameters.", func(_ *scope, v any) any {
		if list, _ := v.([]any); len(list) == 2 {
			return same(list[0], list[1])
		}
		return nil
	}},
	"Fn::Contains": {"Fn::Contains requires a list and a string", func(_ *scope, v any) any {
		list := arguments(v, 2)
		return len(lacking(listOf(list[0]), list[1:])) == 0
	}},
	"Fn::EachMemberEquals": {"Fn::EachMemberEquals requires a list and a string", eachMemberIn},
	"Fn::EachMemberIn":     {"Fn::EachMemberIn requires two lists", eachMemberIn},
	"Fn::Base64": {"every Fn::Base64 object must have a String-typed value.", func(_ *scope, v any) any {
		if word, ok := text(v); ok {
			return base64.StdEncoding.EncodeToString([]byte(word))
		}
		return nil
	}},
	"Fn::Length": {"Fn::Length needs a list", func(_ *scope, v any) any {
		if list, ok := v.([]any); ok {
			return json.Number(strconv.Itoa(len(list)))
		}
		return nil
	}},
	"Fn::ToJsonString": {"", func(s *scope, v any) any {
		out, err := json.Marshal(v)
		s.fail(err)
		return string(out)
	}},
	"Fn::Join": {"every Fn::Join object requires two parameters, (1) a string delimiter and (2) a list of strings to be joined or a function that returns a list of strings (such as Fn::GetAZs) to be joined.",
		func(_ *scope, v any) any {
			list := arguments(v, 2)
			delimiter, ok := text(list[0])
			parts, isList := list[1].([]any)
			words := make([]string, len(parts))
			for i := range parts {
				var word bool
				words[i], word = text(parts[i])
				ok = ok && word
			}
			if ok && isList {
				return strings.Join(words, delimiter)
			}
			return nil
		}},
	"Fn::Split": {"every Fn::Split object requires two parameters, (1) a string delimiter and (2) a string to be split or a function that returns a string to be split.",
		func(_ *scope, v any) any {
			list := arguments(v, 2)
			delimiter, _ := text(list[0])
			if whole, ok := text(list[1]); ok && delimiter != "" {
				return wordList(strings.Split(whole, delimiter))
			}
			return nil
		}},
	"Fn::Select": {"Fn::Select requires a list argument with two elements: an integer index and a list", func(s *scope, v any) any {
		list := arguments(v, 2)
		word, _ := text(list[0])
		at, err := strconv.Atoi(word)
		from, ok := list[1].([]any)
		switch {
		case err != nil || !ok || s.visit != nil && at >= len(from): // AWS says no more of what is written so
			return nil
		case at < 0 || at >= len(from):
			return s.fail(templateError("Fn::Select cannot select nonexistent value at index %d", at))
		}
		return from[at]
	}},
	"Fn::Cidr": {"Fn::Cidr requires a block, a number of blocks and their host bits",
		func(s *scope, v any) any { return cidr(s, arguments(v, 3)) }},
	"Fn::FindInMap": {"every Fn::FindInMap object requires three parameters, the map name, map key and the attribute for return value", findInMap},
}

// arguments returns the arguments of a function, each nil if there is another number of them.
func arguments(v any, n int) []any {
	if list, _ := v.([]any); len(list) == n {
		return list
	}
	return make([]any, n)
}

func eachMemberIn(_ *scope, v any) any {
	list := arguments(v, 2)
	return len(lacking(listOf(list[1]), listOf(list[0]))) == 0
}

func findInMap(s *scope, v any) any {
	list, _ := v.([]any)
	if len(list) < 3 {
		return nil
	}
	var found any = s.t.mappings
	for _, key := range list[:3] {
		word, _ := text(key)
		within, _ := found.(map[string]any)
		found = within[word]
	}
	if found == nil && len(list) > 3 {
		found = mapOf(list[3])["DefaultValue"]
	}
	if found == nil {
		return s.fail(templateError("Unable to get mapping for %v::%v::%v", list[0], list[1], list[2]))
	}
	return found
}

// all reports whether all conditions have a value (Fn::And), or not all have the other (Fn::Or). It is nil
// if they are no conditions.
func all(v any, value bool) any {
	list, _ := v.([]any)
	if len(list) < 2 || len(list) > 10 {
		return nil
	}
	for _, item := range list {
		if b, ok := item.(bool); !ok {
			return nil
		} else if b != value {
			return !value
		}
	}
	return value
}

// cidr divides a block.
func cidr(s *scope, list []any) any {
	words := make([]string, 3)
	for i := range words {
		words[i], _ = text(list[i])
	}
	if words[0] == "" {
		return nil
	}
	block, err := netip.ParsePrefix(words[0])
	count, countErr := strconv.Atoi(words[1])
	hostBits, bitsErr := strconv.Atoi(words[2])
	if err != nil || countErr != nil || bitsErr != nil || !block.Addr().Is4() || hostBits < 1 || hostBits > 32-block.Bits() || count < 1 || count > 256 || count > 1<<(32-block.Bits()-hostBits) {
		return s.fail(templateError("Fn::Cidr can't take %s blocks with %s host bits from %s", words[1], words[2], words[0]))
	}
	base := block.Masked().Addr().As4()
	first := binary.BigEndian.Uint32(base[:])
	var out []any
	for i := range count {
		binary.BigEndian.PutUint32(base[:], first+uint32(i)<<hostBits)
		out = append(out, netip.PrefixFrom(netip.AddrFrom4(base), 32-hostBits).String())
	}
	return out
}

// same reports whether two values without functions are equal. Numbers and booleans equal
// their texts.
func same(a, b any) bool {
	x, isText := text(a)
	y, alsoText := text(b)
	if isText || alsoText {
		return isText && alsoText && x == y
	}
	switch a := a.(type) {
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, same)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, same)
	}
	return a == b
}
