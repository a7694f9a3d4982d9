package rawjson

import (
	"encoding/json"
	"regexp"
	"testing"
)

func FuzzScanner(f *testing.F) {
	for _, seed := range []string{
		` {"a": [1, -0.5e+10, true, false, null, {}, []], "b\n": ""} `, `[1,]`, `{"a":1,}`, `{"a" 1}`, `[}`, `01`, `1.`, `-`, `nul`, "1\x00",
		`"\u00e9\ud83d\ude00\ud83d\u0041\ude00\/\\\""`, "\"\xff\xe2\x82\"", `"\x"`, `"\u12"`, "\"\t\"", `"a`, ``,
	} {
		f.Add([]byte(seed))
	}
	longExponent := regexp.MustCompile(`[eE][-+]?\d{4}`)
	f.Fuzz(func(t *testing.T, text []byte) {
		s := Scanner{Text: text}
		value := s.Value()
		mayExceedLimits := len(text) > min(maxDepth, maxNumberLength) || longExponent.Match(text)
		if !s.IsDone() && mayExceedLimits {
			return
		}
		if s.IsDone() != json.Valid(text) {
			t.Fatalf("%q: accepted is %v, unlike encoding/json", text, s.IsDone())
		}
		var want string
		if json.Unmarshal(text, &want) == nil && value[0] == '"' {
			if got := Unescape(nil, value[1:len(value)-1]); string(got) != want {
				t.Errorf("%q: got %q, want %q", text, got, want)
			}
		}
	})
}
