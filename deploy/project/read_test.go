package project

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/controlplane/apifile"
)

func read(t testing.TB, text string, values ...string) (*Files, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "p.yaml")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	parsed, _ := apifile.ParseValues(values)
	return Read([]string{name}, parsed)
}

func TestMistakesNameTheirLine(t *testing.T) {
	for text, want := range map[string]string{
		"from: a\nserver: {}\n":                                   `p.yaml:2:1: a project has no key "server"; the nearest is servers`,
		"servers:\n  a:\n    run: x\n    prot: 1":                 `p.yaml:4:5: a server has no key "prot"; the nearest is port`,
		"servers:\n  a: {port: 1}":                                "p.yaml:2:3: the server a needs the key run",
		"servers:\n  a: {run: x, port: 65536}":                    "p.yaml:2:21: port must be",
		"servers:\n  edge1: {run: x}":                             "p.yaml:2:3: the name edge1 selects",
		"servers:\n  a: {run: x}\n  a-1: {run: x}":                "p.yaml:3:3: the name a-1 clashes",
		"servers:\n  ../a: {run: x}":                              "p.yaml:2:3: a server's name",
		"servers:\n  a-1: {run: x}\n  a: {run: x}":                "p.yaml:3:3: the name a clashes",
		"servers:\n  a: {run: x, port: 0}":                        "port must be",
		"servers:\n  a: x":                                        "a server must be a map",
		"Parameters: {A: {Default: a}, B: {}, C: {}}\nResources:": "no default for B and C; add --var B=VALUE --var C=VALUE",
		"from: {a: b}":                                            "from must be one text",
		"load: [null]":                                            "load must be a name",
		"load: [[a]]":                                             "load must be a name",
		"load: /missing.yaml":                                     "open /missing.yaml",
		"from: a\nfrom: b":                                        "p.yaml:2:1: ",
		"servers: [a]":                                            "p.yaml:1:10: servers must map",
		"deploy: [a, b]":                                          "p.yaml:1:9: deploy must be one text",
		"load: [missing.yaml]":                                    "p.yaml:1:7: open ",
		"load: p.yaml":                                            "load takes only",
		"Resources:\n  F:\n    Type: AWS::Serverless::Function\n    Properties: {CodeUri: src}": "p.yaml:4:27: the local path src",
	} {
		if _, err := read(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestFileAsEditorsSaveIt(t *testing.T) {
	files, err := read(t, "\ufefffrom: shop\r\nservers:\r\n  a:\r\n    run: x $PORT\r\n    port: \"80\"\r\n    subnets: b\r\n")
	if err != nil {
		t.Fatal(err)
	}
	if s := files.servers[0]; files.From != "shop" || s.run != "x $PORT" || s.port != 80 || !slices.Equal(s.subnets, []string{"b"}) {
		t.Errorf("got %+v", files)
	}
}

func FuzzRead(f *testing.F) {
	f.Add("servers: {a: {run: x, port: 1, subnets: [a]}}")
	f.Add(`{"openapi": "3", "info": {"title": "a"}, "servers": ["vpce-12345678"]}`)
	f.Add("Resources: {A: {Type: AWS::Lambda::Function, Properties: {Code: a}}}")
	f.Fuzz(func(t *testing.T, text string) {
		if strings.Contains(text, "load") {
			t.Skip("the key could name any file")
		}
		r := reader{Files: &Files{}}
		if r.parse("p.yaml", []byte(text), true) != nil {
			return
		}
		for _, s := range r.servers {
			if s.run == "" || !filepath.IsLocal(s.name) {
				t.Errorf("accepted the server %+v", s)
			}
		}
	})
}

func TestURLVariables(t *testing.T) {
	system := &System{urls: map[string][]string{variableName("Pet store_URL"): {"https://a"}, variableName("2 shops_URL"): {"https://b", "https://c"}}}
	got := system.WithURLs([]string{"PET_STORE_URL=production", "_2_SHOPS_URL=production", "A=1"})
	if slices.Sort(got); !slices.Equal(got, []string{"A=1", "PET_STORE_URL=https://a"}) {
		t.Errorf("got %q", got)
	}
	if _, err := system.URL(); err == nil || !strings.Contains(err.Error(), "PET_STORE_URL") {
		t.Errorf("got %v, want an error that lists the variables", err)
	}
}

func TestKindsOfFiles(t *testing.T) {
	const function = "Resources: {F: {Type: AWS::Lambda::Function, Properties: {Code: %s}}, Untyped: {}}"
	for text, want := range map[string]string{
		"swagger: '2.0'":                         "project.definition",
		"AWSTemplateFormatVersion: '1'":          "project.template",
		"deploy: make":                           "project.Deployment",
		fmt.Sprintf(function, "s3://bucket/key"): "project.template",
		fmt.Sprintf(function, "!Ref Code"):       "project.template",
		fmt.Sprintf(function, "{ZipFile: a}"):    "project.template",
	} {
		if files, err := read(t, text); err != nil || fmt.Sprintf("%T", files.steps[0]) != want || files.HasServers() {
			t.Errorf("%s: got %+v and %v, want a %s", text, files, err, want)
		}
	}
}

func TestFilesThatClash(t *testing.T) {
	for _, c := range []struct{ first, second, name, want string }{
		{"openapi: '3'\ninfo: {title: a}", "openapi: '3'\ninfo: {title: a}", "b.yaml", "has the same title"},
		{"openapi: '3'\ninfo: {title: a}", "openapi: '3'\ninfo: {title: b}", "b.yaml", "<nil>"},
		{"Resources: {}", "Resources: {}", "a.json", "also becomes the stack a"},
		{"Resources: {}", "Resources: {}", "b.json", "<nil>"},
		{"servers: {a: {run: x}}", "servers: {a: {run: x}}", "b.yaml", "clashes"},
	} {
		r := reader{Files: &Files{}}
		err := cmp.Or(r.parse("a.yaml", []byte(c.first), true), r.parse(c.name, []byte(c.second), true))
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%q and %q in %s: got %v, want %s", c.first, c.second, c.name, err, c.want)
		}
	}
}
