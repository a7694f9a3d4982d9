package template

import (
	"encoding/json"
	"errors"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// values are the parameters and the context of a request.
type values struct {
	path, query, header map[string]string
	context             map[string]string
}

func (v values) place(from Place) map[string]string {
	return [...]map[string]string{v.path, v.query, v.header}[from]
}

func (v values) Parameter(from Place, name string) (string, bool) {
	value, ok := v.place(from)[name]
	return value, ok
}

func (v values) Names(from Place) []string { return slices.Sorted(maps.Keys(v.place(from))) }

func (v values) ContextValue(name string) (string, bool) {
	value, ok := v.context[name]
	return value, ok
}

func (v values) AuthorizerContext() map[string]string {
	return map[string]string{"principalId": "me", "claims.email": "a@b.c", "tenant": "blue"}
}

var example = values{
	path:   map[string]string{"id": "7", "same": "path"},
	query:  map[string]string{"q": "a b", "same": "query"},
	header: map[string]string{"Accept": "text/html", "X-Name": "n", "same": "header"},
	context: map[string]string{"stage": "prod", "requestId": "r-1", "identity.sourceIp": "10.0.0.1", "identity.vpceId": "vpce-1",
		"authorizer.principalId": "me", "authorizer.tenant": "blue", "authorizer.claims.email": "a@b.c", "error.messageString": `"no"`},
}

func input(body string) *Input {
	return &Input{Body: []byte(body), Parameters: example, Context: example, Overrides: &Overrides{},
		Variables: map[string]string{"host": "backend", "version": "v1"}}
}

func TestObjects(t *testing.T) {
	const body = `{"a": {"b": [1, "x/y", null]}, "s": "it's \"é\"", "n": 5}`
	for _, c := range []struct{ name, template, body, want string }{
		{"body", `$input.body`, body, body},
		{"json", `$input.json('$')`, body, `{"a":{"b":[1,"x/y",null]},"s":"it's \"é\"","n":5}`},
		{"json of a part", `$input.json('$.a.b[1]') $input.json("$.n") $input.json('$.a.b')`, body, `"x/y" 5 [1,"x/y",null]`},
		{"json that is missing", `$input.json('$.nope')`, body, `""`},
		{"quotes that are escaped twice", `{"n": $input.json(\"$.n\"), "p": "$input.params(\'id\')"}#if(\"\" == "")x#end`, body, `{"n": 5, "p": "7"}x`},
		{"path of a variable", `#set($k = "n")$input.path("$.$k")`, body, `5`},
		{"path and properties", `$input.path('$').a.b[1] $input.path('$.a').b.size()`, body, `x/y 3`},
		{"path that is missing", `[$input.path('$.nope')][$input.path('$.a.nope.x')]#if($input.path('$.nope') == "")empty#end`, body, `[][]empty`},
		{"change seen by json", `#set($body = $input.path('$'))#set($body.a = 1)$input.json('$')`, `{"a":0,"b":2}`, `{"a":1,"b":2}`},
		{"empty body", `$input.body $input.json('$') [$input.path('$')]`, ``, `{} {} []`},
		{"form", `#foreach($pair in $input.path('$').split('&'))#set($kv = $pair.split('='))$kv[0]:$kv[1];#end`, `a=1&b=2`, `a:1;b:2;`},
		{"form as json", `$input.json('$')`, `a=1&b=2`, `"a=1&b=2"`},

		{"params of a name", `$input.params('id') $input.params('q') $input.params('Accept') $input.params('same') [$input.params('nope')]`, ``, `7 a b text/html path []`},
		{"params of a place", `$input.params().header.get('X-Name') $input.params('same') $input.params().querystring.same`, ``, `n path query`},
		{"all params", `#foreach($type in $input.params().keySet())$type:#foreach($name in $input.params().get($type).keySet())$name#if($foreach.hasNext),#end#end;#end`, ``,
			`path:id,same;querystring:q,same;header:Accept,X-Name,same;`},
		{"params as text", `$input.params().querystring`, ``, `{q=a b, same=query}`},

		{"context", `$context.stage $context.identity.sourceIp $context.requestId [$context.nope] [$context.identity.nope]`, ``, `prod 10.0.0.1 r-1 [] []`},
		{"all of an authorizer", `$context.authorizer.keySet() $context.authorizer.get('tenant') $context.authorizer.claims.keySet()`, ``, `[claims, principalId, tenant] blue [email]`},
		{"context of an authorizer", `$context.authorizer.principalId $context.authorizer.claims.email $context.authorizer.claims['email']`, ``, `me a@b.c a@b.c`},
		{"context group", `$context.identity $context.identity.get("vpceId") #foreach($k in $context.identity.keySet())$k #end`, ``,
			`{sourceIp=10.0.0.1, vpceId=vpce-1} vpce-1 sourceIp vpceId `},
		{"context in a text", `#set($s = "s: $context.stage")$s ${context.stage}x "$context.error.messageString"`, ``, `s: prod prodx ""no""`},

		{"stage variables", `$stageVariables.host ${stageVariables['version']} $stageVariables.get("host") [$stageVariables.nope] $stageVariables`, ``,
			`backend v1 backend [] {host=backend, version=v1}`},

		{"escapeJavaScript", `$util.escapeJavaScript($input.path('$.s'))`, body, `it\'s \"\u00E9\"`},
		{"escapeJavaScript for JSON", `$util.escapeJavaScript($input.json('$.s')).replaceAll("\\'","'")`, body, `\"it's \\\"\u00E9\\\"\"`},
		{"escapeJavaScript of a path", `$util.escapeJavaScript("a/b	😀")`, ``, `a\/b\t\uD83D\uDE00`},
		{"parseJson", `#set($o = $util.parseJson('{"x": [1, {"y": "z"}]}'))$o.x[1].y $o`, ``, `z {x=[1,{"y":"z"}]}`},
		{"urlEncode", `$util.urlEncode("a b&c=é/~*") $util.urlDecode("a+b%26c%3d%C3%a9")`, ``, `a+b%26c%3D%C3%A9%2F%7E* a b&c=é`},
		{"base64", `$util.base64Encode("Hello é") $util.base64Decode("SGVsbG8gw6k=") $util.base64Decode("YQ")`, ``, `SGVsbG8gw6k= Hello é a`},
		{"unknown", `[$util.toJson($input.body)][$util.time.nowISO8601()][$input.nope.x()]`, ``, `[][][]`},
		{"object in a list", `#set($l = [$context.identity, $stageVariables])$l`, ``, `[{sourceIp=10.0.0.1, vpceId=vpce-1}, {host=backend, version=v1}]`},
	} {
		t.Run(c.name, func(t *testing.T) {
			got, err := render(c.template, input(c.body))
			if err != nil || got != c.want {
				t.Errorf("%s\nrenders %q, %v\nwant    %q", c.template, got, err, c.want)
			}
		})
	}
}

func TestOverrides(t *testing.T) {
	in := input(`{"id": 9, "o": {"k": "v"}}`)
	const request = `#set($context.requestOverride.path.id = $input.path('$.id'))#set($context.requestOverride.header.X-New = "a$context.stage")` +
		`#set($context.requestOverride.header["X-Other"] = 'b')#set($context.requestOverride.querystring.q = true)` +
		`#set($context.requestOverride.path.object = $input.path('$.o'))$context.requestOverride.path.id`
	if got, err := render(request, in); err != nil || got != "9" {
		t.Fatalf("request template: %q, %v", got, err)
	}
	const response = `#set($context.responseOverride.status = 418)#set($context.responseOverride.header.X-Tea = "pot")` +
		`$context.requestOverride.path.object.k $context.responseOverride.status`
	if got, err := render(response, in); err != nil || got != "v 418" {
		t.Fatalf("response template: %q, %v", got, err)
	}
	o := in.Overrides
	for _, c := range []struct {
		name string
		got  []Override
		want string
	}{
		{"path", o.Path, "id=9 object={k=v}"}, {"query", o.Query, "q=true"},
		{"header", o.Header, "X-New=aprod X-Other=b"}, {"response header", o.ResponseHeader, "X-Tea=pot"},
	} {
		var got []string
		for _, o := range c.got {
			got = append(got, o.Name+"="+o.Value)
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	if o.Status != 418 {
		t.Errorf("status %d, want 418", o.Status)
	}
	if _, err := render(response, in); err == nil || !strings.Contains(err.Error(), "second time") {
		t.Errorf("a second override of the status: %v", err)
	}
	for _, status := range []string{`"404"`, "99", "600", "4.5"} {
		in := input("")
		if _, err := render("#set($context.responseOverride.status = "+status+")", in); err != nil || in.Overrides.Status != 0 {
			t.Errorf("status %s: %d, %v; want none", status, in.Overrides.Status, err)
		}
	}
}

// TestMistakes checks that errors give the position and say what to write instead.
func TestMistakes(t *testing.T) {
	for _, c := range []struct{ template, want string }{
		{"{\n  #if($a == 1)x\n}", "line 2, column 3: #if has no #end"},
		{"a\n#end", `line 2, column 1: #end belongs to no #if`},
		{"#foreach($x in [1])#else#end", "#else belongs to no #if"},
		{"#if $a x #end", "write #if($a == $b)"},
		{"#set($a = 5", "a ) is missing at the end of #set: the template ends here"},
		{"#set(a = 5)", "write #set($name = value)"},
		{"#set($a.b() = 5)", "can't set the result of a method"},
		{"#set($a == 5)", "needs one = after the variable"},
		{"#set($context = 5)", "$context can't be replaced"},
		{"#set($i = $i + 1 -1)", "write a blank after the minus sign"},
		{"#if($a == null)#end", `compare with an empty string`},
		{"#set($a = 'x)", "column 11: the text has no closing '"},
		{`#set($m = {a: 1})`, "names in a map need quotes"},
		{`#set($m = {"a" 1})`, "a colon is missing"},
		{`#set($l = [1 2])`, "a comma or ] is missing"},
		{"#foreach($x)#end", "write #foreach($item in $list)"},
		{"$input.path('$.a' + 'b')", "#set a variable before"},
		{"price$a[USD]", "write ${name}["},
		{"${context.stage", "a } is missing after ${context"},
		{"#[[ x", "write ]]# after it"},
		{"#parse('x.vm')", "#parse isn't available"},
		{`#set($s = "#if(true)x")`, "column 12: #if has no #end"},
		{strings.Repeat("#if(true)", 200), "nested deeper than 100 levels"},
		{"#set($a = " + strings.Repeat("(", 200), "nested deeper than 100 levels"},
		{"#set($a = " + strings.Repeat("!", 200), "nested deeper than 100 levels"},
		{strings.Repeat("x", MaxTemplate+1), "at most 307200 are allowed"},
	} {
		_, err := Parse(c.template)
		var e *Error
		if !errors.As(err, &e) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60q: %v, want %q", c.template, err, c.want)
		}
	}
}

// TestLimits checks that untrusted templates terminate, and that their errors give the reason.
func TestLimits(t *testing.T) {
	long := "#set($s = 'xxxxxxxxxxxxxxxx')#foreach($i in [1..40])#set($s = \"$s$s\")#end"
	for _, c := range []struct{ name, template, want string }{
		{"nested loops", "#foreach($a in [1..1000])#foreach($b in [1..1000])#foreach($c in [1..1000])x#end#end#end", "steps"},
		{"long text", strings.ReplaceAll(long, "1..40", "1..25"), "steps"},
		{"long sum", strings.ReplaceAll(long, `"$s$s"`, "$s + $s"), "is longer than 10485760 bytes"},
		{"long output", "#foreach($a in [1..1000])#foreach($b in [1..1000])" + strings.Repeat("x", 100) + "#end#end", "is longer than 10485760 bytes"},
		{"recursion", "#define($d)$d#end$d", "more than 20 levels deep"},
		{"recursive block", "#define($d)$d#end$d", "more than 20 levels deep"},
		{"map in itself", `#set($m = {})#set($m.a = $m)$m`, "too deeply nested"},
		{"list in itself", `#set($l = [])#set($x = $l.add($l))$l.equals($l)`, "too deeply nested"},
		{"map that doubles", `#set($m = {"a": 1})#foreach($i in [1..50])#set($m = {"a": $m, "b": $m})#end$m`, "too long or too deeply"},
		{"list that doubles", `#set($l = [1..1000])#foreach($i in [1..50])#set($x = $l.addAll($l))#end`, "steps"},
		{"large number", `#set($n = 99999999999)#foreach($i in [1..50])#set($n = $n * $n)#end`, "more than 4096 bits"},
		{"long range", `#set($l = [1..999999999])`, "the range has more than"},
		{"path that visits much", `#set($r = $input.path('$'))#set($r.x = $r)$input.path('$..nope')`, "visits too many values"},
		{"text out of range", `#set($s = "ab")$s.substring(3)`, "line 1, column 18: the text has 2 characters"},
		{"list out of range", `#set($s = [1, 2])$s[2]`, "the list has 2 items, and none at index 2"},
		{"broken body", `$input.json('$')`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			tpl, err := Parse(c.template)
			if err != nil {
				t.Fatal(err)
			}
			steps := 100_000 // the test is quicker with fewer
			if strings.Contains(c.want, "bytes") {
				steps = MaxSteps
			}
			_, err = tpl.render(nil, input(`{"a": [1, 2]}`), steps)
			if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
				t.Errorf("%.80s: %v, want %q", c.template, err, c.want)
			}
		})
	}
	if got, err := render("#foreach($i in [1..2000])#set($n = $foreach.count)#end$n", input("")); got != "1000" || err != nil {
		t.Errorf("a loop of 2000 rounds: %q, %v; want it to end after 1000", got, err)
	}
	if _, err := render("$input.path('$.a')", input(`{"a": `)); err == nil || !strings.Contains(err.Error(), "the body can't be read as JSON") {
		t.Errorf("broken body: %v", err)
	}
}

