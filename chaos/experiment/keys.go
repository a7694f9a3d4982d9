package experiment

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/file/document"
)

// keyParsers maps each allowed key of a map to the function that reads its value. The function is nil if the
// value is not needed.
type keyParsers map[string]func(*document.Value)

// parseStrictMap parses a map whose keys are all defined by Postern, so any unknown key is an error.
func (p *parser) parseStrictMap(v *document.Value, what string, known keyParsers) bool {
	return p.parseMap(v, what, known, true)
}

// parseLenientMap reads a map that may also contain keys of other tools. A key that resembles a known key is an
// error, and judgeUnknownKeys decides about the other unknown keys.
func (p *parser) parseLenientMap(v *document.Value, what string, known keyParsers) bool {
	return p.parseMap(v, what, known, false)
}

func (p *parser) parseMap(v *document.Value, what string, known keyParsers, all bool) bool {
	if v.Kind != document.Map {
		p.errorf(v, "%s must be keys with values, not %s", what, v.Kind)
		return false
	}
	names := slices.Sorted(maps.Keys(known))
	for _, f := range v.Fields {
		if read, ok := known[f.Key]; ok {
			if read != nil {
				read(f.Value)
			}
			continue
		}
		if right := expectedKeyLocation(f.Key, what); right != "" {
			p.errorf(f.At, "%q does nothing here: it belongs %s", f.Key, right)
			continue
		}
		meant := slices.IndexFunc(names, func(name string) bool { return isLikelyTypo(f.Key, name) })
		switch {
		case meant >= 0:
			p.reportMisspelledKey(f, names[meant])
		case all:
			p.errorf(f.At, "unknown key %q: %s can have %s", f.Key, what, joinWithOr(names))
		default:
			p.unknownKeys = append(p.unknownKeys, unknownKey{Field: f, in: what, step: p.step})
		}
	}
	return true
}

// misplacedKeys lists keys that have an effect only in another position. For example, Chaos Toolkit accepts a
// timeout next to the provider, and ignores it.
var misplacedKeys = []struct {
	in, right string
	keys      []string
}{
	{"an activity", "in its provider", []string{"fault", "for", "cluster", "program", "guarantee", "latency", "errors", "staleness"}},
	{"an activity", "in its provider", []string{"path", "arguments", "vpc", "url", "method", "headers", "verify_tls", "max_retries"}},
	{"the provider", "beside the provider", besideProvider},
	{"a provider of type postern", "beside the provider", besideProvider},
	{"the hypothesis", "in runtime, under hypothesis", underRuntime},
	{"an experiment", "in runtime, under hypothesis", underRuntime},
	{"an experiment", "in the extension postern", []string{"programs", "client"}},
	{"an experiment", underCluster, clusterKeys},
	{"the extension postern", underCluster, clusterKeys},
	{"runtime", underCluster, clusterKeys},
}

const underCluster = "in the experiment's cluster, as in extensions: [{name: postern, cluster: {nodes: 5}}]"

var (
	clusterKeys    = []string{"nodes", "edges", "dns_profile", "dns_speed", "max_staleness"}
	besideProvider = []string{"tolerance", "pauses", "background", "dry", "setting"}
	underRuntime   = []string{"strategy", "frequency", "fail_fast"}
)

// expectedKeyLocation returns where a misplaced key belongs, or an empty string if that is unknown.
func expectedKeyLocation(key, in string) string {
	for _, m := range misplacedKeys {
		if m.in == in && slices.Contains(m.keys, strings.ReplaceAll(key, "-", "_")) {
			return m.right
		}
	}
	return ""
}

func (p *parser) reportMisspelledKey(f document.Field, meant string) {
	p.errorf(f.At, "unknown key %q: %s?", f.Key, meant)
}

// reportMissingKey reports an error for a missing key, unless the map contains a misspelling of that key.
func (p *parser) reportMissingKey(v *document.Value, key, format string, args ...any) {
	if v.Kind == document.Map {
		for _, f := range v.Fields {
			if f.Key != key && isLikelyTypo(f.Key, key) {
				p.reportMisspelledKey(f, key)
				return
			}
		}
	}
	p.errorf(v, format, args...)
}

