package cli

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/dataplane/policy/lookalike"
	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/file/textfile"
)

// settingsFile is a --config file: a YAML mapping of flag names to values. Values are read as strings and
// their YAML types are ignored, so that a value means the same as on the command line or in an environment
// variable. YAML would read 60 as a number without a unit, 012345678901 as octal, and "on" as a boolean or
// a string, depending on its version.
type settingsFile struct {
	name   string
	values map[string]configValue
	// keys lists the keys in file order.
	keys []string
}

// configValue is the value of one key.
type configValue struct {
	// at is the value's position, as file:line:column.
	at   string
	text []string
	list bool
}

// maxSettings limits the size of a configuration file. A file with every flag is far smaller.
const maxSettings = 1 << 20

// notInFile lists the flags that are not settings, and cannot appear in a file.
var notInFile = []string{"config", "help", "version"}

// resolveFile is called by kong before it looks for values of the flags that the command
// line does not set. It reads the file that --config or POSTERN_CONFIG names.
func resolveFile(ctx *kong.Context) error {
	i := slices.IndexFunc(ctx.Model.Flags, func(f *kong.Flag) bool { return f.Name == "config" })
	name, _ := ctx.FlagValue(ctx.Model.Flags[i]).(string)
	if name == "" {
		return nil
	}
	file, err := readSettings(name)
	if err != nil {
		return err
	}
	if err := file.Validate(ctx.Model); err != nil {
		return err
	}
	ctx.AddResolver(file)
	return nil
}

func readSettings(name string) (*settingsFile, error) {
	text, err := textfile.Read(name)
	if err != nil {
		return nil, fmt.Errorf("configuration file: %w", err)
	}
	s := &settingsFile{name: name, values: map[string]configValue{}}
	file, err := document.Parse(text, maxSettings)
	if errors.Is(err, document.ErrEmpty) {
		return s, nil
	}
	if err != nil {
		return nil, fmt.Errorf("configuration file: %s:%w", name, err)
	}
	if file.Kind != document.Map && file.Kind != document.Null {
		return nil, s.errorf(file, "must be lines of KEY: VALUE, such as dns-speed: 60")
	}
	for _, field := range file.Fields {
		if err := s.add(field.Key, field.Value); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *settingsFile) errorf(v *document.Value, format string, args ...any) error {
	return fmt.Errorf("configuration file: %s:%w", s.name, v.Errorf(format, args...))
}

func (s *settingsFile) add(key string, value *document.Value) error {
	v := configValue{at: fmt.Sprintf("%s:%d:%d", s.name, value.Line, value.Column), list: value.Kind == document.List}
	items := value.Items
	if !v.list {
		items = []*document.Value{value}
	}
	for _, item := range items {
		switch item.Kind {
		case document.Null:
			return s.errorf(item, "%s has no value; write one, or leave the key out", key)
		case document.Map:
			return s.errorf(item, "%s must be a value or a list of values, not a mapping", key)
		case document.List:
			return s.errorf(item, "%s must be a value, not a list", key)
		}
		v.text = append(v.text, strings.TrimSuffix(item.Text, "\n"))
	}
	s.values[key], s.keys = v, append(s.keys, key)
	return nil
}

// Validate rejects keys that are not flags of any command. A file may have keys of
// several commands, each of which uses its own.
func (s *settingsFile) Validate(app *kong.Application) error {
	var known []string
	var visit func(n *kong.Node)
	visit = func(n *kong.Node) {
		for _, f := range n.Flags {
			known = append(known, f.Name)
			known = append(known, f.Aliases...)
		}
		for _, c := range n.Children {
			visit(c)
		}
	}
	visit(app.Node)
	for _, key := range s.keys {
		at := s.values[key].at
		if slices.Contains(notInFile, key) {
			return fmt.Errorf("configuration file: %s: --%s can't be set in a file", at, key)
		}
		if !slices.Contains(known, key) {
			return fmt.Errorf("configuration file: %s: unknown key %q%s", at, key, didYouMean(key, known))
		}
	}
	return nil
}

// Resolve implements kong.Resolver. Kong gives resolvers precedence over
// environment variables, so Resolve ignores the value in the file if the variable
// is set.
func (s *settingsFile) Resolve(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
	for _, name := range flag.Envs {
		if _, set := os.LookupEnv(name); set {
			return nil, nil
		}
	}
	v, ok := s.values[flag.Name]
	for _, alias := range flag.Aliases {
		if !ok {
			v, ok = s.values[alias]
		}
	}
	if !ok {
		return nil, nil
	}
	value, err := v.of(flag)
	if err != nil {
		return nil, fmt.Errorf("%w (%s)", err, v.at)
	}
	// Parse the value here to validate it. Kong parses it again later, but kong's error would lack the
	// position in the file.
	scratch := reflect.New(flag.Target.Type()).Elem()
	if scratch.Kind() == reflect.Pointer {
		scratch.Set(reflect.New(scratch.Type().Elem()))
	}
	scan := kong.Scan().PushTyped(value, kong.FlagValueToken)
	if err := flag.Mapper.Decode(&kong.DecodeContext{Value: flag.Value, Scan: scan}, scratch); err != nil {
		return nil, fmt.Errorf("%w (%s)", err, v.at)
	}
	return value, nil
}

// of converts the value to the form in which kong would receive it from the command line.
func (v configValue) of(flag *kong.Flag) (any, error) {
	switch {
	case !v.list:
		return v.text[0], nil
	case !flag.IsSlice():
		return nil, errors.New("must be a single value, not a list")
	case len(v.text) == 0:
		return nil, errors.New("is an empty list; write a value, or leave the key out")
	case flag.Tag.Sep != -1:
		return kong.JoinEscaped(v.text, flag.Tag.Sep), nil
	}
	// This flag has no separator, and takes several values by being repeated, so pass the values as a list.
	// All such flags contain strings.
	list := make([]any, len(v.text))
	for i, text := range v.text {
		list[i] = text
	}
	return list, nil
}

// didYouMean suggests the known name that is most like a wrong one, if any is.
func didYouMean(wrong string, known []string) string {
	plain := strings.ToLower(strings.NewReplacer("_", "-", ".", "-", " ", "").Replace(strings.TrimLeft(wrong, "-")))
	best, least := "", 3
	for _, name := range known {
		if d := lookalike.EditDistance(plain, name); d < least {
			best, least = name, d
		}
	}
	if best == "" {
		// Accept a part of a name, such as speed for dns-speed.
		for _, name := range known {
			if len(plain) > 3 && strings.Contains(name, plain) {
				best = name
				break
			}
		}
	}
	if best == "" {
		return ""
	}
	return fmt.Sprintf("; did you mean %s?", best)
}