// TestRecorded renders the templates whose output was recorded on AWS.
func TestRecorded(t *testing.T) {
	type step struct {
		Calls []struct {
			Operation string
			Params    struct {
				PathPart          string
				ResponseTemplates map[string]string
			}
			URL  string
			Body json.RawMessage
		}
		Answer json.RawMessage
	}
	data, err := os.ReadFile("../../../test/conformance/testdata/recorded/invocation.json")
	if err != nil {
		t.Fatal(err)
	}
	var sequences map[string]struct{ Steps []step }
	if err := json.Unmarshal(data, &sequences); err != nil {
		t.Fatal(err)
	}
	const name = "apigateway/test_apigateway_common.py::TestApiGatewayCommon::test_input_path_template_formatting"
	templates, path, compared := make(map[string]string), "", 0
	for _, s := range sequences[name].Steps {
		for _, c := range s.Calls {
			switch c.Operation {
			case "CreateResource":
				path = c.Params.PathPart
			case "PutIntegrationResponse":
				templates[path] = c.Params.ResponseTemplates["application/json"]
			case "":
				var want string
				if json.Unmarshal(s.Answer, &want) != nil {
					want = string(s.Answer)
				}
				// The backend returns the request's body in the member json.
				got, err := render(templates[c.URL[strings.LastIndexByte(c.URL, '/')+1:]], input(`{"json":`+string(c.Body)+`}`))
				if err != nil || got != want {
					t.Errorf("%s: %q, %v; AWS answered %q", c.URL, got, err, want)
				}
				compared++
			}
		}
	}
	if compared < 12 {
		t.Errorf("only %d answers were compared", compared)
	}
}

