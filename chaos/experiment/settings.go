package experiment

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/file/document"
	"github.com/posternhq/postern/internal/pattern"
)

// Settings are the values that ${name} stands for: the configuration, and the secrets.
type Settings map[string]any

// ResolveSettings returns the values of the configuration and the secrets. It looks up variables in environment,
// which is the environment of the experiment's programs, or else in this process's environment. Once the
// static values are known, it calls run for the probes that supply dynamic values. Values in more come from
// the command line, and take precedence.
func (e *Experiment) ResolveSettings(
	more map[string]any, run func(*Activity, Settings) (any, error), environment ...string,
) (Settings, error) {
	out := Settings{}
	maps.Copy(out, more)
	// Dynamic settings are evaluated in order, because a probe may use the settings above it.
	var dynamic []namedSetting
	for _, s := range e.orderedSettings() {
		if _, known := out[s.name]; known {
			continue
		}
		if s.Probe != nil {
			dynamic = append(dynamic, s)
			continue
		}
		value, err := s.resolve(environment)
		if err != nil {
			return nil, s.At.Errorf("%s: %v", s.name, err)
		}
		if value == Redacted && e.IsSecret(s.name) {
			return nil, s.At.Errorf("%s: results do not keep the value of a secret: give it by --var %[1]s=…", s.name)
		}
		out[s.name] = value
	}
	for _, use := range e.requiredVars {
		if _, given := out[use.name]; !given {
			return nil, use.at.Errorf("no setting has the name ${%s}: give it by --var %[1]s=…", use.name)
		}
	}
	if wrong := e.validateSubstitutions(out); wrong != nil {
		return nil, wrong
	}
	for _, s := range dynamic {
		if run == nil {
			break
		}
		value, err := run(s.Probe, out)
		if err != nil {
			return nil, s.At.Errorf("%s: %v", s.name, err)
		}
		out[s.name] = value
	}
	if wrong := e.validateSubstitutions(out); wrong != nil {
		return nil, wrong
	}
	return out, nil
}

// deferredCheck is a string in the file that contains ${name} variables, such as a pause or a regular expression.
// validate validates the string once the variables have been replaced.
type deferredCheck struct {
	at       *document.Value
	validate func(any) error
}

// validateSubstitutions substitutes the settings into the strings that refer to them, validates the results, and returns
// the first error. It skips strings that refer to a setting without a value, which a later step may supply.
func (e *Experiment) validateSubstitutions(settings Settings) *document.Error {
	for _, place := range e.deferredChecks {
		if firstUndefinedSetting(place.at.Text, settings) != "" {
			continue
		}
		if err := place.validate(settings.Substitute(place.at.Text)); err != nil {
			return place.at.Errorf("%s: %v", place.at.Text, err)
		}
	}
	return nil
}

// validateOrDefer validates a string with rule. If the string refers to settings, the validation is deferred until
// their values are known.
func (p *parser) validateOrDefer(v *document.Value, rule func(any) error) {
	if firstUndefinedSetting(v.Text, nil) != "" {
		p.expandedByPostern[v] = true
		p.deferredChecks = append(p.deferredChecks, deferredCheck{v, rule})
	} else if err := rule(v.Text); err != nil {
		p.errorf(v, "%v", err)
	}
}

// firstUndefinedSetting returns the first ${name} without a value in a string or a list of strings, or an empty string if
// there is none.
func firstUndefinedSetting(v any, settings Settings) string {
	switch v := v.(type) {
	case string:
		if isPlaceholder(v) {
			if _, known := settings[v[2:len(v)-1]]; !known {
				return v[2 : len(v)-1]
			}
			return ""
		}
		for _, m := range settingRefPattern().FindAllStringSubmatch(v, -1) {
			if _, known := settings[m[1]]; m[1] != "" && !known {
				return m[1]
			}
		}
	case []any:
		for _, item := range v {
			if name := firstUndefinedSetting(item, settings); name != "" {
				return name
			}
		}
	}
	return ""
}

type namedSetting struct {
	name string
	Setting
}

// orderedSettings returns all settings. If several have the same name, the first wins, and the configuration comes
// before the secrets.
func (e *Experiment) orderedSettings() []namedSetting {
	var secrets []namedSetting
	for _, group := range e.Secrets {
		secrets = append(secrets, sortByPosition(group)...)
	}
	slices.SortFunc(secrets, comparePositions)
	return slices.Concat(sortByPosition(e.Configuration), secrets)
}

func sortByPosition(group map[string]Setting) []namedSetting {
	var out []namedSetting
	for name, s := range group {
		out = append(out, namedSetting{name, s})
	}
	slices.SortFunc(out, comparePositions)
	return out
}

func comparePositions(a, b namedSetting) int {
	return cmp.Or(cmp.Compare(a.At.Line, b.At.Line), cmp.Compare(a.At.Column, b.At.Column))
}

