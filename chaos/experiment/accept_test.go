package experiment

import (
	"fmt"
	"strings"
	"testing"
)

// A result that failed, or that is not of the kind that a tolerance compares, meets no tolerance. Output
// that was found still counts, as in Python.
func TestEvidence(t *testing.T) {
	program := func(status int, stdout, stderr string) any {
		return map[string]any{"status": status, "stdout": stdout, "stderr": stderr}
	}
	call := func(status int, body any) any {
		return map[string]any{"status": status, "headers": map[string]any{}, "body": body}
	}
	lost := `{"lost": [1, 2]}`
	for _, c := range []struct {
		tolerance string
		result    any
		// want is the reason why the tolerance is not met, or "no" if there is no particular reason.
		want string
	}{
		{"{type: regex, pattern: '^$', target: stdout}", program(0, "", ""), ""},
		{"{type: regex, pattern: '^$', target: stdout}", program(1, "", "Traceback"), "exit code 1"},
		{"{type: regex, pattern: '^[^E]*$', target: stderr}", program(1, "", "killed"), "exit code 1"},
		{"{type: regex, pattern: AccessDenied, target: stderr}", program(254, "", "AccessDenied"), ""},
		{"{type: regex, pattern: ^inactive, target: stdout}", program(3, "inactive\n", ""), ""}, // as systemctl says it
		{"{type: regex, pattern: '^$', target: body}", call(500, ""), "500"},
		{"{type: regex, pattern: 'down', target: body}", call(503, "database down"), ""},
		{"{type: regex, pattern: '^ok$', target: stdout}", program(0, "ok\n", ""), ""},
		{"{type: regex, pattern: '^ok$', target: stdout}", program(0, "ok\n\n", ""), "no"},
		{"{type: regex, pattern: out}", program(0, "broken", ""), "needs a target"},
		{"{type: regex, pattern: '${word}', target: stdout}", program(0, "${word}", ""), "no setting has the name ${word}"},
		{"{type: range, range: [0, 10]}", program(0, "900", ""), "needs a target"},
		{"{type: range, range: [0, 10]}", call(200, "900"), "needs a target"},
		{"{type: range, range: [0, 10], target: stdout}", program(0, "9\n", ""), ""},
		{"{type: range, range: [0, 10], target: stdout}", program(1, "0", ""), "exit code 1"},
		{"{type: range, range: [0, 10], target: stdout}", program(0, "9 ms", ""), "not a number"},
		{"{type: range, range: [0, 10], target: body}", call(500, "0"), "500"},
		{"{type: jsonpath, path: '$..lost[*]', count: 0}", program(0, lost, ""), "needs a target"},
		{"{type: jsonpath, path: '$.*.lost', count: 0}", program(0, lost, ""), "needs a target"},
		{"{type: jsonpath, path: '$.stdout.lost', count: 0}", program(0, lost, ""), "needs the target stdout"},
		{"{type: jsonpath, path: '$.body.lost[*]', count: 0}", call(200, lost), "needs the target body"},
		{"{type: jsonpath, path: '$..lost[*]', count: 0}", call(200, map[string]any{"lost": []any{}}), ""},
		{"{type: jsonpath, path: '$..lost[*]', count: 0}", call(500, map[string]any{}), "500"},
		{"{type: jsonpath, path: '$.lost[*]', count: 0, target: stdout}", program(0, "12", ""), "nothing can be in 12"},
		{"{type: jsonpath, path: '$.lost[*]', count: 0, target: stdout}", program(0, "null", ""), "nothing can be in null"},
		{"{type: jsonpath, path: '$.lost[*]', count: 0, target: stdout}", program(0, `{"lost": 5}`, ""), "nothing can be in 5"},
		{"{type: jsonpath, path: '$.lost[*]', count: 0, target: stdout}", program(0, `{"lost": "5 orders"}`, ""), `nothing can be in "5 orders"`},
		{"{type: jsonpath, path: '$.lost[*]', count: 0, target: stdout}", program(0, `{"lost": null}`, ""), ""},
		{"{type: jsonpath, path: '$.shops[*][?(@.lost[*] = 1)]', count: 0, target: stdout}", program(0, `{"shops": [{"lost": 5}]}`, ""), ""},
		{"{type: jsonpath, path: '$.shops..*', count: 0, target: stdout}", program(0, `{"shops": []}`, ""), ""},
		{"{type: jsonpath, path: '$.orders[?(@.state==\"${bad}\")]', count: 0, target: stdout}", program(0, `{"orders": []}`, ""), "no setting has the name ${bad}"},
		{"'200'", call(200, ""), ""},
		{"ok", program(0, "ok", ""), "the status is the number 0"},
		{"'250'", 250.0, ""},
		{"[0, 250ms]", 83.2, "the result is the number 83.2"},
		{"true", map[string]any{"guarantee": 1, "holds": true, "evidence": "x"}, ""},
		{"false", map[string]any{"guarantee": 1, "holds": true, "evidence": "x"}, "no"},
	} {
		e, mistakes := Parse([]byte("title: t\nmethod:\n- {type: probe, name: p, provider: {type: postern, guarantee: 1}, tolerance: " + c.tolerance + "}"))
		if len(mistakes) > 0 {
			t.Fatalf("the tolerance %v has the errors %v, want none", c.tolerance, mistakes)
		}
		met, err := e.Method[0].Tolerance.Accepts(c.result, nil)
		if met != (c.want == "") || (err != nil) != (c.want != "" && c.want != "no") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s accepts %v: %v, %v", c.tolerance, c.result, met, err)
		}
	}
}

