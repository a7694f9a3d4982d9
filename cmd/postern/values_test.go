//go:build !race

// These tests start no goroutines, and take minutes under the race detector.

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// samples are values that people write, or that YAML reads as another type.
var samples = []string{
	"60", "60s", "1m30s", "0", "0s", "-1", "1.5", "1e3", "0x10", "0o17", "010", "1_000", "012345678901", "123456789012", "18446744073709551615",
	"99999999999999999999", "true", "True", "false", "yes", "no", "on", "off", "null", "~", "2026-01-02", "2026-01-02T03:04:05Z", "12:30:45", ".inf", ".nan",
	"a", "a,b", "10.0.0.0/8", "127.0.0.1:1", "http://127.0.0.1:1", "corp:ttl-min=300,negative-ttl=5", `C:\lab`, "edges,dns", "json", "", " a ",
}

// given returns a command line with the given arguments and any other arguments that the command requires.
func given(command *kong.Node, except string, more ...string) []string {
	args := append(strings.Fields(command.FullPath())[1:], more...)
	for _, flag := range command.Flags {
		if flag.Required && flag.Name != except {
			args = append(args, "--"+flag.Name+"=x")
		}
	}
	for _, p := range command.Positional {
		value := "x"
		if p.Enum != "" {
			value, _, _ = strings.Cut(p.Enum, ",")
		}
		if p.Target.Type() == reflect.TypeFor[time.Duration]() {
			value = "1s"
		}
		switch p.Tag.Type {
		case "existingfile":
			value = "values_test.go"
		case "existingdir":
			value = "."
		}
		args = append(args, value)
	}
	return args
}

func unset(t *testing.T, name string) {
	t.Helper()
	if err := os.Unsetenv(name); err != nil {
		t.Fatal(err)
	}
}

// parserForFlag returns a parser that knows only the top-level commands which a flag's name or variables can affect.
// Each parse visits every flag that the parser knows, so such a parser is many times faster than the complete one.
func parserForFlag(t *testing.T, model *kong.Application, flag *kong.Flag) *kong.Kong {
	t.Helper()
	isRelated := func(other *kong.Flag) bool {
		sharesVariable := slices.ContainsFunc(other.Envs, func(name string) bool { return slices.Contains(flag.Envs, name) })
		return sharesVariable || other.Name == flag.Name || slices.Contains(other.Aliases, flag.Name)
	}
	var isAffected func(*kong.Node) bool
	isAffected = func(n *kong.Node) bool {
		return slices.ContainsFunc(n.Flags, isRelated) || slices.ContainsFunc(n.Children, isAffected)
	}
	var fields []reflect.StructField
	for field := range reflect.TypeFor[commands]().Fields() {
		command := model.Children[field.Index[0]]
		if slices.Contains(model.Flags, flag) || isAffected(command) {
			fields = append(fields, field)
		}
	}
	parser, err := cli.Parser(reflect.New(reflect.StructOf(fields)).Interface())
	if err != nil {
		t.Fatal(err)
	}
	return parser
}

