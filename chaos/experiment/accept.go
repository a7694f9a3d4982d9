package experiment

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// Accepts reports whether a result is within the tolerance. The caller must handle probe tolerances. An
// error means that the result could not be compared, and that the tolerance is not met.
func (t *Tolerance) Accepts(result any, settings Settings) (bool, error) {
	for _, v := range []any{t.Value, t.Pattern, t.Expect} {
		if name := firstUndefinedSetting(v, settings); name != "" {
			return false, fmt.Errorf("no setting has the name ${%s}", name)
		}
	}
	part, value, err := t.selectTarget(result)
	if err != nil {
		return false, err
	}
	pattern := fmt.Sprint(settings.Substitute(t.Pattern))
	switch t.Kind {
	case "regex":
		return acceptsRegexp(pattern, result, part, value)
	case "jsonpath":
		return t.acceptsJSONPath(pattern, result, part, value, settings)
	case "range":
		if err := checkProbeOutputUsable(result, part, false); err != nil {
			return false, err
		}
		f, ok := asNumber(value)
		if !ok {
			return false, fmt.Errorf("%s is not a number", formatValue(value))
		}
		return t.Low <= f && f <= t.High, nil
	}
	return acceptsValue(settings.Substitute(t.Value), part, value)
}

// selectTarget selects what a tolerance is compared with. A simple result is used whole. The result of a program or
// HTTP request is a map with keys such as status, stdout and body: a plain value is compared with the
// status, a JSONPath selects its own part, and other tolerances need Target to name a key. name is the
// selected key.
func (t *Tolerance) selectTarget(result any) (name string, value any, err error) {
	parts, several := result.(map[string]any)
	value, has := parts[t.Target]
	_, program := parts["stdout"]
	status := parts["status"]
	switch {
	case result == nil:
		return "", nil, errors.New("there is no result")
	case !several:
		return "", result, nil
	case t.Kind == "" && parts["holds"] != nil:
		return "holds", parts["holds"], nil
	case status != nil && (t.Kind == "" || t.Kind == "range" && t.Target == "" && !program && t.Low >= 100 && t.High < 600):
		// For an HTTP request, a range such as 200 to 299 can only refer to the status.
		return "status", status, nil
	case has:
		return t.Target, value, nil
	case t.Kind == "jsonpath" && t.Target == "":
		return "", result, nil
	}
	return "", nil, missingTargetError(parts, t.Target)
}

func missingTargetError(parts map[string]any, missing string) error {
	names := strings.Join(slices.Sorted(maps.Keys(parts)), ", ")
	if missing == "" {
		return fmt.Errorf("the tolerance needs a target: the result has %s", names)
	}
	return fmt.Errorf("the result has no %s, only %s: the tolerance needs a target", missing, names)
}

// checkProbeOutputUsable returns an error if a probe's program or request failed, so that its output can't be trusted. For
// example, a probe that counts lost orders must not read a broken connection as zero.
//
// It returns nil if the tolerance checks the status or headers. It also returns nil if found is true,
// meaning that the expected value is in the output: even a failed probe can prove that a value is present.
func checkProbeOutputUsable(result any, part string, found bool) error {
	parts, _ := result.(map[string]any)
	status, _ := parts["status"].(int)
	_, program := parts["stdout"]
	switch {
	case part == "status" || part == "headers":
	case program && status != 0 && !found:
		return fmt.Errorf("it returned exit code %d", status)
	case !program && status >= http.StatusBadRequest && !found:
		return fmt.Errorf("the response was %d %s", status, http.StatusText(status))
	}
	return nil
}

func acceptsRegexp(text string, result any, part string, value any) (bool, error) {
	pattern, err := regexp.Compile(text)
	if err != nil {
		return false, err
	}
	in, ok := value.(string)
	if !ok {
		b, err := json.Marshal(value)
		if err != nil {
			return false, err
		}
		in = string(b)
	}
	// Also try without a trailing newline. Chaos Toolkit uses Python's regular expressions, in which $ also
	// matches before one.
	met := pattern.MatchString(in) || pattern.MatchString(strings.TrimSuffix(in, "\n"))
	// If the probe failed, accept a match only as proof that some text is present. A pattern that also
	// matches the empty string proves nothing.
	if err := checkProbeOutputUsable(result, part, met && !pattern.MatchString("")); err != nil {
		return false, err
	}
	return met, nil
}

