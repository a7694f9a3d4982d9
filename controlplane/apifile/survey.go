package apifile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
)

// A survey checks a file against its table of settings, and finds what a description of the file leaves out.
type survey struct {
	root *document.Value
	// uncompared maps the place of each setting that may decide access, and is not compared, to its canonical text.
	uncompared map[string]string
	// unread says which part may decide access, and has its value outside the file. It is empty if no part does.
	unread string
	// choices maps the place of each compared setting that chooses among values of the file, as by the stage, to a text with
	// the setting and all those values. unchosen is like unread for these settings.
	choices  map[string]string
	unchosen string
}

func surveyOf(root *document.Value, rows []setting) survey {
	s := survey{root: root, uncompared: map[string]string{}, choices: map[string]string{}}
	s.section("", root, rows)
	return s
}

// surveyOfVariables collects the values on which the variables in a text depend.
func surveyOfVariables(root *document.Value, text string) survey {
	s := survey{root: root, uncompared: map[string]string{}}
	s.followVariables("", text)
	return s
}

// matchesKey reports whether a name stands for a key. A final asterisk matches any text.
func matchesKey(name, key string) bool {
	prefix, isPattern := strings.CutSuffix(name, "*")
	return key == name || isPattern && strings.HasPrefix(key, prefix)
}

func placeBelow(place, key string) string { return strings.TrimPrefix(place+"."+key, ".") }

// placeOfItem names an item of a list. An HTTP event keeps its name if it moves to another position or function.
func placeOfItem(place string, i int, item *document.Value) string {
	if event := item.Get("http"); event.Get("path") != nil {
		return fmt.Sprintf("events[%s %s]", textOf(event.Get("method")), textOf(event.Get("path")))
	}
	return fmt.Sprintf("%s[%d]", place, i)
}

func rowOf(rows []setting, key string) setting {
	for _, row := range rows {
		for name := range strings.FieldsSeq(row.names) {
			if matchesKey(name, key) {
				return row
			}
		}
	}
	return setting{}
}

// section surveys a map, or a list of maps. Some sections have a string as their short form.
func (s *survey) section(place string, v *document.Value, rows []setting) {
	v = resolved(s.root, v)
	switch {
	case strings.HasPrefix(v.Text, "${"):
		s.noteUnread(place, v.Text)
	case v.Kind == document.Text:
		s.requireValues(place, v)
	}
	for i, item := range v.Items {
		// A list can refer to itself, so references to further lists are not followed.
		if item.Kind != document.List && resolved(s.root, item).Kind == document.List {
			s.noteUnread(place, item.Text)
			continue
		}
		s.section(placeOfItem(place, i, item), item, rows)
	}
	for _, f := range v.Fields {
		below := placeBelow(place, f.Key)
		value := resolved(s.root, f.Value)
		switch row := rowOf(rows, f.Key); {
		case f.Key == "$ref" && strings.HasPrefix(value.Text, "#/"):
		case f.Key == "$ref" || f.Key == "Fn::Transform":
			s.noteUnread(place, cmp.Or(value.Text, f.Key))
		case row.members != nil:
			s.section(below, value, row.members)
		case row.role == isCompared:
			s.requireValues(below, value)
		case row.role == mayDecide && (row.usual == "" || !strings.EqualFold(value.Text, row.usual)):
			s.noteUncompared(below, value)
		}
	}
}

// requireValues notes a variable in a value that is compared. A variable of the command line, such as the stage, may be a part of a
// string, because that part is the same for both files.
func (s *survey) requireValues(place string, v *document.Value) {
	text := expanded(s.root, v.Text)
	s.followVariables(place, text)
	for _, variable := range anyVariable().FindAllString(text, -1) {
		isPart := variable != text || stageVariable().MatchString(variable)
		if !isPart || !commandVariable().MatchString(variable) {
			s.noteVariable(place, text, variable)
		}
	}
	if v.Tag == "If" {
		// The arguments of !If are no set.
		s.noteUncompared(place, v)
	}
	for _, item := range v.Items {
		s.requireValues(place, item)
	}
	for _, f := range v.Fields {
		s.requireValues(place, f.Value)
	}
}

// noteVariable records that a variable hides the value of a compared setting with the given text.
func (s *survey) noteVariable(place, text, variable string) {
	name := fallback().ReplaceAllString(variable, "}")
	sources := surveyOfVariables(s.root, text).uncompared
	choice := fmt.Sprintln(text, sources)
	if len(sources) == 0 || hasOutsideSource(choice) {
		s.noteUnread(place, name)
		return
	}
	s.choices[place] += choice
	s.unchosen = cmp.Or(s.unchosen, place+" depends on "+name+", whose value is not known")
}

// noteUncompared records a value that is not compared.
func (s *survey) noteUncompared(place string, v *document.Value) {
	s.uncompared[place] = expanded(s.root, v.Canonical())
	s.followVariables(place, s.uncompared[place])
}

// followVariables records the values on which an expanded text still depends. A commit can also change a file that the text includes.
func (s *survey) followVariables(place, text string) {
	if variable := fileVariable().FindString(text); variable != "" {
		s.noteUnread(place, variable)
	}
	sources := sourcesOf(s.root, text)
	for _, source := range slices.Sorted(maps.Keys(sources)) {
		if s.uncompared[source] == "" {
			s.noteUncompared(source, sources[source])
		}
	}
}

func (s *survey) noteUnread(place, source string) {
	s.unread = cmp.Or(s.unread, fmt.Sprintf("%s depends on %s, which was not read", cmp.Or(place, "the file"), source))
}