// TestOneMeaning checks, for every flag of every command, that a value means the same on the command line,
// in an environment variable and in a configuration file. All three must yield the same value, or reject it
// for the same reason.
func TestOneMeaning(t *testing.T) {
	for _, name := range os.Environ() {
		if name, _, _ = strings.Cut(name, "="); strings.HasPrefix(name, "POSTERN_") || strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
			unset(t, name)
		}
	}
	file := filepath.Join(t.TempDir(), "c.yaml")
	source := regexp.MustCompile(` \((from envar .*|` + regexp.QuoteMeta(file) + `:\d+:\d+)\)$|^--[^ ]*: `)

	parser, err := cli.Parser(&commands{})
	if err != nil {
		t.Fatal(err)
	}
	// read returns what a flag holds after parsing.
	read := func(parser *kong.Kong, name string, args []string) string {
		parsed, err := parser.Parse(args)
		if err != nil {
			return "error: " + source.ReplaceAllString(source.ReplaceAllString(err.Error(), ""), "")
		}
		flags := parsed.Flags()
		v := flags[slices.IndexFunc(flags, func(f *kong.Flag) bool { return f.Name == name })].Target
		switch {
		case v.Kind() == reflect.Pointer && !v.IsNil():
			v = v.Elem()
		case v.Kind() == reflect.Slice && v.Len() == 0:
			return "an empty list"
		}
		if text, ok := v.Interface().(fmt.Stringer); ok && v.Kind() == reflect.Map {
			return text.String() // it may hold pointers
		}
		return fmt.Sprintf("%#v", v)
	}
	// After the first flag of a type, each flag gets one in stride of the values.
	// Under -short, only the first flag of each type is tried, also with one in stride of the values.
	const stride = 5
	flags, accepted := 0, 0
	seen := map[string]bool{}
	for _, command := range append(parser.Model.Leaves(false), parser.Model.Node) {
		for _, flag := range command.Flags {
			leaf := command
			if command == parser.Model.Node {
				leaf = parser.Model.Leaves(false)[0]
			}
			// Flags of the same name, type and variable are the same flag.
			key := fmt.Sprint(flag.Name, flag.Target.Type(), flag.Envs, flag.Enum)
			if seen[key] || flag.Name == "help" || flag.Name == "version" || flag.Name == "config" {
				continue
			}
			seen[key] = true
			// Flags of one type differ in little more than their limits.
			kind := fmt.Sprint(flag.Target.Type(), flag.Enum, flag.Tag.Sep)
			if seen[kind] && testing.Short() {
				continue
			}
			flags++
			smaller := parserForFlag(t, parser.Model, flag)
			values := samples
			if flag.Target.Kind() == reflect.String && flag.Enum == "" {
				// Strings need only the samples that YAML would read as another type.
				values = samples[10:24]
			}
			for i, value := range values {
				if (seen[kind] || testing.Short()) && i%stride != flags%stride {
					continue
				}
				want := read(smaller, flag.Name, given(leaf, flag.Name, "--"+flag.Name+"="+value))
				if !strings.HasPrefix(want, "error") {
					accepted++
				}
				if len(flag.Envs) > 0 {
					t.Setenv(flag.Envs[0], value)
					got := read(smaller, flag.Name, given(leaf, flag.Name))
					unset(t, flag.Envs[0])
					if got != want {
						t.Errorf("%s --%s=%s: %s, but in %s: %s", leaf.FullPath(), flag.Name, value, want, flag.Envs[0], got)
					}
				}
				written := value
				if value == "" || value == "null" || value == "~" || strings.TrimSpace(value) != value {
					written = "'" + value + "'" // without a value, or with white space around it
				}
				if err := os.WriteFile(file, []byte(flag.Name+": "+written+"\n"), 0o600); err != nil {
					t.Fatal(err)
				}
				if got := read(smaller, flag.Name, given(leaf, flag.Name, "--config", file)); got != want {
					t.Errorf("%s --%s=%s: %s, but in a file: %s", leaf.FullPath(), flag.Name, value, want, got)
				}
			}
			seen[kind] = true
		}
	}
	minFlags := 60
	if testing.Short() {
		minFlags = 10
	}
	if flags < minFlags || accepted < flags {
		t.Errorf("%d flags were looked at, and %d values accepted", flags, accepted)
	}
}

// TestConfigurationFiles checks that a file means the same in every encoding, and that invalid content
// causes an error with its position and a suggested fix.
func TestConfigurationFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.yaml")
	edge := func(text string) (*commands, error) {
		t.Helper()
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return parse(t, "edge", "--config", file)
	}
	const good = "# Zürich\r\nid: 007\r\ndata: 'on'\r\nservers:\r\n  - 127.0.0.1:1\r\n  - 127.0.0.1:2\r\nmax-staleness: 60s\r\n"
	wide := "\xff\xfe"
	for _, u := range utf16.Encode([]rune(good)) {
		wide += string([]byte{byte(u), byte(u >> 8)})
	}
	for name, text := range map[string]string{"CRLF": good, "LF": strings.ReplaceAll(good, "\r", ""), "a mark": "\ufeff" + good, "UTF-16": wide} {
		c, err := edge(text)
		if err != nil || c.Edge.ID != "007" || c.Edge.Data != "on" || c.Edge.MaxStaleness != time.Minute || len(c.Edge.Servers) != 2 || c.Edge.Servers[1] != "127.0.0.1:2" {
			t.Errorf("%s: parsed edge = %+v, %v; want the values of the file", name, c.Edge, err)
		}
	}
	t.Setenv("POSTERN_CONFIG", file)
	if _, err := edge(good); err != nil {
		t.Error(err)
	}
	if c, err := parse(t, "edge"); err != nil || c.Edge.ID != "007" {
		t.Errorf("POSTERN_CONFIG: %+v, %v", c.Edge, err)
	}
	unset(t, "POSTERN_CONFIG")
	for text, want := range map[string]string{
		"max-staleness: 60":               `:1:16)`,
		"max-staleness: 60 ":              `"60" has no unit; write 60s for seconds`,
		"\nmax_staleness: 60s":            `c.yaml:2:16: unknown key "max_staleness"; did you mean max-staleness?`,
		"staleness: 60s":                  "did you mean max-staleness?",
		"zzz: 1":                          `unknown key "zzz"`,
		"max-staleness:":                  "max-staleness has no value",
		"id: ~":                           "id has no value",
		"id: [a, b]":                      "must be a single value, not a list",
		"id: {a: b}":                      "not a mapping",
		"dns:\n  speed: 60":               "not a mapping",
		"servers: [[a]]":                  "must be a value, not a list",
		"servers: []":                     "is an empty list",
		"id: a\nid: b":                    `"id"`,
		"config: other.yaml":              "can't be set in a file",
		"- id: a":                         "must be lines of KEY: VALUE",
		"id: Z\xfcrich":                   "1:6: the byte 0xfc is not UTF-8",
		"id: a\n---\ndata: b":             "a second document",
		"id: a\ndata: b\nservers: c\nx\"": "c.yaml",
	} {
		if c, err := edge(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q in the error; %+v", text, err, want, c.Edge)
		}
	}
}
