package document

import (
	"strings"
	"testing"
)

func TestPastedText(t *testing.T) {
	for text, want := range map[string]string{
		"info:\n\u00a0\u00a0title: a\n":                "2:1: found a no-break space (U+00A0)",
		"info:\n\u00a0\u00a0title: a\n  version: 1\n":  "line 2, column 1 is a no-break space (U+00A0)",
		"a: 1\nb:\u00a02\nc: 3\n":                      "line 2, column 3 is a no-break space (U+00A0)",
		"type: \u201cmock\u201d\n":                     "1:7: found a typographic quote (U+201C)",
		"ids: [vpce\u20111]\n":                         "1:11: found a non-breaking hyphen (U+2011)",
		"ids:\n  \u2013 one\n":                         "2:3: found an en dash (U+2013)",
		"na\u200bme: a\n":                              "1:3: found a zero-width space (U+200B)",
		"{\n\u00a0\"a\": 1}":                           "line 2, column 1 is a no-break space (U+00A0)",
		"{\"a\": \u201cb\u201d}":                       "line 1, column 7 is a typographic quote (U+201C)",
		"description: \u201cShop\u201d\n":              "",
		"name: Bob\u2019s shop \u2013 v2\n":            "",
		"id: \"a\u2013b\"\nbody: |\n  \u201ca\u201d\n": "",
	} {
		_, err := Parse([]byte(text), 1<<10)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%+q: got %v, want %q", text, err, want)
		}
	}
}

func TestErrorAboutValueNamesLookalike(t *testing.T) {
	root, err := Parse([]byte("{\"type\": \"aws\u2011proxy\"}"), 1<<10)
	if err != nil {
		t.Fatal(err)
	}
	if got := root.Get("type").Errorf("unknown type").Error(); !strings.Contains(got, "U+2011") {
		t.Errorf("got %q, want the character's name", got)
	}
}

func TestStraySyntax(t *testing.T) {
	for text, want := range map[string]string{
		"{\"a\": 1,\n}":               "1:8: found a trailing comma",
		"{\n/* b */ \"a\": 1}":        "2:1: found a comment",
		"// b\n{}":                    "1:1: found a comment",
		"```json\n{}\n```":            "1:1: found a Markdown fence",
		"Try this:\n```json\n{}\n```": "2:1: found a Markdown fence",
	} {
		_, err := Parse([]byte(text), 1<<10)
		for _, err := range []error{err, CheckJSON([]byte(text))} {
			if err == nil || !strings.HasPrefix(err.Error(), want) {
				t.Errorf("%q: got %v, want %q", text, err, want)
			}
		}
	}
	for _, text := range []string{"{a: 1,}", "{ # b\n a: 1}", "/pets: |\n  ```\n"} {
		if _, err := Parse([]byte(text), 1<<10); err != nil {
			t.Errorf("the YAML document %q: %v", text, err)
		}
	}
}
