package apifile

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
)

// alignedJSON writes each value on the line that it has in its file, so that a problem's line refers to that file.
type alignedJSON struct {
	out          []byte
	line, column int
	// variables is the root of a serverless.yml whose references to its own values are replaced, or nil.
	variables *document.Value
	// references counts the references that enclose the current value. Such a value stays on the line of the outermost reference.
	references int
}

// maxReferencedSize ends the expansion of references that multiply each other.
const maxReferencedSize = 1 << 20

func (w *alignedJSON) write(text string) {
	w.out = append(w.out, text...)
	w.column += len(text)
}

func (w *alignedJSON) writeAt(at *document.Value, text string) {
	if w.references > 0 {
		w.write(text)
		return
	}
	for ; w.line < at.Line; w.line++ {
		w.write("\n")
		w.column = 1
	}
	// The value of an alias is from an earlier line, whose indentation must not be repeated.
	if at.Line == w.line {
		w.write(strings.Repeat(" ", max(at.Column-w.column, 0)))
	}
	w.write(text)
}

func (w *alignedJSON) writeString(at *document.Value, text string) {
	// Encoding a string cannot fail.
	quoted, _ := json.Marshal(text)
	w.writeAt(at, string(quoted))
}

func (w *alignedJSON) writeValue(v *document.Value) (err error) {
	if w.variables != nil && v.Kind == document.Text && v.Tag == "" && ownVariable().MatchString(v.Text) {
		return w.writeReference(v)
	}
	switch template := substitutionOf(v); {
	case template != nil:
		w.writeString(template, strings.ReplaceAll(template.Text, "${!", "${"))
		if len(PlaceholdersIn([]byte(template.Text))) > 0 {
			return fmt.Errorf("line %d calls Fn::Sub with values from a CloudFormation template", v.Line)
		}
	case v.CallsFunction():
		return fmt.Errorf("line %d calls a function of a CloudFormation template: %s", v.Line, fromTemplate)
	case v.Kind == document.Null:
		w.writeAt(v, "null")
	case v.Kind == document.List:
		w.writeAt(v, "[")
		for i, item := range v.Items {
			w.separate(i)
			err = cmp.Or(err, w.writeValue(item))
		}
		w.write("]")
	case v.Kind == document.Map:
		w.writeAt(v, "{")
		for i, field := range v.Fields {
			w.separate(i)
			w.writeString(field.At, field.Key)
			w.write(":")
			err = cmp.Or(err, w.writeValue(field.Value))
		}
		w.write("}")
	default:
		// A policy compares all values as strings, and an account's ID must keep its leading zeros.
		w.writeString(v, v.Text)
	}
	return err
}

// writeReference writes a string that refers to other values of the file.
func (w *alignedJSON) writeReference(v *document.Value) error {
	if w.references >= maxExpansions || len(w.out) > maxReferencedSize {
		return fmt.Errorf("line %d refers to itself, or to too many values", v.Line)
	}
	target := resolved(w.variables, v)
	if target.Kind == document.Text {
		w.writeString(v, expanded(w.variables, v.Text))
		return nil
	}
	w.writeAt(v, "")
	w.references++
	defer func() { w.references-- }()
	return w.writeValue(target)
}

func (w *alignedJSON) separate(index int) {
	if index > 0 {
		w.write(",")
	}
}
