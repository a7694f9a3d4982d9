package experiment

import (
	"fmt"
	"maps"
	"slices"

	"github.com/posternhq/postern/internal/file/document"
)

// earlyValues returns the variables whose values are known before a run, apart from the secrets.
func (p *parser) earlyValues(configuration map[string]Setting) Settings {
	values := Settings{}
	for name, s := range configuration {
		if value, err := s.resolve(nil); err == nil && s.Probe == nil {
			values[name] = value
		}
	}
	maps.Copy(values, p.Variables)
	return values
}

// expanding returns a parser that replaces the variables in a value before it calls parse. Faults and the cluster need their
// variables that early, because they decide what a run starts and whether it can be simulated.
func (p *parser) expanding(parse func(*document.Value)) func(*document.Value) {
	return func(v *document.Value) {
		earlierErrors := len(p.errs)
		if expanded := p.expand(v); len(p.errs) == earlierErrors {
			parse(expanded)
		}
	}
}

// expand returns a copy of a value without variables.
func (p *parser) expand(v *document.Value) *document.Value {
	expanded := *v
	expanded.Items = nil
	for _, item := range v.Items {
		expanded.Items = append(expanded.Items, p.expand(item))
	}
	expanded.Fields = slices.Clone(v.Fields)
	for i, f := range v.Fields {
		expanded.Fields[i].Value = p.expand(f.Value)
	}
	if name := firstUndefinedSetting(v.Text, p.early); name != "" {
		p.errorf(v, "${%s} needs its value before the run: set it in configuration, without a probe, or with --var %[1]s=…", name)
	}
	expanded.Text = p.early.expandString(v.Text)
	if isPlaceholder(v.Text) {
		// The variable may stand for a number.
		if typed, err := document.Parse([]byte(expanded.Text), maxBytes); err == nil && typed != nil && typed.Kind == document.Number {
			typed.Line = v.Line
			typed.Column = v.Column
			return typed
		}
	}
	return &expanded
}

// VariablesIn returns the sorted names of the variables to which a file refers. The file need not be a valid experiment.
func VariablesIn(text []byte) (names []string, err error) {
	root, err := document.Parse(text, maxBytes)
	if err != nil {
		return nil, err
	}
	for _, m := range settingRefPattern().FindAllStringSubmatch(fmt.Sprint(root.Any()), -1) {
		if name := m[1] + m[2]; name != "" {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// HasOnlyPlacebos reports whether the method has faults, and variables have set the strength of all of them to zero.
func (e *Experiment) HasOnlyPlacebos() bool {
	isReal := func(a *Activity) bool { return a.IsFault() && !a.Provider.Postern.IsPlacebo }
	return slices.ContainsFunc(e.Method, (*Activity).IsFault) && !slices.ContainsFunc(e.Method, isReal)
}
