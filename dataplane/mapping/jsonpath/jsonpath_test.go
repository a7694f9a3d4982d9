package jsonpath

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
)

const store = `{"store": {"book": [{"t": "A", "p": 8, "i": "x1"}, {"t": "B", "p": 12.5, "c": null}, {"t": "C", "p": 9, "i": "x3", "tags": ["a", "b"]}],
	"bike": {"p": 20, "color": "red"}}, "e": 10, "n": null, "l": [1, 2, 3, 4, 5], "s": "str", "a b": 1, "a.b": 2, "el": [], "eo": {}}`

func text(t *testing.T, v any) string {
	t.Helper()
	out, err := AppendText(nil, v, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

// TestRead compares with the results of Jayway JsonPath. The value missing stands for no result.
func TestRead(t *testing.T) {
	document, err := Parse(store)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ path, want string }{
		{"$.store.book[0]", "{t=A, p=8, i=x1}"},
		{"$.store.book[0].t", "A"},
		{"$.store.book[-1].t", "C"},
		{"$.store.book[9].t", "missing"},
		{"$.store.book.t", "missing"},
		{"$.store.book[*].t", `["A","B","C"]`},
		{"$.store.book[*].nope", "[]"},
		{"$.store.book[*].c", "[null]"},
		{"$.store.book[0,2].t", `["A","C"]`},
		{"$.store.book[1:].t", `["B","C"]`},
		{"$.store.book[-2:].t", `["B","C"]`},
		{"$.store.book[:-1].t", `["A","B"]`},
		{"$.l[2:99]", "[3,4,5]"},
		{"$.l[7:9]", "[]"},
		{"$.store..p", "[8,12.5,9,20]"},
		{"$..book[0].t", `["A"]`},
		{"$..nope", "[]"},
		{"$.store.*.color", `["red"]`},
		{"$.eo.*", "[]"},
		{"$.nope[*]", "missing"},
		{"$.n", "null"},
		{"$.n.x", "missing"},
		{"$.s[0]", "missing"},
		{"$['store']['book'][0][\"t\"]", "A"},
		{"$['a b'] ", "1"},
		{"$['a.b']", "2"},
		{"$['s','e']", "{s=str, e=10}"},
		{"$.store.book[*]['t','i']", `[{"t":"A","i":"x1"},{"t":"B"},{"t":"C","i":"x3"}]`},
		{"store.book[0].t", "A"},
		{"['s']", "str"},
		{"$", text(t, document)},

		{"$.l[?(@>2)]", "[3,4,5]"},
		{"$.store.book[?(@.p < 10)].t", `["A","C"]`},
		{"$.store.book[?(@.p < $.e)].t", `["A","C"]`},
		{"$.store.book[?(@.i)].t", `["A","C"]`},
		{"$.store.book[?(!@.i)].t", `["B"]`},
		{"$.store.book[?(@.c == null)].t", `["B"]`},
		{"$.store.book[?(@.t == 'A' || @.t == \"B\")].p", "[8,12.5]"},
		{"$.store.book[?(@.p >= 8 && (@.t == 'A' || @.t == 'C'))].t", `["A","C"]`},
		{"$.store.book[?(@.t =~ /a/i)].t", `["A"]`},
		{"$.store.book[?(@.t in ['A','C'])].t", `["A","C"]`},
		{"$.store.book[?(@.t nin ['A','C'])].t", `["B"]`},
		{"$.store.book[?(@.tags size 2)].t", `["C"]`},
		{"$.store.book[?(@.tags contains 'a')].t", `["C"]`},
		{"$.store.book[?(@.tags subsetof ['a','b','c'])].t", `["C"]`},
		{"$.store.book[?(@.tags anyof ['b','z'])].t", `["C"]`},
		{"$.store.book[?(@.tags noneof ['z'])].t", `["C"]`},
		{"$.store.book[?(@.tags empty false)].t", `["C"]`},
		{"$.store.book[?(@.p == '8')].t", `["A"]`},
		{"$.store.book[?(@.p === '8')].t", `[]`},
		{"$.store.book[?(@['t'] != 'A')].t", `["B","C"]`},
		{"$.store.bike[?(@.p)]", `[{"p":20,"color":"red"}]`},
		{`$.store[?(@.bike == {"p":20,"color":"red"})].bike.p`, "[20]"},

		{"$.l.length()", "5"}, {"$.store.keys()", `["book","bike"]`}, {"$.l.sum()", "15.0"}, {"$.l.avg()", "3.0"},
		{"$.l.min()", "1.0"}, {"$.l.max()", "5.0"}, {"$.l.first()", "1"}, {"$.l.last()", "5"}, {"$..p.max()", "20.0"},
	} {
		p, err := Compile(c.path)
		if err != nil {
			t.Errorf("Compile(%q) failed: %v", c.path, err)
			continue
		}
		budget := 1000
		v, ok, err := p.Read(document, &budget)
		got := "missing"
		if ok {
			got = text(t, v)
		}
		if err != nil || got != c.want {
			t.Errorf("%s: %s, %v; want %s", c.path, got, err, c.want)
		}
	}
}

func TestCompileMistakes(t *testing.T) {
	for path, want := range map[string]string{
		"": "empty", "$s": `unexpected "s"`, "$.a b": `unexpected " b"`, "$.": "a name is missing", "$..": "a name is missing", "$..[": "missing",
		"$.a[": "a ] is missing", "$.a[b]": "[b] is not an index", "$.a['b]": "closing quote", "$.a[1:2:3]": "is not an index", "$.a[?(@.b <)]": "must be a path",
		"$.a[?(@.b]": "a ) is missing", "$.a[?(5)]": "needs an operator", "$.a.b(1)": "takes no argument", "$.a.nope()": "no function nope",
		"$.a[?(@.b =~ 'x')]": "written as /pattern/", "$.a[?(@.b =~ /(/)]": "missing closing", strings.Repeat("a", 5000): "longer than",
		"$[?" + strings.Repeat("(", 100): "nested deeper",
	} {
		if _, err := Compile(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40q: %v, want %q", path, err, want)
		}
	}
}

// TestParse compares with the results of json-smart.
func TestParse(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{`a=1&b=2`, "a=1&b=2"}, {`{a: b c, 'd': 'e', }`, "{a=b c, d=e}"}, {`[1,,2,]`, "[1,2]"}, {`[a b, c]`, `["a b","c"]`},
		{`{"a":1} rest`, "{a=1}"}, {`12abc`, "12abc"}, {`.5`, ".5"}, {`1.`, "1.0"}, {`truex`, "truex"}, {`2024-01-02`, "2024-01-02"}, {`12, 3`, "12, 3"}, {`[1}, 2]`, `["1}",2]`}, {`{"a":1],"b":007}`, "{a=1], b=7}"},
		{`[123456789012345678,1234567890123456789,12345678901234567890]`, "[123456789012345678,1234567890123456789,12345678901234567890]"},
		{`{"a":1.50,"b":100.0,"c":1e2,"d":12345678.9,"e":0.001,"f":0.0001}`, "{a=1.5, b=100.0, c=100.0, d=1.23456789E7, e=0.001, f=1.0E-4}"},
		{`[1e1000,-1e1000]`, "[null,null]"}, {`1e1000`, "Infinity"},
		{`[9223372036854775807,9223372036854775808,1.2345678901234567890]`, "[9223372036854775807,9223372036854775808,1.2345678901234567890]"},
		{`["a\/b","\u00e9\ud83d\ude00\q\x41","€ “x”"]`, `["a\/b","é😀A","\u20AC \u201Cx\u201D"]`},
		{`{"a":1,"a":2,"b":3,"a":4}`, "{a=4, b=3}"}, {``, ""}, {`null`, "null"},
	} {
		v, err := Parse(c.text)
		if got := text(t, v); err != nil || got != c.want {
			t.Errorf("%s: %s, %v; want %s", c.text, got, err, c.want)
		}
	}
	for _, text := range []string{`{"a":}`, `{"a" "b"}`, `"x`, `[1,2`, `}`, `{"a":[}`, `["\u00g0"]`,
		strings.Repeat("[", 500), strings.Repeat("9", 2000), `{"a":"b"`} {
		if v, err := Parse(text); err == nil {
			t.Errorf("%.40s is read as %v", text, v)
		}
	}
}

