package lookalike

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestMisplaced(t *testing.T) {
	for text, want := range map[string]rune{
		"\u201cvpce-1\u201d":       '\u201c',
		"key=\u2018vpce-1\u2019":   '\u2018',
		"vpce\u20111":              '\u2011',
		"\u2014stage":              '\u2014',
		"--stage\u00a0prod":        '\u00a0',
		"prod\u00a0":               '\u00a0',
		"title:\u00a0a":            '\u00a0',
		"two wo\u200brds":          '\u200b',
		"vpce-1":                   0,
		"Orders \u2013 v2":         0,
		"Dev\u2013Test":            0,
		"bob\u2019s":               0,
		"10\u00a0kg":               0,
		"the \u201cshop\u201d":     0,
		"\u0645\u06cc\u200c\u0631": 0,
	} {
		if got, _ := Misplaced(text); got.Rune != want {
			t.Errorf("Misplaced(%+q) = %U, want %U", text, got.Rune, want)
		}
	}
}

func TestExplainJSON(t *testing.T) {
	for text, want := range map[string]string{
		"{\n\u00a0\"a\": 1}":        "at line 2, column 1 is a no-break space (U+00A0)",
		"{\u201ca\u201d: 1}":        "at line 1, column 2 is a typographic quote (U+201C)",
		"{\"a\": \"b\u201d,\n\"c\"": "at line 1, column 9 is a typographic quote (U+201D)",
	} {
		err := ExplainJSON(json.Unmarshal([]byte(text), new(any)), []byte(text))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+q: got %v, want %q", text, err, want)
		}
	}
}

func TestFindStray(t *testing.T) {
	for text, want := range map[string]string{
		"{\"a\": 1,\r\n}":           "line 1, column 8 is a trailing comma",
		"{}\n{}\n[1, ]":             "line 3, column 3 is a trailing comma",
		"{},\n":                     "line 1, column 3 is a trailing comma",
		"{\"a\": \"//\",\n // b\n}": "line 2, column 2 is a comment",
		"/* a */ {}":                "line 1, column 1 is a comment",
		"{} # a":                    "line 1, column 4 is a comment",
		"```json\n{}\n```":          "line 1, column 1 is a Markdown fence",
		"{}\n```":                   "line 2, column 1 is a Markdown fence",
		"Here it is:\n```\n{}":      "line 2, column 1 is a Markdown fence",
		`{"a": ",] // #"}`:          "",
		`{"a: "http://b"}`:          "",
		`{a: [1,]}`:                 "",
		`[1,`:                       "",
		``:                          "",
	} {
		stray, found := FindStray([]byte(text))
		if found != (want != "") || !strings.Contains(stray.Note(), want) {
			t.Errorf("%q: got %q, %v, want %q", text, stray.Note(), found, want)
		}
	}
}
