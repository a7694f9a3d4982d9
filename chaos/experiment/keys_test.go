package experiment

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/internal/file/document"
)

// everything contains each key that Postern knows, in each position where the key is allowed.
const everything = `version: 1.0.0
title: t
description: d
tags: [a]
contributions: {anything: high}
configuration:
  plain: {any: value}
  home: {type: env, key: HOME, default: x, env_var_type: str}
  asked: {type: probe, name: ask, provider: {type: process, path: x}}
secrets: {shop: {token: {type: env, key: TOKEN, default: x}}}
controls:
- name: safeguards
  scope: before
  automatic: true
  provider:
    type: python
    module: chaosaddons.controls.safeguards
    secrets: [shop]
    arguments:
      probes:
      - {ref: page, frequency: 1, background: true}
      - {type: probe, name: g, frequency: 1, background: true, tolerance: 0, dry: false, pauses: {before: 1, after: 1}, provider: {type: process, path: x}}
steady-state-hypothesis:
  title: t
  controls: []
  probes:
  - type: probe
    name: page
    tolerance: {type: jsonpath, path: $.a, target: body, count: 1, expect: [1]}
    provider: {type: http, url: x, method: GET, headers: {any: x}, arguments: {any: x}, timeout: 1, verify_tls: false, max_retries: 1, vpc: v, secrets: [shop], configuration: c}
  - {type: probe, name: text, tolerance: {type: regex, pattern: x, target: stdout}, provider: {type: process, path: x}}
  - {type: probe, name: number, tolerance: {type: range, range: [1, 2], target: stdout}, provider: {type: process, path: x}}
  - {type: probe, name: judged, tolerance: {type: probe, name: judge, provider: {type: process, path: x}}, provider: {type: process, path: x}}
method:
- type: action
  name: a
  background: true
  dry: true
  setting: out
  pauses: {before: 1, after: 2}
  controls: []
  secrets: [shop]
  configuration: c
  provider: {type: process, path: x, arguments: {any: x}, timeout: 1, vpc: v, secrets: [shop], configuration: c}
- {type: action, name: f, provider: {type: postern, fault: disk n1 hang, for: 1s}}
- {type: action, name: c, provider: {type: postern, cluster: kill n1}}
- {type: action, name: p, provider: {type: postern, program: kill shop}}
- {type: probe, name: g, provider: {type: postern, guarantee: 1}}
- {ref: page}
rollbacks: []
runtime:
  hypothesis: {strategy: continuously, frequency: 1, fail_fast: true}
  rollbacks: {strategy: always}
extensions:
- {name: postern, programs: [{name: shop, path: x, arguments: [x], vpc: v}]}
`

// free lists the maps whose keys users choose.
var free = []string{"contributions", "configuration", "plain", "secrets", "shop", "headers", "arguments"}

// An extra, missing or wrong letter in any key is reported with its position and the correct key.
func TestTypos(t *testing.T) {
	if _, mistakes := Parse([]byte(everything)); len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	root, err := document.Parse([]byte(everything), maxBytes)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(everything, "\n")
	random := rand.New(rand.NewPCG(1, 2))
	tried := 0
	var visit func(v *document.Value, under string)
	visit = func(v *document.Value, under string) {
		for _, item := range v.Items {
			visit(item, under)
		}
		for _, f := range v.Fields {
			probes := under == "arguments" && f.Key == "probes"
			if !slices.Contains(free, under) || probes {
				for _, typo := range typos(f.Key, random) {
					if v.Get(typo) != nil {
						continue
					}
					tried++
					line, at := lines[f.At.Line-1], f.At.Column-1
					lines[f.At.Line-1] = line[:at] + typo + line[at+len(f.Key):]
					_, mistakes := Parse([]byte(strings.Join(lines, "\n")))
					lines[f.At.Line-1] = line
					want := fmt.Sprintf("%d:%d: unknown key %q: %s?", f.At.Line, f.At.Column, typo, f.Key)
					if !slices.ContainsFunc(mistakes, func(m *document.Error) bool { return m.Error() == want }) {
						t.Errorf("want %s\ngot  %v", want, mistakes)
					}
				}
			}
			visit(f.Value, f.Key)
		}
	}
	visit(root, "")
	if tried < 900 {
		t.Errorf("only %d typos", tried)
	}
}