func (s Setting) resolve(environment []string) (any, error) {
	if s.Variable == "" {
		return s.Value, nil
	}
	text, set := lookupEnv(environment, s.Variable)
	if !set {
		if !s.Default {
			return nil, fmt.Errorf("the environment variable %s is not set", s.Variable)
		}
		if text, set = s.Value.(string); !set {
			return s.Value, nil
		}
	}
	value, err := ParseAsType(text, s.Type)
	if err != nil {
		return nil, fmt.Errorf("environment variable %s: %w", s.Variable, err)
	}
	return value, nil
}

// lookupEnv returns the value of an environment variable. As in os/exec, the last entry with the name wins.
func lookupEnv(environment []string, name string) (value string, set bool) {
	if environment == nil {
		return os.LookupEnv(name)
	}
	for _, variable := range slices.Backward(environment) {
		if value, set = strings.CutPrefix(variable, name+"="); set {
			return value, true
		}
	}
	return "", false
}

// settingRefPattern matches the references that Substitute replaces: ${name} or $name, but not after $$.
var settingRefPattern = pattern.Lazy(`\$\$|\$\{([A-Za-z_]\w*)\}|\$([A-Za-z_]\w*)`)

// checkSettingRefs checks every ${name} in the file against the defined settings. An undefined name that resembles a
// defined one is reported as a typo. Any other undefined name is left for a shell to expand or, where no
// shell runs, as in a pause, must be supplied with --var.
func (p *parser) checkSettingRefs(e *Experiment) {
	// The probe of a tolerance can always use ${value}.
	names := map[string]bool{"value": true}
	for _, group := range append(slices.Collect(maps.Values(e.Secrets)), e.Configuration) {
		for name := range group {
			names[name] = true
		}
	}
	for _, a := range e.Activities() {
		if a != nil && a.Setting != "" {
			names[a.Setting] = true
		}
	}
	all := slices.Sorted(maps.Keys(names))
	for name := range p.Variables {
		names[name] = true
	}
	used := map[string]bool{}
	var visit func(v *document.Value)
	visit = func(v *document.Value) {
		for _, item := range v.Items {
			visit(item)
		}
		for _, f := range v.Fields {
			visit(f.Value)
		}
		for _, m := range settingRefPattern().FindAllStringSubmatch(v.Text, -1) {
			name, ours := m[1]+m[2], p.expandedByPostern[v]
			used[name] = true
			meant := slices.IndexFunc(all, func(other string) bool { return isLikelyTypo(name, other) })
			switch {
			case name == "", names[name], !ours && looksLikeShellVariable(name, v.Text):
			case meant >= 0:
				p.errorf(v, "no setting has the name ${%s}: ${%s}?", name, all[meant])
			case ours:
				e.requiredVars = append(e.requiredVars, nameUse{name, v})
				p.notef(v, "no setting has the name ${%s}: it needs --var %[1]s=…", name)
			}
		}
	}
	visit(e.Document)
	e.deferredChecks = p.deferredChecks
	p.validateStaticSubstitutions(e)
	for _, name := range slices.Sorted(maps.Keys(p.Variables)) {
		if used[name] || slices.Contains(all, name) || strings.Contains(strings.Join(p.AlsoUsedIn, " "), "${"+name+"}") {
			continue
		}
		if meant := slices.IndexFunc(all, func(other string) bool { return isLikelyTypo(name, other) }); meant >= 0 {
			p.errorf(e.Document, "--var %s: no setting has this name: %s?", name, all[meant])
		} else {
			p.notef(e.Document, "--var %s is not used", name)
		}
	}
}

// validateStaticSubstitutions reports invalid strings at parse time where it can: it substitutes the settings whose
// values are already known, and validates the results. Settings from environment variables or probes are known only
// at run time.
func (p *parser) validateStaticSubstitutions(e *Experiment) {
	known, later := maps.Clone(Settings(p.Variables)), map[string]bool{}
	if known == nil {
		known = Settings{}
	}
	for _, s := range e.orderedSettings() {
		if _, has := known[s.name]; has || later[s.name] {
			continue
		}
		if later[s.name] = s.Variable != "" || s.Probe != nil; !later[s.name] {
			known[s.name] = s.Value
		}
	}
	if wrong := e.validateSubstitutions(known); wrong != nil {
		p.errs = append(p.errs, wrong)
	}
}

// looksLikeShellVariable guesses whether a name in a command is a shell variable rather than a setting. It is if it
// is all upper case, like HOME, or if it also appears in text outside ${name}, as in an assignment.
func looksLikeShellVariable(name, text string) bool {
	return strings.ToUpper(name) == name || strings.Count(text, name) > strings.Count(text, "${"+name+"}")
}

// ParseAsType reads text as a type of Chaos Toolkit, such as int.
func ParseAsType(text, kind string) (any, error) {
	switch kind {
	case "int", "integer":
		n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("%q is not a whole number", text)
		}
		return json.Number(strconv.FormatInt(n, 10)), nil
	case "float", "number":
		f, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		if err != nil {
			return nil, fmt.Errorf("%q is not a number", text)
		}
		return f, nil
	case "bool":
		switch strings.ToLower(text) {
		case "false", "0", "no":
			return false, nil
		}
		return true, nil
	case "json":
		var v any
		if err := json.Unmarshal([]byte(text), &v); err != nil {
			return nil, fmt.Errorf("not JSON: %w", err)
		}
		return v, nil
	case "", "str", "string", "bytes":
		return text, nil
	}
	return nil, fmt.Errorf("the type %q must be %s", kind, joinWithOr(envVarTypes))
}

