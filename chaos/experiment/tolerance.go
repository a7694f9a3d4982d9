package experiment

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"

	"github.com/posternhq/postern/internal/file/document"
)

// Tolerance defines the acceptable results of a probe.
type Tolerance struct {
	// Value is a scalar that the result must equal, or a list: two bounds, or the
	// allowed values.
	Value any
	// Kind is regex, jsonpath, range or probe. It is empty if Value applies.
	Kind string
	// Pattern is the regular expression or the JSONPath.
	Pattern string
	// Target is the part of the result that is checked, such as stdout or body.
	Target string
	Count  *int
	Expect any
	// Expected is true if Expect is set.
	Expected bool
	Low      float64
	High     float64
	Probe    *Activity
}

func (p *parser) parseTolerance(v *document.Value) *Tolerance {
	t := &Tolerance{Value: v.Any()}
	if v.Kind != document.Map {
		if v.Kind == document.Null {
			p.errorf(v, "the tolerance is empty")
		}
		return t
	}
	kind := v.Get("type")
	if kind == nil {
		p.reportMissingKey(v, "type", "the tolerance has no type: regex, jsonpath, range or probe")
		return t
	}
	t.Kind = p.parseEnum(kind, "the type of a tolerance", "regex", "jsonpath", "range", "probe")
	if t.Kind == "probe" {
		t.Probe = p.parseActivity(v, p.parseStrictMap, nil)
		if asks := t.Probe.Provider.Postern; asks != nil && asks.IsMeasurement() {
			p.requireProbeWithTolerance(t.Probe, "")
		}
		return t
	}
	t.Value = nil
	known := keyParsers{"type": nil, "target": p.stringParser(&t.Target, "the target")}
	switch t.Kind {
	case "regex":
		known["pattern"] = func(v *document.Value) {
			p.stringParser(&t.Pattern, "the pattern")(v)
			p.validateOrDefer(v, func(value any) error { _, err := regexp.Compile(fmt.Sprint(value)); return err })
		}
	case "jsonpath":
		known["path"] = func(v *document.Value) {
			p.stringParser(&t.Pattern, "the path")(v)
			p.validateOrDefer(v, func(value any) error { _, err := parsePath(fmt.Sprint(value)); return err })
			if read, _ := parsePath(t.Pattern); read.filtered != "" {
				p.notef(v, "the filter looks at %s itself, as in Chaos Toolkit; "+
					"if that is a list, write %[1]s[*] to look at its members", read.filtered)
			}
		}
		known["count"] = func(v *document.Value) {
			f, ok := v.Float()
			n := int(f)
			if !ok || f != float64(n) || n < 0 {
				p.errorf(v, "count must be a whole number")
			}
			t.Count = &n
		}
		known["expect"] = func(v *document.Value) { t.Expect, t.Expected = v.Any(), true }
	case "range":
		known["range"] = func(v *document.Value) {
			if v.Kind == document.List && len(v.Items) == 2 {
				var low, high bool
				t.Low, low = v.Items[0].Float()
				t.High, high = v.Items[1].Float()
				if low && high && t.Low <= t.High {
					return
				}
			}
			p.errorf(v, "range must be a list of two numbers, the lower one first")
		}
	}
	p.parseStrictMap(v, "the tolerance", known)
	needs := map[string]string{"regex": "pattern", "jsonpath": "path", "range": "range"}[t.Kind]
	if given := v.Get(needs); needs != "" && (given.IsNull() || given.Kind == document.Text && given.Text == "") {
		p.reportMissingKey(v, needs, "the tolerance has no %s", needs)
	}
	return t
}

// validateToleranceTarget validates the target of a tolerance. Without a target, the whole result is checked.
func (p *parser) validateToleranceTarget(v *document.Value, of Provider) {
	switch {
	case of.Process != nil:
		p.parseEnum(v, "the target", "status", "stdout", "stderr")
	case of.HTTP != nil:
		p.parseEnum(v, "the target", "status", "headers", "body")
	}
}

// warnIfToleranceMismatched warns about a tolerance that does not fit its activity, such as a string compared with an
// exit code. To detect the mismatch, it evaluates the tolerance on a dummy result of the activity's provider.
func (p *parser) warnIfToleranceMismatched(v *document.Value, t *Tolerance, of Provider) {
	text := "{}"
	if t.Kind == "range" {
		text = "0"
	}
	var result any
	switch {
	case of.Process != nil:
		result = map[string]any{"status": 0, "stdout": text, "stderr": text}
	case of.HTTP != nil:
		result = map[string]any{"status": http.StatusOK, "headers": map[string]any{}, "body": text}
		if t.Kind == "jsonpath" {
			result.(map[string]any)["body"] = map[string]any{}
		}
	case of.Postern != nil && of.Postern.IsMeasurement():
		result = 0.0
	case of.Postern != nil && of.Postern.Guarantee > 0:
		result = map[string]any{"guarantee": of.Postern.Guarantee, "holds": true, "evidence": ""}
	default:
		return
	}
	for _, item := range slices.Concat(v.Items, []*document.Value{v}) {
		if isPlaceholder(item.Text) {
			p.validateOrDefer(item, func(value any) error {
				_, err := (&Tolerance{Value: value}).Accepts(result, nil)
				if err != nil {
					err = fmt.Errorf("nothing can meet %s: %w", formatValue(value), err)
				}
				return err
			})
		}
	}
	if t.Probe != nil || firstUndefinedSetting(t.Value, nil)+firstUndefinedSetting(t.Pattern, nil)+
		firstUndefinedSetting(t.Expect, nil) != "" {
		// The value is known only at run time.
		return
	}
	list, _ := t.Value.([]any)
	if _, err := t.Accepts(result, nil); err != nil {
		p.notef(v, "nothing can meet this tolerance: %v", err)
	} else if low, high, ok := asBounds(list); ok && of.Process != nil && high > low+1 {
		p.notef(v, "these are the two allowed exit codes, not bounds: "+
			"what a program prints needs a tolerance with type: range and target: stdout")
	}
}

// checkBounds reports a plain tolerance that no result of a measurement can meet as its author intends.
func (p *parser) checkBounds(v *document.Value, probe *Postern) {
	list, _ := v.Any().([]any)
	if low, high, ok := asBounds(list); ok && low > high {
		p.errorf(v, "the lower bound must come first: write [%s, %s]", v.Items[1].Text, v.Items[0].Text)
	}
	if probe.Recovery || probe.CallRecovery {
		// checkRecoveryTolerance has stricter rules.
		return
	}
	form := "two numbers of milliseconds, without units or separators, such as [0, 60000]"
	if probe.IsErrorRate() {
		form = "two percentages, without units or separators, such as [0, 1.5]"
	}
	isWrong := func(bound *document.Value) bool {
		_, isNumber := asNumber(bound.Any())
		return !isNumber && !isPlaceholder(bound.Text)
	}
	isScalar := v.Kind == document.Text || v.Kind == document.Bool
	if len(v.Items) > 2 || slices.ContainsFunc(v.Items, isWrong) || isScalar && isWrong(v) {
		p.errorf(v, "the tolerance of this probe must be %s", form)
	}
}