// typos returns variants of a key: with two letters swapped, and with one letter missing, doubled, replaced
// or capitalized.
func typos(key string, random *rand.Rand) []string {
	i := random.IntN(len(key) - 1)
	swapped := key[:i] + string(key[i+1]) + string(key[i]) + key[i+2:]
	other := string(rune('a' + random.IntN(26)))
	all := []string{swapped, key[:i] + key[i+1:], key[:i] + key[i:i+1] + key[i:], key[:i] + other + key[i+1:], strings.ToUpper(key[:1]) + key[1:], key[:len(key)-1]}
	return slices.DeleteFunc(all, func(typo string) bool { return typo == key })
}

// Content that belongs to other tools is reported, but does no harm.
func TestNotes(t *testing.T) {
	text := `title: t
owner: me
method:
- {type: action, name: a, labels: [x], provider: {type: http, url: x, vendor_hint: 200}}
extensions: [{name: vendor, data: x}]
controls: [{name: tracing, provider: {type: python, module: chaostracing.control}}]
steady-state-hypothesis:
  title: h
  probes: [{type: probe, name: p, tolerance: {type: jsonpath, path: "$.shops[?(@.open)]"}, provider: {type: process, path: x}}]
`
	e, mistakes := Options{SkipControls: true}.Parse([]byte(text))
	if len(mistakes) > 0 {
		t.Fatalf("parsing found the errors %v, want none", mistakes)
	}
	want := []string{
		`2:1: the key "owner" of an experiment is ignored`,
		`4:27: the key "labels" of an activity is ignored`,
		`4:71: the key "vendor_hint" of the provider is ignored`,
		`5:14: the extension "vendor" is ignored`,
		`6:12: the control "tracing" is skipped`,
		`9:46: nothing can meet this tolerance: the result has no shops, only status, stderr, stdout: the tolerance needs a target`,
		`9:69: the filter looks at shops itself, as in Chaos Toolkit; if that is a list, write shops[*] to look at its members`,
	}
	var got []string
	for _, note := range e.Notes {
		got = append(got, note.Error())
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %s\nwant %s", strings.Join(got, "\n     "), strings.Join(want, "\n     "))
	}
}

// A typo never causes a safeguard to be skipped, whatever the flags.
func TestSkippedSafeguard(t *testing.T) {
	for _, control := range []string{
		`{name: s, provider: {type: python, module: chaosaddons.controls.safeguard, arguments: {probes: []}}}`,
		`{name: s, provider: {type: python, modul: chaosaddons.controls.safeguards, arguments: {probes: []}}}`,
		`{name: s, porvider: {type: python, module: chaosaddons.controls.safeguards, arguments: {probes: []}}}`,
	} {
		if _, mistakes := (Options{SkipControls: true}).Parse([]byte("title: t\nmethod: []\ncontrols: [" + control + "]")); len(mistakes) != 1 {
			t.Errorf("errors for the control %s = %v, want exactly one", control, mistakes)
		}
	}
}

// A misspelled value would disable a step, just as a misspelled key would.
func TestMisspeltValues(t *testing.T) {
	for text, want := range map[string]string{
		`configuration: {pause: 5}
method: [{type: action, name: a, pauses: {after: "${puase}"}, provider: {type: process, path: x}}]`: "no setting has the name ${puase}: ${pause}?",
		`configuration: {failures: x}
method: [{type: action, name: a, provider: {type: process, path: sh, arguments: [-c, 'for failure in $$x; do echo ${failure} ${FAILURES} $${failurse}; done', "${failures}${failurse}"]}}]`: "no setting has the name ${failurse}: ${failures}?",
		`method: [{type: probe, name: a, tolerance: {type: regex, pattern: x, target: stdot}, provider: {type: process, path: x}}]`: `the target "stdot": must be status, stdout or stderr`,
		`method: [{type: probe, name: a, provider: {type: http, url: x, method: PSOT}}]`:                                            `unknown method "PSOT": POST?`,
		`method: []
configuration: {a: {type: evn, key: HOME}}`: `the type of a setting "evn": must be env, probe or vault`,
		`method: []
steady-state-hypothesis: {title: x}`: "the hypothesis has no probes, so nothing would be checked",
		`method: []
extensions: [{name: postren, programs: []}]`: `unknown extension "postren": postern?`,
		`method: []
dry: true`: "dry is a key of activities: an experiment that has it would do everything",
	} {
		if _, mistakes := Parse([]byte("title: t\n" + text)); len(mistakes) != 1 || mistakes[0].Message != want {
			t.Errorf("%s:\n%v, not %s", text, mistakes, want)
		}
	}
}

