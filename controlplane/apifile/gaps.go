package apifile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// gaps holds what the description of a file leaves out, according to the file's table of settings.
type gaps struct {
	root *document.Value
	// uncompared holds the settings that may decide access, but whose effect is unknown. It maps each setting's location, such
	// as provider.usagePlan, to its canonical text.
	uncompared map[string]string
	// ofPlugins is like uncompared, for the list of plugins and for their settings in functions.
	ofPlugins map[string]string
	// externalPart describes a setting that may decide access, but whose value is outside the file. It is empty if there is no
	// such setting.
	externalPart string
	// references maps the location of each such setting to its references. hidesMethods is true if one of them stands for
	// functions, events or the API itself.
	references   map[string]string
	hidesMethods bool
	// choices holds the compared settings that select one of several values in the file, such as ${self:custom.${opt:stage}}.
	// It maps each setting's location to a text that contains the setting and all those values. unknownChoice describes the
	// first such setting.
	choices       map[string]string
	unknownChoice string
}

func gapsOf(root *document.Value, rows []setting) gaps {
	g := gaps{root: root, uncompared: map[string]string{}, ofPlugins: map[string]string{}, choices: map[string]string{}}
	g.references = map[string]string{}
	g.section("", root, rows)
	return g
}

// gapsOfVariables collects the values on which the variables in a text depend.
func gapsOfVariables(root *document.Value, text string) gaps {
	g := gaps{root: root, uncompared: map[string]string{}, references: map[string]string{}}
	g.followVariables("", text)
	return g
}

// matchesKey reports whether a name stands for a key. A final asterisk matches any text.
func matchesKey(name, key string) bool {
	prefix, isPattern := strings.CutSuffix(name, "*")
	return key == name || isPattern && strings.HasPrefix(key, prefix)
}

func locationBelow(location, key string) string { return strings.TrimPrefix(location+"."+key, ".") }

// locationOfItem names an item of a list. An HTTP event keeps its name if it moves to another position or function.
func locationOfItem(location string, i int, item *document.Value) string {
	if event := item.Get("http"); event.Get("path") != nil {
		return fmt.Sprintf("events[%s %s]", textOf(event.Get("method")), textOf(event.Get("path")))
	}
	return fmt.Sprintf("%s[%d]", location, i)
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

// section examines a map, or a list of maps. Some sections have a string as their short form.
func (g *gaps) section(location string, v *document.Value, rows []setting) {
	v = resolved(g.root, v)
	switch {
	case strings.HasPrefix(v.Text, "${"):
		g.noteHiddenSection(location, v.Text)
	case v.Kind == document.Text:
		g.requireValues(location, v)
	}
	for i, item := range v.Items {
		// A list can refer to itself, so references to further lists are not followed.
		if item.Kind != document.List && resolved(g.root, item).Kind == document.List {
			g.noteHiddenSection(location, item.Text)
			continue
		}
		g.section(locationOfItem(location, i, item), item, rows)
	}
	for _, f := range v.Fields {
		below := locationBelow(location, f.Key)
		value := resolved(g.root, f.Value)
		switch row := rowOf(rows, f.Key); {
		case f.Key == "$ref" && strings.HasPrefix(value.Text, "#/"):
		case f.Key == "$ref" || f.Key == "Fn::Transform":
			g.noteHiddenSection(location, cmp.Or(value.Text, f.Key))
		case row.members != nil:
			g.section(below, value, row.members)
		case row.role == isCompared:
			g.requireValues(below, value)
		case row.role == belongsToPlugin:
			g.ofPlugins[below] = value.Canonical()
		case row.role == mayDecide && (row.usual == "" || !strings.EqualFold(value.Text, row.usual)):
			g.noteUncompared(below, value)
		}
	}
}

// requireValues records each variable that hides a part of a compared value. It allows a variable from the command line inside
// a longer string, as in "key-${opt:stage}", because that variable has the same value for both files.
func (g *gaps) requireValues(location string, v *document.Value) {
	text := expanded(g.root, v.Text)
	g.followVariables(location, text)
	for _, variable := range anyVariable().FindAllString(text, -1) {
		isPart := variable != text || stageVariable().MatchString(variable)
		if !isPart || !commandVariable().MatchString(variable) {
			g.noteVariable(location, text, g.spellingOf(variable, v.Text))
		}
	}
	if v.Tag == "If" {
		// Record the whole !If as uncompared too. The order of its arguments matters, but the comparison treats lists as sets,
		// and would miss swapped arguments.
		g.noteUncompared(location, v)
	}
	for _, item := range v.Items {
		g.requireValues(location, item)
	}
	for _, f := range v.Fields {
		g.requireValues(location, f.Value)
	}
}

// spellingOf returns the placeholder in a file's text that has been expanded to a variable. --var needs that spelling.
func (g *gaps) spellingOf(variable, text string) string {
	for _, name := range PlaceholdersIn([]byte(text)) {
		if spelled := "${" + name + "}"; strings.Contains(expanded(g.root, spelled), variable) {
			return spelled
		}
	}
	return variable
}

// noteVariable records that a variable hides the value of a compared setting with the given text.
func (g *gaps) noteVariable(location, text, variable string) {
	name := fallback().ReplaceAllString(variable, "}")
	sources := gapsOfVariables(g.root, text).uncompared
	choice := fmt.Sprintln(text, sources)
	if len(sources) == 0 || hasOutsideSource(choice) {
		g.noteExternal(location, name)
		g.references[location] += choice
		return
	}
	g.choices[location] += choice
	g.unknownChoice = cmp.Or(g.unknownChoice, location+" depends on "+name+", whose value is not known")
}

// noteUncompared records a value that is not compared.
func (g *gaps) noteUncompared(location string, v *document.Value) {
	g.uncompared[location] = expanded(g.root, v.Canonical())
	g.followVariables(location, g.uncompared[location])
}

// followVariables records the values in the file that the remaining variables of a text refer to. It also records an included
// file, because that file may have changed too.
func (g *gaps) followVariables(location, text string) {
	if variable := fileVariable().FindString(text); variable != "" {
		g.noteExternal(location, variable)
	}
	sources := sourcesOf(g.root, text)
	for _, source := range slices.Sorted(maps.Keys(sources)) {
		if g.uncompared[source] == "" {
			g.noteUncompared(source, sources[source])
		}
	}
}

// sectionWithoutMethods matches the locations of the sections of a serverless.yml that declare no events.
var sectionWithoutMethods = pattern.Lazy(`^(resources|custom)\b|\.http\.(authorizer|cors)$`)

// noteHiddenSection records that a reference stands for a whole section.
func (g *gaps) noteHiddenSection(location, source string) {
	g.hidesMethods = g.hidesMethods || !sectionWithoutMethods().MatchString(location)
	g.noteExternal(location, source)
	g.followVariables(location, source)
}

func (g *gaps) noteExternal(location, source string) {
	g.references[location] += source
	g.externalPart = cmp.Or(g.externalPart, fmt.Sprintf("%s depends on %s, which was not read", cmp.Or(location, "the file"), source))
}
