package projectcheck

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"
)

func anyMethods(path string) (methods []string) { return expand("ANY " + path) }

func exampleReport() *Report {
	all := append(anyMethods("/{proxy+}"), "GET /orders", "POST /orders")
	return &Report{Stages: []Stage{{
		Name:    "orders/prod",
		Private: true,
		Methods: all,
		Access: []Access{
			{Caller: "function Worker", Verdict: "allowed", Methods: all, Names: []string{defaultName}},
			{Caller: "vpc app", Verdict: "allowed", Methods: all[:8], Names: []string{"api.example", defaultName}},
			{Caller: "vpc app", Verdict: "needs-credentials", Methods: all[8:], Names: []string{"api.example", defaultName}},
			{Caller: "vpc other", Verdict: "blocked", Methods: all, Command: "postern vpc why other"},
		},
	}}}
}

const exampleFile = header + `orders/prod:
  methods:
    - GET /orders
    - POST /orders
    - ANY /{proxy+}
  callers:
    function Worker: allowed
    vpc app:
      ANY /{proxy+}: allowed
      GET /orders: allowed
      POST /orders: with credentials
      by: api.example, default name
`

func TestMarshal(t *testing.T) {
	got, err := FileOf(exampleReport()).Marshal()
	if err != nil || string(got) != exampleFile {
		t.Errorf("got %v and the file\n%s\nwant\n%s", err, got, exampleFile)
	}
}

// causesOf returns the differences between the example report and a file.
func causesOf(t *testing.T, file File, err error) (causes []string) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	r := exampleReport()
	r.Expect("access.yaml", file)
	for _, f := range r.Open(Fault) {
		causes = append(causes, f.Cause)
	}
	return causes
}

func TestExpect(t *testing.T) {
	for _, c := range []struct{ old, edited, want string }{
		{"", "", ""},
		{"function Worker: allowed", "function Worker: {all methods: Allowed}\n    vpc other: no access", ""},
		{"GET /orders: allowed", "all methods: allowed", ""},
		{"api.example, default name", "default name,api.example", ""},
		{"    function Worker: allowed\n", "", "function Worker gains access to GET /orders, POST /orders, ANY /{proxy+}"},
		{"function Worker: allowed", "function Worker: allowed\n    vpc other: allowed", "vpc other loses access to"},
		{"with credentials", "allowed", `vpc app has other access to POST /orders: expected "allowed", found "with credentials".`},
		{"ANY /{proxy+}: allowed", "ANY /{proxy+}: allowed\n      delete /{proxy+}: no access", "vpc app gains access to DELETE /{proxy+}"},
		{"api.example, default name", "default name", "vpc app reaches the stage by other names"},
		{"  methods:", "  public: true\n  methods:", "The API is private"},
		{"  methods:", "  statements: [a]\n  methods:", "This statement is no longer listed"},
		{"orders/prod:", "orders/test: {methods: []}\norders/prod:", "The stage is expected, but it is not deployed."},
	} {
		file, err := ParseFile([]byte(strings.Replace(exampleFile, c.old, c.edited, 1)))
		causes := causesOf(t, file, err)
		if c.want == "" && len(causes) > 0 || c.want != "" && (len(causes) != 1 || !strings.HasPrefix(causes[0], c.want)) {
			t.Errorf("with %q: got the differences %q, want %q", c.edited, causes, c.want)
		}
	}
	if causes := causesOf(t, File{}, nil); !slices.Contains(causes, "The stage is deployed, but it is not expected.") {
		t.Errorf("got the differences %q from an empty file, want the new stage", causes)
	}
}

func TestSavedVariants(t *testing.T) {
	windows := strings.ReplaceAll(exampleFile, "\n", "\r\n")
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(windows)) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, text := range []string{windows, "\ufeff" + exampleFile, string(wide), exampleFile + "\n\n"} {
		name := filepath.Join(t.TempDir(), "access.yaml")
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		file, err := ReadFile(name)
		if causes := causesOf(t, file, err); len(causes) > 0 {
			t.Errorf("%.20q: got the differences %q", text, causes)
		}
	}
}

func TestInvalidFiles(t *testing.T) {
	for text, want := range map[string]string{
		"":                             "empty",
		"a/b:":                         "has no methods",
		"a/b: {caller: {}}":            `unknown key "caller"`,
		"a/b: {callers: {vpc a: yes}}": `1:24: unknown access "yes"`,
		"a/b: {callers: {vpc a: }}":    "has no value",
		"a/b: {}\na/b: {}":             `2:1: the key "a/b" is there twice`,
		"a/b: {}\n---\nc/d: {}":        "a second document",
		"---":                          "empty",
		"[a/b]":                        "a map of stages",
		"a/b: {public: maybe}":         "true or false",
		"a/b: {methods: GET /}":        "must be a list",
		"a/b: {methods: [[GET /]]}":    "must be a string",
		"a/b: {callers: [vpc a]}":      "must map each caller",
	} {
		if _, err := ParseFile([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", text, err, want)
		}
	}
}

func TestRepeatedStageIsReportedOnce(t *testing.T) {
	_, err := ParseFile([]byte(strings.Repeat("a/p: {methods: []}\n", 5000)))
	if err == nil || err.Error() != `2:1: the key "a/p" is there twice` {
		t.Errorf("got %.200v", err)
	}
}

func TestSavedNamesAreReadBack(t *testing.T) {
	for _, name := range []string{"“Shop”/prod", "– Shop/prod", "Shop\u00a0API/prod", "{Shop}/prod", "1e3", "yes"} {
		text, err := File{name: {Statements: []string{name}}}.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		file, err := ParseFile(text)
		if err != nil || file[name] == nil || !slices.Equal(file[name].Statements, []string{name}) {
			t.Errorf("%q: got %v, %v", name, file, err)
		}
	}
}

func FuzzParseFile(f *testing.F) {
	f.Add([]byte(exampleFile))
	f.Fuzz(func(t *testing.T, text []byte) {
		file, err := ParseFile(text)
		if err != nil {
			return
		}
		for name, stage := range file {
			if d := differences(stage, stage); len(d) > 0 {
				t.Errorf("%s differs from itself: %v", name, d)
			}
		}
	})
}