func TestMap(t *testing.T) {
	m := &Map{}
	for i := range 40 {
		m.Put(string(rune('A'+i)), i)
	}
	m.Put("C", "new")
	if got := m.Remove(Key{Value: "B", Text: "B"}); got != 1 || m.Len() != 39 {
		t.Errorf("removed %v, %d members left", got, m.Len())
	}
	if v, _ := m.Get("C"); v != "new" || m.Members()[1].Name != "C" {
		t.Errorf("C is %v, and %s second", v, m.Members()[1].Name)
	}
	if _, ok := m.Get("B"); ok {
		t.Error("B is still there")
	}
}

// A room that has held a document has enough memory for the next document of the same size.
func TestRoom(t *testing.T) {
	var r Room
	text := `{"a": [1, {"b": "c", "d": "e"}, "f"], "g": {"h": [true], "i": "j"}}`
	for range 3 {
		v, err := r.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := AppendJSON(nil, v, 1000); string(got) != strings.ReplaceAll(text, " ", "") {
			t.Errorf("AppendJSON = %s, %v; want the input without spaces", got, err)
		}
		r.Reset()
	}
	alone := testing.AllocsPerRun(100, func() { _, _ = Parse(text) })
	if n := testing.AllocsPerRun(100, func() { _, _ = r.Parse(text); r.Reset() }); n > alone-3 {
		t.Errorf("%v allocations, and %v without a room", n, alone)
	}
}

