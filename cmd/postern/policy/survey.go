package policy

import (
	"cmp"
	"fmt"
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
	// usesCustom is true if an uncompared setting has a reference that was not expanded, and so may depend on any value under custom.
	usesCustom bool
}

func surveyOf(root *document.Value, rows []setting) survey {
	s := survey{root: root, uncompared: map[string]string{}}
	s.section("", root, rows)
	if s.usesCustom {
		s.noteUncompared("custom", root.Get("custom"))
	}
	return s
}

func rowOf(rows []setting, key string) setting {
	for _, row := range rows {
		for name := range strings.FieldsSeq(row.names) {
			if prefix, isPattern := strings.CutSuffix(name, "*"); key == name || isPattern && strings.HasPrefix(key, prefix) {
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
		s.section(fmt.Sprintf("%s[%d]", place, i), item, rows)
	}
	for _, f := range v.Fields {
		below := strings.TrimPrefix(place+"."+f.Key, ".")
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
	for _, variable := range serverlessVariable().FindAllString(text, -1) {
		if variable == text || !commandVariable().MatchString(variable) {
			s.noteUnread(place, variable)
		}
	}
	for _, item := range v.Items {
		s.requireValues(place, item)
	}
	for _, f := range v.Fields {
		s.requireValues(place, f.Value)
	}
}

// noteUncompared records a value that is not compared. A commit can also change a file that the value includes.
func (s *survey) noteUncompared(place string, v *document.Value) {
	text := expanded(s.root, v.Canonical())
	if ownVariableStart().MatchString(text) {
		s.usesCustom = true
	}
	s.uncompared[place] = text
	if variable := fileVariable().FindString(text); variable != "" {
		s.noteUnread(place, variable)
	}
}

func (s *survey) noteUnread(place, source string) {
	s.unread = cmp.Or(s.unread, fmt.Sprintf("%s depends on %s, which was not read", cmp.Or(place, "the file"), source))
}
