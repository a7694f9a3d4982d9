package function

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestMistakes(t *testing.T) {
	for _, c := range []struct{ payload, want, place string }{
		{"{\n\"text\": \"it\\'s\"}", "Unrecognized character escape ''' (code 39)", "line: 2, column: 13"},
		{"{\"text\": \"two\nlines\"}", "Illegal unquoted character ((CTRL-CHAR, code 10)): has to be escaped", "line: 1, column: 14"},
		{`{"a": "\u12x4"}`, "Unexpected character ('x' (code 120)): expected a hex-digit", "line: 1, column: 12"},
		{`"\é"`, "Unrecognized character escape 'é' (code 233)", "line: 1, column: 3"},
		{`{text: 1}`, "Unexpected character ('t' (code 116)): was expecting double-quote to start field name", "line: 1, column: 2"},
		{`{"a" 1}`, "Unexpected character ('1' (code 49)): was expecting a colon", "line: 1, column: 6"},
		{`{"a":1 "b":2}`, `Unexpected character ('"' (code 34)): was expecting comma to separate Object entries`, "line: 1, column: 8"},
		{`[1 2]`, "Unexpected character ('2' (code 50)): was expecting comma to separate Array entries", "line: 1, column: 4"},
		{`{"a": é}`, "Unexpected character ('é' (code 233)): expected a valid value", "line: 1, column: 7"},
		{"{\"a\":\n", "Unexpected end-of-input", "line: 2, column: 1"},
		{"nul", "Unrecognized token 'nul': was expecting", "line: 1, column: 1"},
		{`{"a": nil}`, "Unrecognized token 'nil': was expecting", "line: 1, column: 7"},
	} {
		got := describeJSONError([]byte(c.payload))
		if !strings.HasPrefix(got, "Could not parse request body into json: ") || !strings.Contains(got, c.want) || !strings.HasSuffix(got, c.place+"]") {
			t.Errorf("%q:\ngot  %s\nwant %s … %s", c.payload, got, c.want, c.place)
		}
	}
	if got := describeJSONError([]byte(` {"a": [1, 1e999, "\u00e9"]} `)); got != "" {
		t.Errorf("good JSON: %s", got)
	}
}

func FuzzDescribeJSONError(f *testing.F) {
	for _, seed := range []string{"", `"\`, `"\u`, `"\u12\u`, `"\ud800\u1"`, "[tré]", "[é,nul", `{"a": [1, "b"]} x`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		if json.Valid(payload) {
			return
		}
		if why, at := findJSONError(payload); why == "" || at < 0 || at > len(payload) {
			t.Errorf("%q: got %q at offset %d, want a cause and an offset within the payload", payload, why, at)
		}
	})
}