// FuzzParse checks that input accepted by encoding/json has the same meaning here, and that the result can
// be printed and parsed again.
func FuzzParse(f *testing.F) {
	for _, text := range []string{store, `[1.5e3,"\ud83d\ude00",{"":null}]`, `{a:b}`, `a=b`, `{"a":"b\`, `"\u00e9"`} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		v, err := Parse(text)
		if err != nil {
			if json.Valid([]byte(text)) && !strings.Contains(err.Error(), "more than") && !strings.Contains(err.Error(), "deeper") {
				t.Fatalf("Parse(%q) rejected valid JSON: %v", text, err)
			}
			return
		}
		printed, err := AppendJSON(nil, v, 1<<24)
		if err != nil {
			t.Fatal(err)
		}
		again, err := Parse(string(printed))
		if err != nil {
			t.Fatalf("%q is printed as %q: %v", text, printed, err)
		}
		if twice, _ := AppendJSON(nil, again, 1<<24); !bytes.Equal(printed, twice) {
			t.Fatalf("%q is printed as %q, then %q", text, printed, twice)
		}
	})
}

// FuzzPath checks that any path either compiles or returns an error, and that reading terminates.
func FuzzPath(f *testing.F) {
	for _, path := range []string{"$.store.book[?(@.p < $.e && !(@.t in ['A']))].t", "$..*", "$['a','b'][0:2][-1]", "$.l.sum()", "$[?(@.a =~ /x/i)]"} {
		f.Add(path)
	}
	document, err := Parse(store)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, path string) {
		p, err := Compile(path)
		if err != nil {
			return
		}
		budget := 10000
		if v, ok, err := p.Read(document, &budget); err == nil && ok {
			if _, err := AppendText(nil, v, 1<<24); err != nil {
				t.Fatal(err)
			}
		}
	})
}