// isLikelyTypo reports whether a and b differ only by one inserted, deleted or replaced letter, by two swapped
// neighbours, or by case and hyphens.
func isLikelyTypo(a, b string) bool {
	plain := func(s string) string {
		return strings.ToLower(strings.NewReplacer("-", "", "_", "", " ", "").Replace(s))
	}
	if a, b = plain(a), plain(b); a == b {
		return true
	}
	if len(a) > len(b) {
		a, b = b, a
	}
	if len(a) < 2 || len(b)-len(a) > 1 {
		return false
	}
	i := 0
	for i < len(a) && a[i] == b[i] {
		i++
	}
	if len(a) == len(b) {
		return a[i+1:] == b[i+1:] || i+1 < len(a) && a[i] == b[i+1] && a[i+1] == b[i] && a[i+2:] == b[i+2:]
	}
	return a[i:] == b[i+1:]
}

func joinWithOr(words []string) string {
	if len(words) == 1 {
		return words[0]
	}
	return strings.Join(words[:len(words)-1], ", ") + " or " + words[len(words)-1]
}

// The remaining functions read single values.

func (p *parser) stringParser(into *string, what string) func(*document.Value) {
	return func(v *document.Value) {
		switch v.Kind {
		case document.Text, document.Number, document.Bool:
			// Also accept numbers and booleans as text, because YAML users often leave the quotes off
			// strings.
			*into = v.Text
		case document.Null:
			// The key has no value.
		default:
			p.errorf(v, "%s must be text, not %s", what, v.Kind)
		}
	}
}

func (p *parser) boolParser(into *bool, what string) func(*document.Value) {
	return func(v *document.Value) {
		b, ok := v.Bool()
		if !ok {
			p.errorf(v, "%s must be true or false", what)
		}
		*into = b
	}
}

func (p *parser) anyParser(into *any) func(*document.Value) {
	return func(v *document.Value) { *into = v.Any() }
}

// maxSeconds limits durations. It is far longer than any real experiment.
const maxSeconds = 1e6

// secondsParser reads a number of seconds, or ${name}.
func (p *parser) secondsParser(into *any, what string) func(*document.Value) {
	return func(v *document.Value) {
		f, ok := v.Float()
		switch {
		case ok && f >= 0 && f < maxSeconds:
			*into = f
		case v.Kind == document.Text && isPlaceholder(v.Text):
			*into = v.Text
			p.validateOrDefer(v, func(value any) error {
				_, err := SecondsToDuration(value)
				return err
			})
		case v.IsNull():
		default:
			p.errorf(v, "%s must be a number of seconds, or the name of a setting such as ${pause}", what)
		}
	}
}

// SecondsToDuration converts a number of seconds, which may come from a setting, to a duration.
func SecondsToDuration(v any) (time.Duration, error) {
	f, ok := asNumber(v)
	// The negated comparison also rejects NaN.
	if !ok || !(f >= 0 && f < maxSeconds) {
		return 0, fmt.Errorf("%s is not a number of seconds", formatValue(v))
	}
	return time.Duration(f * float64(time.Second)), nil
}

func (p *parser) parseEnum(v *document.Value, what string, allowed ...string) string {
	if v.Kind != document.Text || !slices.Contains(allowed, v.Text) {
		p.errorf(v, "%s %q: must be %s", what, v.Text, joinWithOr(allowed))
	}
	return v.Text
}

func (p *parser) forEachItem(v *document.Value, what string, read func(*document.Value)) {
	if v.IsNull() {
		return
	}
	if v.Kind != document.List {
		p.errorf(v, "%s must be a list, not %s", what, v.Kind)
		return
	}
	for _, item := range v.Items {
		read(item)
	}
}

func textOf(v *document.Value) string {
	if v == nil {
		return ""
	}
	return v.Text
}

// isPlaceholder reports whether text is the name of a setting, ${name}, and nothing else.
func isPlaceholder(text string) bool {
	name, ok := strings.CutPrefix(text, "${")
	name, closed := strings.CutSuffix(name, "}")
	return ok && closed && name != "" && !strings.ContainsAny(name, "${}")
}