// Substitute replaces ${name} in strings, including strings inside lists and maps. A string that consists only of
// ${name} becomes the setting's value, with its type. Unknown names are kept, since a program may expand
// them, and $$ becomes a dollar sign.
func (s Settings) Substitute(v any) any {
	switch v := v.(type) {
	case string:
		if isPlaceholder(v) {
			if value, ok := s[v[2:len(v)-1]]; ok {
				return value
			}
			return v
		}
		return s.expandString(v)
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = s.Substitute(v[i])
		}
		return out
	case map[string]any:
		out := make(map[string]any, len(v))
		for k := range v {
			out[k] = s.Substitute(v[k])
		}
		return out
	}
	return v
}

// ExpandTitle replaces the variables in a title. A secret, or a value that is known only at run time, is replaced by its name.
func (e *Experiment) ExpandTitle(title string, given map[string]any) string {
	shown := Settings{}
	for name, s := range e.Configuration {
		shown[name] = name
		if s.Variable == "" && s.Probe == nil {
			shown[name] = s.Value
		}
	}
	maps.Copy(shown, given)
	for _, s := range e.orderedSettings() {
		if _, isPublic := e.Configuration[s.name]; !isPublic {
			shown[s.name] = s.name
		}
	}
	return shown.expandString(title)
}

func (s Settings) expandString(text string) string {
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, "$")
		out.WriteString(before)
		if !found {
			return out.String()
		}
		text = after
		if strings.HasPrefix(text, "$") {
			out.WriteByte('$')
			text = text[1:]
			continue
		}
		var name, rest string
		if inner, braced := strings.CutPrefix(text, "{"); braced {
			name, rest, _ = strings.Cut(inner, "}")
		} else {
			n := 0
			for n < len(text) && (text[n] == '_' ||
				text[n] >= '0' && text[n] <= '9' && n > 0 ||
				text[n]|0x20 >= 'a' && text[n]|0x20 <= 'z') {
				n++
			}
			name, rest = text[:n], text[n:]
		}
		value, known := s[name]
		if !known || name == "" {
			out.WriteByte('$')
			continue
		}
		fmt.Fprint(&out, value)
		text = rest
	}
}

func (p *parser) parseSettings(v *document.Value, what string) map[string]Setting {
	out := map[string]Setting{}
	if v.IsNull() {
		return out
	}
	if v.Kind != document.Map {
		p.errorf(v, "%s must be keys with values, not %s", what, v.Kind)
		return out
	}
	for _, f := range v.Fields {
		out[f.Key] = p.parseSetting(f.Value)
	}
	return out
}

// envVarTypes lists the types to which environment variables can be converted.
var envVarTypes = []string{"str", "string", "int", "integer", "float", "number", "bool", "bytes", "json"}

// settingSources lists the values of "type" that make a setting come from elsewhere instead of being a literal.
var settingSources = []string{"env", "probe", "vault"}

func (p *parser) parseSetting(v *document.Value) Setting {
	s := Setting{Value: v.Any(), At: v}
	if v.Kind != document.Map {
		return s
	}
	kind := v.Get("type")
	// A map without the key "type" is a literal value. Report a probable typo, such as "tpye: env".
	if kind == nil {
		for _, f := range v.Fields {
			if isLikelyTypo(f.Key, "type") && slices.Contains(settingSources, f.Value.Text) {
				p.reportMisspelledKey(f, "type")
			}
		}
		return s
	}
	switch kind.Text {
	case "env":
		s.Value, s.Type = nil, "str"
		p.parseStrictMap(v, "a variable", keyParsers{
			"type": nil,
			"key":  p.stringParser(&s.Variable, "the name of the variable"),
			"default": func(v *document.Value) {
				s.Value, s.Default = v.Any(), true
			},
			"env_var_type": func(v *document.Value) { s.Type = p.parseEnum(v, "the type of a variable", envVarTypes...) },
		})
		if s.Variable == "" {
			p.reportMissingKey(v, "key", "the variable has no key, the name in the environment")
		}
	case "probe":
		s.Probe = p.parseActivity(v, p.parseStrictMap, nil)
	case "vault":
		p.errorf(kind, "Postern doesn't ask Vault: pass the secret by an environment variable, with type env")
	default:
		// A map with any other type is a literal value. Report an error if it has keys of an env or probe
		// setting, or if the type is a near miss such as "evn".
		nearKind := func(source string) bool { return isLikelyTypo(kind.Text, source) }
		if v.Get("key") != nil || v.Get("provider") != nil || slices.ContainsFunc(settingSources, nearKind) {
			p.errorf(kind, "the type of a setting %q: must be %s", kind.Text, joinWithOr(settingSources))
		}
	}
	return s
}
