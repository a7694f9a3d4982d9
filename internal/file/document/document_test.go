package document

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/internal/cputime"
)

const large = 1 << 20

func asJSON(t *testing.T, v *Value) string {
	t.Helper()
	b, err := json.Marshal(v.Any())
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestParse(t *testing.T) {
	for name, c := range map[string]struct{ text, want string }{
		"json":                   {`{"a": [1, 2.5, "x\u00e9", null, true, {}], "b": {"c": []}}`, `{"a":[1,2.5,"xé",null,true,{}],"b":{"c":[]}}`},
		"json with tabs, CRLF":   {"{\r\n\t\"a\":\t1\r\n}\r\n", `{"a":1}`},
		"json with a mark":       {"\xef\xbb\xbf{\"a\": 1}", `{"a":1}`},
		"utf-16":                 {"\xff\xfea\x00:\x00 \x001\x00", `{"a":1}`},
		"yaml":                   {"a: 1\nb:\n- x\n- y: 2\n  z: ~\n", `{"a":1,"b":["x",{"y":2,"z":null}]}`},
		"yaml, CRLF":             {"a: 1\r\nb: |\r\n  text\r\n", `{"a":1,"b":"text\n"}`},
		"flow":                   {"{a: 1, b: [x, 'y']}", `{"a":1,"b":["x","y"]}`},
		"numbers as keys":        {"200: ok\n'404': no\ndefault: x\n", `{"200":"ok","404":"no","default":"x"}`},
		"anchor, alias":          {"a: &x {k: 1}\nb: *x\nc: [*x, *x]\n", `{"a":{"k":1},"b":{"k":1},"c":[{"k":1},{"k":1}]}`},
		"merge":                  {"a: &x {k: 1, l: 2}\nb:\n  <<: *x\n  k: 3\n", `{"a":{"k":1,"l":2},"b":{"k":3,"l":2}}`},
		"merge of several":       {"a: &x {k: 1}\nb: &y {k: 2, m: 3}\nc:\n  <<: [*x, *y]\n", `{"a":{"k":1},"b":{"k":2,"m":3},"c":{"k":1,"m":3}}`},
		"comment and directives": {"# first\n---\na: 1 # one\n", `{"a":1}`},
		"tagged text":            {"a: !!str 010\n", `{"a":"010"}`},
		"a scalar":               {"text\n", `"text"`},
	} {
		t.Run(name, func(t *testing.T) {
			v, err := Parse([]byte(c.text), large)
			if err != nil {
				t.Fatal(err)
			}
			if got := asJSON(t, v); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestPlaces(t *testing.T) {
	for name, text := range map[string]string{
		"json": "{\"first\": 1,\n  \"é\": \"é\", \"key\": [\n    7,\n    {\"deep\": true}]}",
		"yaml": "first: 1\né: é\nkey:\n  - 7\n  - deep: true\n",
	} {
		t.Run(name, func(t *testing.T) {
			v, err := Parse([]byte(text), large)
			if err != nil {
				t.Fatal(err)
			}
			lines := strings.Split(text, "\n")
			var check func(v *Value)
			check = func(v *Value) {
				if at := string([]rune(lines[v.Line-1])[v.Column-1:]); v.Kind < List && !strings.HasPrefix(strings.TrimPrefix(at, `"`), v.Text) {
					t.Errorf("%q is said to be at %d:%d, where %q is", v.Text, v.Line, v.Column, at)
				}
				for _, item := range v.Items {
					check(item)
				}
				for _, f := range v.Fields {
					check(f.At)
					check(f.Value)
				}
			}
			check(v)
			if deep := v.Get("key").Items[1].Get("deep"); deep.Kind != Bool || deep.Line < 4 {
				t.Errorf("deep is %+v", deep)
			}
		})
	}
}

func TestErrors(t *testing.T) {
	laughs := "a: &a [x, x, x, x, x, x, x, x, x, x]\n"
	for c := 'b'; c < 'k'; c++ {
		p := string(c - 1)
		laughs += string(c) + ": &" + string(c) + " [" + strings.Repeat("*"+p+", ", 9) + "*" + p + "]\n"
	}
	for name, c := range map[string]struct{ text, want string }{
		"nothing":                 {"", "1:1: the document is empty"},
		"a code page":             {"{\n \"a\": \"Caf\xe9\"}", "2:11: the byte 0xe9 is not UTF-8; save the file as UTF-8"},
		"a code page, yaml":       {"a: Caf\xe9\n", "1:7: the byte 0xe9 is not UTF-8; save the file as UTF-8"},
		"comment alone":           {"# x\n", "1:1: the document is empty"},
		"two documents":           {"a: 1\n---\nb: 2\n", "3:1: a second document begins here: the file may have only one"},
		"json, twice":             {"{\"a\": 1,\n \"a\": 2}", `2:2: the key "a" is there twice`},
		"yaml, twice":             {"a: 1\nb: 2\na: 3\n", `3:1: `},
		"json, a comma":           {"{\"a\": 1\n \"b\": 2}", `2:2: `},
		"json, cut":               {"{\"a\": [1,", "1:10: the document ends before its last bracket"},
		"json, an escape":         {`{"a": "é\q"}`, "1:9: invalid escape sequence"},
		"json, more":              {"{} x", `1:4: "x" follows the end of the document`},
		"tab":                     {"a:\n\tb: 1\n", "2:1: a tab: YAML is indented by spaces"},
		"alias without anchor":    {"a: *x\n", "1:4: there is no anchor &x before this alias"},
		"control character":       {"a: b\nc: é\vd\n", "2:5: the control character U+000B, which YAML doesn't allow: delete it"},
		"alias in its anchor":     {"a: &x [*x]\n", "1:8: the alias *x is used inside its own anchor"},
		"too many values":         {laughs, "aliases repeat more than 1048576 bytes"},
		"a long string, repeated": {"a: &a " + strings.Repeat("x", 100_000) + "\nb: [" + strings.Repeat("*a,", 10_000) + "]", "2:35: aliases repeat more than"},
		"too deep, json":          {strings.Repeat("[", 100_000), "1:201: more than 200 levels"},
		"too long":                {strings.Repeat("x", large+1), "1:1: the document has 1048577 bytes, more than 1048576"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Parse([]byte(c.text), large)
			if _, ok := err.(*Error); !ok || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got  %v\nwant %s", err, c.want)
			}
		})
	}
}

// JSON input yields the same values as with encoding/json.
func FuzzParse(f *testing.F) {
	for _, s := range []string{`{"a":[1,2.5,"x",null,true]}`, "a: 1\n", "a: &x 1\nb: *x", "{a: 1}", "- a\n- b: [c]\n", "<<: {a: 1}", "? a\n: b"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if len(text) > 4<<10 {
			return
		}
		began := cputime.Used()
		v, err := Parse(text, large)
		if took := cputime.Used() - began; took > 10*time.Second {
			t.Errorf("%v of CPU time for %d bytes", took, len(text))
		}
		if err != nil {
			if e, ok := err.(*Error); !ok || e.Line < 1 || e.Column < 1 {
				t.Errorf("Parse error = %#v, want an *Error with a line and a column", err)
			}
			return
		}
		got := v.Any()
		var want any
		d := json.NewDecoder(strings.NewReader(string(text)))
		d.UseNumber()
		if json.Valid(text) && d.Decode(&want) == nil {
			a, _ := json.Marshal(got)
			b, _ := json.Marshal(want)
			var x, y any
			if json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && !reflect.DeepEqual(x, y) {
				t.Errorf("%s is read as %s", b, a)
			}
		}
	})
}

// TestSyntaxErrorLine covers errors from both the library's scanner and its parser.
func TestSyntaxErrorLine(t *testing.T) {
	for text, line := range map[string]int{
		"a: 1\nb: {c: 1\n":           2,
		"a: {c: 1\nb: 1\n":           2,
		"a: 1\nb: 2\nc: [1, 2\nd: 3": 3,
		"a: 1\nb: \"x\n":             2,
		"a: 1\nb\nc: 1\n":            2,
		"a: 1\n  b: 1\n":             2,
		"a: 1\n\tb: 1\n":             2,
		"a:\n- 1\n- 2\n b: 1\n":      4,
		"a: 1\nb: *x\n":              2,
	} {
		_, err := Parse([]byte(text), 1000)
		if e, ok := err.(*Error); !ok || e.Line != line {
			t.Errorf("%q: %v, want line %d", text, err, line)
		}
	}
}

// TestLastMark checks that "---" at the end starts an empty document.
func TestLastMark(t *testing.T) {
	for text, want := range map[string]string{"a: 1\n---\n": "", "a: 1\n---\n# end\n...\n": "", "a: 1\n---\n---\nb: 1\n": "4:1: a second document"} {
		v, err := Parse([]byte(text), 1000)
		if want == "" && (err != nil || v.Get("a").Text != "1") || want != "" && (err == nil || !strings.HasPrefix(err.Error(), want)) {
			t.Errorf("%q: %v, %v, want %q", text, v, err, want)
		}
	}
}
