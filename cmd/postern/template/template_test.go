package template

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// TestDoubts checks that misspelled members are reported even though the template is valid.
func TestDoubts(t *testing.T) {
	var out, errs bytes.Buffer
	cmd := evalCmd{File: "-"}
	text := "#if(false)$input.json('$.a[')$input.params('$.a[')#end#set($x = \"$util.escapeJavascript($input.json('$'))\")\n$input.params().path $input.Body"
	if err := cmd.Run(&cli.Globals{Stdin: strings.NewReader(text), Stdout: &out, Stderr: &errs}); err != nil {
		t.Fatal(err)
	}
	want := `warning: -: line 1, column 17: path "$.a[": a ] is missing, so calls fail here
warning: -: line 1, column 66: $util has no escapeJavascript with an argument, so the result is an empty string; it has escapeJavaScript, parseJson, urlEncode, urlDecode, base64Encode, base64Decode
warning: -: line 2, column 22: $input has no Body, so the result is an empty string; it has body, json, path, params, getBody
`
	if errs.String() != want {
		t.Errorf("got\n%swant\n%s", errs.String(), want)
	}
}

func TestEval(t *testing.T) {
	for _, c := range []struct{ name, template, request, output, want, wantErr string }{
		{"without a request", "\ufeff[$input.params('x')]\r\n", "", "text", "[]\r\n", ""},
		{"parameters", `$input.params('id') $input.params('accept') $input.params().querystring.n`,
			`{"path": {"id": 7}, "headers": {"Accept": "a/b"}, "query": {"n": true}}`, "text", "7 a/b true", ""},
		{"text as body", `$input.path('$').split('&')[1]`, `{"body": "a=1&b=2"}`, "text", "b=2", ""},
		{"no body", `$input.json('$')`, `{"body": null}`, "text", "{}", ""},
		{"context", `$context.identity.sourceIp $context.stage $context.requestTimeEpoch`,
			`{"context": {"identity": {"sourceIp": "10.0.0.1"}, "stage": "prod", "requestTimeEpoch": 1700000000000}}`, "text", "10.0.0.1 prod 1700000000000", ""},
		{"overrides", `#set($context.responseOverride.status = 404)#set($context.responseOverride.header.A = "b")x`, "", "json",
			`{"output":"x","response_override":{"status":404,"header":{"A":"b"}}}` + "\n", ""},
		{"mistake", "\n#if(true)", "", "text", "", "line 2, column 1: #if has no #end"},
		{"failure", "$input.path('$')[5]", `{"body": []}`, "text", "", "the list has 0 items"},
		{"unknown member", "x", `{"stage": "prod"}`, "text", "", `unknown field "stage"`},
		{"two requests", "x", `{} {}`, "text", "", "more than one request"},
		{"list as a parameter", "x", `{"query": {"a": ["b"]}}`, "text", "", `["b"] must be a string`},
	} {
		t.Run(c.name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "x.vtl")
			if err := os.WriteFile(file, []byte(c.template), 0o600); err != nil {
				t.Fatal(err)
			}
			cmd := evalCmd{File: file}
			if c.request != "" {
				cmd.Request = "-"
			}
			var out, errs bytes.Buffer
			err := cmd.Run(&cli.Globals{Output: c.output, Stdin: strings.NewReader(c.request), Stdout: &out, Stderr: &errs})
			if out.String() != c.want || (err == nil) != (c.wantErr == "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
				t.Errorf("%q, %v\nwant %q, %q", &out, err, c.want, c.wantErr)
			}
		})
	}
}