// A key that is nested one level too high or too low would be ignored, and the step would do something
// else.
func TestMisplaced(t *testing.T) {
	for step, want := range map[string]string{
		"for: 3s, provider: {type: postern, fault: disk n1 hang}":                     `4:3: "for" does nothing here: it belongs in its provider`,
		"arguments: [x], provider: {type: process, path: x}":                          `4:3: "arguments" does nothing here: it belongs in its provider`,
		"method: POST, provider: {type: http, url: x}":                                `4:3: "method" does nothing here: it belongs in its provider`,
		"provider: {dry: true, type: process, path: x}":                               `4:14: "dry" does nothing here: it belongs beside the provider`,
		"provider: {pauses: {after: 5}, type: postern, cluster: kill n1}":             `4:14: "pauses" does nothing here: it belongs beside the provider`,
		"provider: {type: http, url: 'http://shop:99999/'}":                           `4:31: port 99999: must be 1 to 65535`,
		"provider: {type: postern, fault: 'backend 127.0.0.1:99999 refuse', for: 1s}": `4:36: fault "backend 127.0.0.1:99999 refuse": "127.0.0.1:99999": must be HOST:PORT, with a port from 1 to 65535`,
	} {
		_, mistakes := Parse([]byte("title: t\nmethod:\n- {type: action, name: a,\n  " + step + "}"))
		if len(mistakes) != 1 || mistakes[0].Error() != want {
			t.Errorf("%s:\ngot  %v\nwant %s", step, mistakes, want)
		}
	}
	_, mistakes := Parse([]byte("title: t\nprograms: []\nfail_fast: true\nmethod: []\nsteady-state-hypothesis: {strategy: continuously, probes: [{type: probe, name: g, provider: {type: postern, guarantee: 1}}]}"))
	if want := `[2:1: "programs" does nothing here: it belongs in the extension postern 3:1: "fail_fast" does nothing here: it belongs in runtime, under hypothesis 5:27: "strategy" does nothing here: it belongs in runtime, under hypothesis]`; fmt.Sprint(mistakes) != want {
		t.Errorf("got  %v\nwant %s", mistakes, want)
	}
}

// A setting that the file lacks has to come from the command line.
func TestMissingSetting(t *testing.T) {
	e, mistakes := Parse([]byte(`{title: t, method: [{type: action, name: a, pauses: {after: "${lull}"}, provider: {type: process, path: x}}]}`))
	if len(mistakes) > 0 || len(e.Notes) != 1 {
		t.Fatalf("got the errors %v and the notes %v, want only one note", mistakes, e.Notes)
	}
	if _, err := e.ResolveSettings(nil, nil); err == nil {
		t.Error("a run without it begins")
	}
	if _, err := e.ResolveSettings(map[string]any{"lull": 5}, nil); err != nil {
		t.Error(err)
	}
	o := Options{Variables: map[string]any{"order": 5}}
	if e, mistakes := o.Parse([]byte(`{title: t, method: [{type: probe, name: a, provider: {type: http, url: http://shop/$order}}]}`)); len(mistakes) > 0 || len(e.Notes) > 0 {
		t.Errorf("got the errors %v in %v, want neither errors nor notes", mistakes, e)
	}
	o = Options{Variables: map[string]any{"ulr": "x"}}
	if _, mistakes := o.Parse([]byte(`{title: t, method: [], configuration: {url: y}}`)); len(mistakes) != 1 || mistakes[0].Message != "--var ulr: no setting has this name: url?" {
		t.Errorf("a misspelt variable: %v", mistakes)
	}
	if _, err := ParseAsType("5", "itn"); err == nil {
		t.Error("itn is a type")
	}
}
