package console

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// editor builds the forms that change one API Gateway object, such as a method or a stage.
type editor struct {
	as user
	// object is the object's name in the AWS CLI, such as "integration-response".
	object string
	// key holds the hidden fields that identify the object.
	key []field
	// next is the page to show after a change.
	next string
}

// form returns a form that makes one call about the object. verb is "put", "update" or "delete".
func (e editor) form(verb, submit string, fields ...field) form {
	return form{
		As:         e.as,
		Operations: []string{"apigateway " + verb + "-" + e.object},
		Fields:     slices.Concat(e.key, fields),
		Submit:     submit,
		Next:       e.next,
		Danger:     verb == "delete",
	}
}

// replace returns a form that replaces settings of the object. The Name of each setting is the path of its
// patch operation, such as /timeoutInMillis. A form can contain at most ten settings, because callsOf
// sorts the indexes of a list as strings.
func (e editor) replace(submit string, settings ...field) form {
	var fields []field
	for i, setting := range settings {
		operation := "patch_operations." + strconv.Itoa(i)
		fields = append(fields, hidden(operation+".op", "replace"), hidden(operation+".path", setting.Name))
		setting.Name = operation + ".value"
		fields = append(fields, setting)
	}
	return e.form("update", submit, fields...)
}

// escapePointer escapes a map key for use in the path of a patch operation (RFC 6901).
var escapePointer = strings.NewReplacer("~", "~0", "/", "~1").Replace

// entryKind describes a map of an object, such as its mapping templates.
type entryKind struct {
	// Title is the heading of the table, and Noun is the name of one entry.
	Title, Noun string
	// path is the patch path of the map, and addOp is the patch operation that adds an entry.
	path, addOp string
	// Key and Value are the inputs for an entry. They need no Name.
	Key, Value field
}

// entryTable shows the entries of a map, with the forms that add, edit and delete them.
type entryTable struct {
	entryKind
	Rows []entryRow
	Add  form
}

type entryRow struct {
	Key, Value   string
	Edit, Delete form
}

// table returns the table for one of the object's maps.
func (e editor) table(kind entryKind, entries map[string]string) entryTable {
	const op, path = "patch_operations.0.op", "patch_operations.0.path"
	t := entryTable{entryKind: kind}
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		value := kind.Value.showing(entries[key])
		value.Name = kind.path + "/" + escapePointer(key)
		t.Rows = append(t.Rows, entryRow{
			Key:    key,
			Value:  value.Shown(),
			Edit:   e.replace("Save "+kind.Noun, value),
			Delete: e.form("update", "Delete", hidden(op, "remove"), hidden(path, value.Name)),
		})
	}
	key := kind.Key
	key.Name = path
	key.Required = true
	value := kind.Value
	value.Name = "patch_operations.0.value"
	t.Add = e.form("update", "Add "+kind.Noun, hidden(op, kind.addOp), hidden(path, kind.path+"/"), key, value)
	return t
}

// choice returns a field whose value is one of the options.
func choice(name, label string, options ...option) field {
	return field{Name: name, Label: label, Kind: "choice", Options: options}
}

// showing returns the field with an object's current value. If the field is a choice that lacks the value,
// the value becomes an additional option, so that saving the form does not change it.
func (f field) showing(value string) field {
	f.Value = value
	if f.Kind != "choice" {
		return f
	}
	f.Options = slices.Clone(f.Options)
	if !slices.ContainsFunc(f.Options, func(o option) bool { return o.Value == value }) {
		f.Options = append(f.Options, option{Value: value, Label: value})
	}
	for i := range f.Options {
		f.Options[i].Chosen = f.Options[i].Value == value
	}
	return f
}

// Shown returns the field's current value as the user knows it: the label of the chosen option, or the text.
func (f field) Shown() string {
	for _, o := range f.Options {
		if o.Chosen {
			return o.Label
		}
	}
	return f.Value
}