func TestLiteral(t *testing.T) {
	for text, want := range map[string]bool{"": true, `{"statusCode": 200}`: true, "cost: $5 #1": true, `\x`: true, "## comment\nx": true,
		"$a": false, "#set($a = 1)": false, "#[[$a]]#": true, `\$a`: true} {
		tpl, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		literal, ok := tpl.Literal()
		out, err := tpl.Render([]byte("<"), input(""))
		if ok != want || err != nil || ok && "<"+literal != string(out) {
			t.Errorf("%q: literal %q, %t; renders %q, %v", text, literal, ok, out, err)
		}
	}
}

// TestConcurrent renders one template in many goroutines, for the race detector.
func TestConcurrent(t *testing.T) {
	tpl, err := Parse(`#define($d)$context.stage#end#foreach($i in $input.path('$.l'))[$i]$d#set($t = "$!t$i")#end$t`)
	if err != nil {
		t.Fatal(err)
	}
	var group sync.WaitGroup
	for range 8 {
		group.Go(func() {
			for range 50 {
				if out, err := tpl.Render(nil, input(`{"l":[1,2]}`)); err != nil || string(out) != "[1]prod[2]prod12" {
					t.Errorf("Render = %q, %v; want [1]prod[2]prod12", out, err)
				}
			}
		})
	}
	group.Wait()
}

// A document's memory is reused for the next rendering, unless an override retains part of the document.
func TestOverridesOutliveTheDocument(t *testing.T) {
	first := input(`{"a": {"name": "first", "list": ["x", {"y": "z"}]}}`)
	render := func(text string, in *Input) string {
		t.Helper()
		tpl, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		out, err := tpl.Render(nil, in)
		if err != nil {
			t.Fatal(err)
		}
		return string(out)
	}
	render(`#set($context.requestOverride.path.kept = $input.path('$.a'))`, first)
	for range 10 {
		render(`$input.path('$').a.name`, input(`{"a": {"name": "later", "list": ["p", {"y": "q"}]}}`))
	}
	if got := render(`$context.requestOverride.path.kept`, first); got != `{name=first, list=["x",{"y":"z"}]}` {
		t.Errorf("the override is %v, want the first request's value", got)
	}
}