// A tolerance that no result can meet is reported before the run.
func TestCantApply(t *testing.T) {
	program, call := "{type: process, path: x}", "{type: http, url: x}"
	for _, c := range []struct {
		provider, tolerance string
		applies             bool
	}{
		{program, "0", true},
		{program, "true", false},
		{program, "[0, 1]", true},
		{program, "[0, 100]", false}, // no bounds
		{program, "{type: range, range: [0, 10]}", false},
		{program, "{type: range, range: [0, 10], target: stdout}", true},
		{program, "{type: regex, pattern: x}", false},
		{program, "{type: regex, pattern: '^$', target: stderr}", true},
		{program, "{type: jsonpath, path: '$..lost', count: 0}", false},
		{program, "{type: jsonpath, path: $.status}", true},
		{call, "{type: range, range: [200, 299]}", true},
		{call, "{type: range, range: [0, 10]}", false},
		{call, "{type: range, range: [0, 10], target: body}", true},
		{call, "{type: regex, pattern: x, target: body}", true},
		{call, "{type: jsonpath, path: $.body.state, expect: ok}", true},
		{call, "{type: jsonpath, path: $.state, expect: ok}", false},
		{"{type: postern, latency: all p99}", "[0, 250]", true},
		{"{type: postern, latency: all p99}", "{type: jsonpath, path: $.a}", false},
		{"{type: postern, guarantee: 1}", "true", true},
		{"{type: postern, guarantee: 1}", "{type: range, range: [0, 1]}", false},
	} {
		e, mistakes := Parse([]byte("title: t\nmethod:\n- {type: probe, name: p, provider: " + c.provider + ", tolerance: " + c.tolerance + "}"))
		if len(mistakes) > 0 || (len(e.Notes) == 0) != c.applies {
			t.Errorf("%s of %s: %v, %v", c.tolerance, c.provider, mistakes, e)
		}
	}
}

// The values of settings follow the rules of literals, wherever they come from.
func TestFilledIn(t *testing.T) {
	step := "method: [{type: action, name: a, pauses: {after: '${t}'}, provider: {type: process, path: x, timeout: '${t}'}}]\ntitle: t\n"
	for _, value := range []string{"20s", "5m", "8,5", "-8", "", "nan", "1e9"} {
		if _, mistakes := (Options{Variables: map[string]any{"t": value}}).Parse([]byte(step)); len(mistakes) != 1 {
			t.Errorf("--var t=%s: %v", value, mistakes)
		}
		if _, mistakes := Parse([]byte(step + fmt.Sprintf("configuration: {t: %q}", value))); len(mistakes) != 1 {
			t.Errorf("the setting %q: got the mistakes %v, want one", value, mistakes)
		}
		e, mistakes := Parse([]byte(step + "configuration: {t: {type: env, key: T}}"))
		if len(mistakes) > 0 {
			t.Fatalf("parsing found the errors %v, want none", mistakes)
		}
		if _, err := e.ResolveSettings(nil, nil, "T="+value); err == nil {
			t.Errorf("a run begins with T=%s", value)
		}
		if _, err := e.ResolveSettings(nil, nil, "T=8.5"); err != nil {
			t.Error(err)
		}
	}
	probe := "title: t\nmethod: [{type: probe, name: a, tolerance: [0, '${max}'], provider: {type: postern, latency: all p99}}]\n"
	for value, mistakes := range map[string]int{"250": 0, "'250'": 0, "250ms": 1, "true": 1} {
		if _, got := Parse([]byte(probe + "configuration: {max: " + value + "}")); len(got) != mistakes {
			t.Errorf("a bound of %s: %v", value, got)
		}
	}
	if _, mistakes := Parse([]byte("title: t\nconfiguration: {fine: [200, 204]}\nmethod: [{type: probe, name: a, tolerance: '${fine}', provider: {type: http, url: x}}]")); len(mistakes) > 0 {
		t.Errorf("a list: %v", mistakes)
	}
	if e, _ := Parse([]byte(probe)); len(e.Notes) != 1 {
		t.Errorf("an unknown bound: %v", e.Notes)
	}
	if _, mistakes := Parse([]byte("title: t\nconfiguration: {p: (}\nmethod: [{type: probe, name: a, tolerance: {type: regex, target: stdout, pattern: 'x${p}'}, provider: {type: process, path: x}}]")); len(mistakes) != 1 {
		t.Errorf("a pattern: %v", mistakes)
	}
}
