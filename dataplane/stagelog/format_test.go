package stagelog

import (
	"encoding/json"
	"encoding/xml"
	"strings"
	"testing"
	"unicode/utf8"
)

func values(m map[string]string) func(string) (string, bool) {
	return func(name string) (string, bool) { v, ok := m[name]; return v, ok }
}

func TestFormat(t *testing.T) {
	value := values(map[string]string{
		"requestId": "r1", "status": "200", "identity.sourceIp": "10.0.0.1", "path": "/prod/a", "authorizer.x-tenant": "blue",
		"identity.userAgent": "a\"b\\c\n\x1b[2J<&", "error.messageString": `"no \"way\""`,
	})
	for _, test := range []struct{ name, format, want string }{
		{"CLF", `$context.identity.sourceIp $context.identity.caller [$context.requestTime]"$context.path" $context.status`, `10.0.0.1 - [-]"/prod/a" 200`},
		{"JSON", `{"id":"$context.requestId","agent":"$context.identity.userAgent"}`, `{"id":"r1","agent":"a\"b\\c\n\u001b[2J<&"}`},
		{"CSV", `$context.requestId,$context.status,$context.nothing`, `r1,200,-`},
		{"XML", ` <r id="$context.requestId"><a>$context.identity.userAgent</a></r>`, ` <r id="r1"><a>a&#34;b\c  [2J&lt;&amp;</a></r>`},
		{"adjacent", `$context.status$context.status-$context.status.`, `200200-200.`},
		{"names of users", `$context.authorizer.x-tenant-$context.status`, `blue-200`},
		{"a string with its quotes", `{"m":$context.error.messageString}`, `{"m":"no \"way\""}`},
		{"no variables", `$contex $context. $input.body`, `$contex $context. $input.body`},
		{"line break at the end", "$context.requestId\r\n", `r1`},
		{"empty", "", ""},
	} {
		if got := string(CompileFormat(test.format).Append(nil, value)); got != test.want {
			t.Errorf("%s:\ngot  %s\nwant %s", test.name, got, test.want)
		}
	}
}

// Whatever a client sends, its value remains a single value on a single line.
func FuzzFormat(f *testing.F) {
	f.Add("curl/8", "$context.a")
	f.Add("\"}\n{\"forged\":\"", "$context.b-")
	f.Add("</a><a>]]>\u2028\xff", "x$context..")
	f.Fuzz(func(t *testing.T, v, format string) {
		value := values(map[string]string{"a": v})
		line := CompileFormat(`{"a":"$context.a"}`).Append(nil, value)
		var object map[string]string
		if err := json.Unmarshal(line, &object); err != nil || object["a"] != strings.ToValidUTF8(v, "\ufffd") && utf8.ValidString(v) {
			t.Errorf("%q became %s: %v", v, line, err)
		}
		var element struct {
			A []string `xml:"a"`
		}
		if line = CompileFormat(`<r><a>$context.a</a></r>`).Append(nil, value); utf8.ValidString(v) && !strings.ContainsAny(v, "\ufffe\uffff") {
			if err := xml.Unmarshal(line, &element); err != nil || len(element.A) != 1 {
				t.Errorf("%q became %s: %v", v, line, err)
			}
		}
		if strings.ContainsAny(string(line), "\r\n\u2028") {
			t.Errorf("%q became several lines", v)
		}
		if !strings.ContainsAny(format, "\r\n") && strings.Contains(string(CompileFormat(format).Append(nil, value)), "\n") {
			t.Errorf("the format %q has several lines", format)
		}
	})
}
