package projectcheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Expect adds a defect for each difference between the report and the access in a file with a name.
func (r *Report) Expect(name string, expected File) {
	actual := FileOf(r)
	for _, stage := range sortedUnion(slices.Collect(maps.Keys(expected)), slices.Collect(maps.Keys(actual))) {
		for _, d := range differences(expected[stage], actual[stage]) {
			r.Findings = append(r.Findings, Finding{
				Severity: Fault,
				Kind:     "access-differs",
				Subject:  stage,
				Cause:    d.text,
				Fix:      "If that is intended, run postern check --save " + name + ", and commit the file.",
				Command:  r.commandFor(stage, d),
			})
		}
	}
	r.sortFindings()
}

// commandFor returns the command that shows a difference, or "" if the caller no longer exists.
func (r *Report) commandFor(stage string, d difference) string {
	for _, s := range r.Stages {
		for _, a := range s.Access {
			if s.Name == stage && a.Caller == d.caller && (d.method == "" || slices.Contains(a.Methods, d.method)) {
				return a.Command
			}
		}
	}
	return ""
}

// difference describes one difference in a sentence. caller and method may be empty.
type difference struct{ text, caller, method string }

func differences(expected, actual *stageEntry) (all []difference) {
	add := func(format string, args ...any) { all = append(all, difference{text: fmt.Sprintf(format, args...)}) }
	switch {
	case actual == nil:
		add("The stage is expected, but it is not deployed.")
		return all
	case expected == nil:
		add("The stage is deployed, but it is not expected.")
		expected = &stageEntry{Public: actual.Public, Methods: actual.Methods, Statements: actual.Statements}
	case actual.Public && !expected.Public:
		add("The API is public, and was expected to be private.")
	case expected.Public && !actual.Public:
		add("The API is private, and was expected to be public.")
	}
	if added := without(actual.methods(), expected.methods()); len(added) > 0 {
		add("The stage has the new methods %s.", strings.Join(Abbreviate(added), ", "))
	}
	if removed := without(expected.methods(), actual.methods()); len(removed) > 0 {
		add("The stage lacks the methods %s.", strings.Join(Abbreviate(removed), ", "))
	}
	for _, caller := range sortedUnion(slices.Collect(maps.Keys(expected.Callers)), slices.Collect(maps.Keys(actual.Callers))) {
		all = append(all, differencesOfCaller(caller, expected, actual)...)
	}
	for _, statement := range without(actual.Statements, expected.Statements) {
		add("This statement is new: %s", statement)
	}
	for _, statement := range without(expected.Statements, actual.Statements) {
		add("This statement is no longer listed: %s", statement)
	}
	return all
}

func differencesOfCaller(caller string, expected, actual *stageEntry) (all []difference) {
	before := expected.accessOf(caller)
	after := actual.accessOf(caller)
	var changes [][2]string
	methods := map[[2]string][]string{}
	for _, method := range sortedUnion(slices.Collect(maps.Keys(before)), slices.Collect(maps.Keys(after))) {
		change := [2]string{cmp.Or(before[method], noAccess), cmp.Or(after[method], noAccess)}
		if change[0] == change[1] {
			continue
		}
		if methods[change] == nil {
			changes = append(changes, change)
		}
		methods[change] = append(methods[change], method)
	}
	for _, change := range changes {
		verb := "has other access to"
		if change[0] == noAccess {
			verb = "gains access to"
		} else if change[1] == noAccess {
			verb = "loses access to"
		}
		list := strings.Join(Abbreviate(methods[change]), ", ")
		text := fmt.Sprintf("%s %s %s: expected %q, found %q.", caller, verb, list, change[0], change[1])
		all = append(all, difference{text, caller, methods[change][0]})
	}
	if was, is := expected.namesOf(caller), actual.namesOf(caller); len(before) > 0 && len(after) > 0 && was != is {
		text := fmt.Sprintf("%s reaches the stage by other names: expected %q, found %q.", caller, was, is)
		all = append(all, difference{text: text, caller: caller})
	}
	return all
}

// methods returns the stage's methods, with one for each verb of ANY.
func (s *stageEntry) methods() (all []string) {
	for _, method := range s.Methods {
		all = append(all, expand(method)...)
	}
	return sortedUnion(all, nil)
}

// accessOf returns a caller's access to each method that it can call.
func (s *stageEntry) accessOf(caller string) map[string]string {
	access := map[string]string{}
	if s.Callers[caller] == nil {
		return access
	}
	entry := *s.Callers[caller]
	if entry[allMethods] != "" {
		for _, method := range s.methods() {
			access[method] = entry[allMethods]
		}
	}
	// ANY comes first, so that a single verb can make an exception.
	keys := slices.SortedFunc(maps.Keys(entry), func(a, b string) int { return len(expand(b)) - len(expand(a)) })
	for _, key := range keys {
		if key == allMethods || key == namesKey {
			continue
		}
		for _, method := range expand(key) {
			access[method] = entry[key]
		}
	}
	maps.DeleteFunc(access, func(_, word string) bool { return word == noAccess })
	return access
}

func (s *stageEntry) namesOf(caller string) string {
	if s.Callers[caller] == nil {
		return ""
	}
	var names []string
	for name := range strings.SplitSeq(cmp.Or((*s.Callers[caller])[namesKey], defaultName), ",") {
		names = append(names, strings.TrimSpace(name))
	}
	return strings.Join(sortedUnion(names, nil), ", ")
}

func sortedUnion(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// without returns the elements of a list that another list lacks.
func without(list, other []string) []string {
	known := map[string]bool{}
	for _, element := range other {
		known[element] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(element string) bool { return known[element] })
}
