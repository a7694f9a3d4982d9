package projectcheck

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/file/textfile"
)

// ReadFile reads a file that Marshal has written, and that a person may have edited.
func ReadFile(name string) (File, error) {
	text, err := textfile.ReadRaw(name)
	if err != nil {
		return nil, err
	}
	file, err := ParseFile(text)
	if err != nil {
		return nil, fmt.Errorf("%s:%w", name, err)
	}
	return file, nil
}

// ParseFile parses the text of a file. Its errors begin with a line and a column.
func ParseFile(text []byte) (File, error) {
	root, err := document.ParseGenerated(text, textfile.MaxBytes)
	switch {
	case err != nil && !errors.Is(err, document.ErrEmpty):
		return nil, err
	case root.IsNull():
		return nil, root.Errorf("the file is empty: write it with postern check --save")
	case root.Kind != document.Map:
		return nil, root.Errorf("the file must be a map of stages, not %s: write it with postern check --save", root.Kind)
	}
	p := fileParser{
		terms:   append(slices.Compact(slices.Sorted(maps.Values(words))), noAccess),
		callers: map[*document.Value]*callerEntry{},
	}
	file := File{}
	for _, stage := range root.Fields {
		if file[stage.Key], err = p.parseStage(stage); err != nil {
			return nil, err
		}
	}
	return file, nil
}

type fileParser struct {
	// terms lists the valid terms for a caller's access.
	terms []string
	// callers lets an alias share the entry of its anchor.
	callers map[*document.Value]*callerEntry
}

func (p fileParser) parseStage(stage document.Field) (entry *stageEntry, err error) {
	if stage.Value.Kind != document.Map {
		return nil, stage.At.Errorf("the stage %.200q has no methods and no callers", stage.Key)
	}
	entry = &stageEntry{}
	for _, f := range stage.Value.Fields {
		switch f.Key {
		case "public":
			entry.Public, err = parseBool(f)
		case "methods":
			entry.Methods, err = parseStrings(f)
		case "statements":
			entry.Statements, err = parseStrings(f)
		case "callers":
			entry.Callers, err = p.parseCallers(f.Value)
		default:
			err = f.At.Errorf("unknown key %.200q: a stage has public, methods, callers and statements", f.Key)
		}
		if err != nil {
			return nil, err
		}
	}
	return entry, nil
}

func (p fileParser) parseCallers(v *document.Value) (callers map[string]*callerEntry, err error) {
	if v.Kind != document.Map && !v.IsNull() {
		return nil, v.Errorf("callers must map each caller to its access, and cannot be %s", v.Kind)
	}
	callers = make(map[string]*callerEntry, len(v.Fields))
	for _, f := range v.Fields {
		if callers[f.Key], err = p.parseCaller(f); err != nil {
			return nil, err
		}
	}
	return callers, nil
}

// parseCaller accepts both forms that callerEntry.MarshalYAML writes.
func (p fileParser) parseCaller(caller document.Field) (*callerEntry, error) {
	if known := p.callers[caller.Value]; known != nil {
		return known, nil
	}
	if caller.Value.IsNull() {
		return nil, caller.At.Errorf("the caller %.200q has no value: write its access, or remove it", caller.Key)
	}
	fields := caller.Value.Fields
	if caller.Value.Kind != document.Map {
		fields = []document.Field{{Key: allMethods, Value: caller.Value}}
	}
	entry := callerEntry{}
	for _, f := range fields {
		text, err := parseString(f.Value)
		if err != nil {
			return nil, err
		}
		if f.Key == namesKey {
			entry[f.Key] = text
			continue
		}
		entry[f.Key] = strings.ToLower(text)
		if !slices.Contains(p.terms, entry[f.Key]) {
			return nil, f.Value.Errorf("unknown access %.200q: use one of %s", text, strings.Join(p.terms, ", "))
		}
	}
	p.callers[caller.Value] = &entry
	return &entry, nil
}

// parseBool also accepts the booleans of YAML 1.1.
func parseBool(f document.Field) (bool, error) {
	switch word := strings.ToLower(f.Value.Text); {
	case slices.Contains([]string{"true", "yes", "y", "on"}, word):
		return true, nil
	case slices.Contains([]string{"false", "no", "n", "off"}, word), f.Value.IsNull():
		return false, nil
	}
	return false, f.Value.Errorf("%s must be true or false", f.Key)
}

func parseStrings(f document.Field) (list []string, err error) {
	if f.Value.Kind != document.List && !f.Value.IsNull() {
		return nil, f.Value.Errorf("%s must be a list, not %s", f.Key, f.Value.Kind)
	}
	for _, item := range f.Value.Items {
		text, err := parseString(item)
		if err != nil {
			return nil, err
		}
		if !item.IsNull() {
			list = append(list, text)
		}
	}
	return list, nil
}

func parseString(v *document.Value) (string, error) {
	switch v.Kind {
	case document.List, document.Map:
		return "", v.Errorf("the value must be a string, not %s", v.Kind)
	case document.Null:
		return "", nil
	}
	return v.Text, nil
}