// acceptsValue compares a value with an expected value, two bounds, or a list of allowed values.
func acceptsValue(want any, part string, value any) (bool, error) {
	list, ok := want.([]any)
	if !ok {
		list = []any{want}
	}
	_, text := value.(string)
	f, numeric := asNumber(value)
	if low, high, ok := asBounds(list); ok && part != "status" {
		return numeric && low <= f && f <= high, nil
	}
	var err error
	for _, allowed := range list {
		// Compare a numeric result by value, because the allowed value may be a string such as "200" if it
		// comes from a variable.
		if numeric && !text {
			n, ok := asNumber(allowed)
			if ok && n == f {
				return true, nil
			}
			if !ok {
				err = fmt.Errorf("the %s is the number %s", cmp.Or(part, "result"), formatValue(value))
			}
		} else if equalJSON(allowed, value) {
			return true, nil
		}
	}
	return false, err
}

func asBounds(list []any) (low, high float64, ok bool) {
	if len(list) != 2 {
		return 0, 0, false
	}
	low, first := asNumber(list[0])
	high, second := asNumber(list[1])
	return low, high, first && second
}

func (t *Tolerance) acceptsJSONPath(pattern string, result any, part string, value any, settings Settings) (bool, error) {
	path, err := parsePath(pattern)
	if err != nil {
		return false, err
	}
	if text, ok := value.(string); ok {
		var decoded any
		if json.Unmarshal([]byte(text), &decoded) == nil {
			value = decoded
		}
	}
	found, search := path.find(value)
	// in is the value that the path searches.
	in := value
	if parts, several := result.(map[string]any); several && part == "" {
		if part = leadingPathName(pattern); part == "" && parts["body"] != nil {
			// The JSONPath is applied to the whole result. Name the body as the checked part, so that a
			// failed request counts as an error, as it does for any check of the body.
			part = "body"
		}
		var has bool
		if in, has = parts[part]; !has && len(found) == 0 {
			return false, missingTargetError(parts, part)
		}
		if text, ok := in.(string); ok && len(found) == 0 && json.Valid([]byte(text)) {
			return false, fmt.Errorf("the tolerance needs the target %s: that is text", part)
		}
	}
	if err := checkProbeOutputUsable(result, part, len(found) > 0); err != nil {
		return false, err
	}
	if len(found) == 0 {
		text, isText := in.(string)
		_, list := in.([]any)
		_, object := in.(map[string]any)
		switch {
		case isText:
			return false, fmt.Errorf("%.80q is not JSON", strings.TrimSpace(text))
		case search.wildcardScalar != nil:
			return false, fmt.Errorf("nothing can be in %s", formatValue(search.wildcardScalar))
		case !list && !object:
			return false, fmt.Errorf("nothing can be in %s", formatValue(in))
		}
	}
	if t.Expected {
		want, ok := settings.Substitute(t.Expect).([]any)
		if !ok {
			want = []any{settings.Substitute(t.Expect)}
		}
		return equalJSON(want, found) || search.unordered && equalUnordered(want, found), nil
	}
	if t.Count != nil {
		return len(found) == *t.Count, nil
	}
	return len(found) > 0, nil
}

func formatValue(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return fmt.Sprintf("%.80s", b)
}

func asNumber(v any) (float64, bool) {
	switch n := v.(type) {
	case json.Number:
		f, err := n.Float64()
		return f, err == nil
	case float64:
		return n, true
	case int:
		return float64(n), true
	case int64:
		return float64(n), true
	case string:
		f, err := json.Number(strings.TrimSpace(n)).Float64()
		return f, err == nil
	}
	return 0, false
}

// equalJSON compares JSON values. Numbers are compared by value, regardless of their Go types.
func equalJSON(a, b any) bool {
	switch a := a.(type) {
	case string:
		b, ok := b.(string)
		return ok && a == b
	case []any:
		b, ok := b.([]any)
		return ok && slices.EqualFunc(a, b, equalJSON)
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, equalJSON)
	}
	if _, text := b.(string); text {
		return false
	}
	if x, ok := asNumber(a); ok {
		y, ok := asNumber(b)
		return ok && x == y
	}
	return reflect.DeepEqual(a, b)
}

// equalUnordered compares lists, ignoring their order.
func equalUnordered(a, b []any) bool {
	rest := slices.Clone(b)
	for _, value := range a {
		i := slices.IndexFunc(rest, func(other any) bool { return equalJSON(value, other) })
		if i < 0 {
			return false
		}
		rest = slices.Delete(rest, i, i+1)
	}
	return len(rest) == 0
}
