package main

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// parse parses arguments as run does, without running anything.
func parse(t *testing.T, args ...string) (*commands, error) {
	t.Helper()
	c := &commands{}
	parser, err := cli.Parser(c)
	if err != nil {
		t.Fatal(err)
	}
	_, err = parser.Parse(args)
	return c, err
}

// TestDeployedConfigurations checks that the commands accept the files under deploy/
// completely: every key and every value.
func TestDeployedConfigurations(t *testing.T) {
	files, err := filepath.Glob("../../deploy/local/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no configuration files: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		first, _, _ := strings.Cut(string(text), "\n")
		m := regexp.MustCompile(`^# postern (\w+) --config `).FindStringSubmatch(first)
		if m == nil {
			t.Errorf("%s does not begin with the command that reads it", file)
			continue
		}
		c, err := parse(t, m[1], "--config", file)
		if err != nil {
			t.Errorf("parsing the configuration %s failed: %v", file, err)
			continue
		}
		id := map[string]string{"server": c.Server.ID, "edge": c.Edge.ID, "dns": c.DNS.Serve.ID}[m[1]]
		if want := strings.TrimSuffix(filepath.Base(file), ".yaml"); id != want {
			t.Errorf("%s: id %q, want %q", file, id, want)
		}
	}
}

// TestPrecedence: a flag wins over the environment, which wins over the file.
func TestPrecedence(t *testing.T) {
	file := filepath.Join(t.TempDir(), "c.yaml")
	if err := os.WriteFile(file, []byte("nodes: 1\nedges: 7\napi: http://127.0.0.1:1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := parse(t, "dev", "--config", file)
	if err != nil || c.Dev.Nodes != 1 || c.Dev.Edges != 7 {
		t.Errorf("from the file: %d nodes, %d edges, %v", c.Dev.Nodes, c.Dev.Edges, err)
	}
	t.Setenv("POSTERN_EDGES", "5")
	if c, err = parse(t, "dev", "--config", file); err != nil || c.Dev.Edges != 5 {
		t.Errorf("with the environment: %d edges, %v", c.Dev.Edges, err)
	}
	if c, err = parse(t, "dev", "--config", file, "--edges", "3"); err != nil || c.Dev.Edges != 3 {
		t.Errorf("with a flag: %d edges, %v", c.Dev.Edges, err)
	}
	if err := os.WriteFile(file, []byte("dns-sped: 60\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err = parse(t, "dev", "--config", file); err == nil || !strings.Contains(err.Error(), `"dns-sped"`) {
		t.Errorf("an unknown key = %v, want an error that names it", err)
	}
}

// TestHelpTeaches checks that the help of every user-facing command has an example near its beginning.
func TestHelpTeaches(t *testing.T) {
	const maxIntroWords = 90
	c := &commands{}
	parser, err := cli.Parser(c)
	if err != nil {
		t.Fatal(err)
	}
	leaves := 0
	var visit func(n *kong.Node)
	visit = func(n *kong.Node) {
		if n.Leaf() && n.Type == kong.CommandNode && !n.Hidden {
			leaves++
			intro, examples, _ := strings.Cut(n.Detail, "Example")
			if !strings.Contains(examples, "postern ") {
				t.Errorf("`postern %s --help` shows no example", n.Path())
			}
			if words := len(strings.Fields(intro)); words > maxIntroWords {
				t.Errorf("`postern %s --help` has %d words before its examples, want at most %d", n.Path(), words, maxIntroWords)
			}
		}
		for _, child := range n.Children {
			visit(child)
		}
	}
	visit(parser.Model.Node)
	if leaves < 10 {
		t.Errorf("%d commands were looked at", leaves)
	}
}

// TestModelOfOneCommand checks that a parser that knows only the command which is called
// gives the same help as one that knows all commands.
func TestModelOfOneCommand(t *testing.T) {
	of := reflect.TypeFor[commands]()
	for i := range of.NumField() {
		name := cmp.Or(of.Field(i).Tag.Get("name"), strings.ToLower(of.Field(i).Name))
		if name == "help" { // which stands for --help
			continue
		}
		help := func(args ...string) string {
			var out bytes.Buffer
			if code := run(t.Context(), append(args, name, "--help"), &out, &out); code != cli.ExitDid {
				t.Errorf("postern %q: exit code %d", args, code)
			}
			return out.String()
		}
		one, all := help(), help("--output", "text") // the flag comes before the command
		if one != all || !strings.Contains(one, "postern "+name) {
			t.Errorf("help of %s by itself:\n%s\namong all commands:\n%s", name, one, all)
		}
	}
}

// TestExitCodes checks that the exit code is 2 for bad usage and 1 for a failure, and
// that errors go to standard error, as JSON if requested.
func TestExitCodes(t *testing.T) {
	for _, c := range []struct {
		args []string
		code cli.ExitCode
		want string
	}{
		{[]string{"bogus"}, cli.ExitUsage, "unexpected argument bogus"},
		{[]string{"wait"}, cli.ExitUsage, "--index N or --latest must be given"},
		{[]string{"dev", "--nodes", "2"}, cli.ExitUsage, "--nodes 2: must be 1, 3 or 5"},
		{[]string{"dev", "--nodes"}, cli.ExitUsage, "--nodes needs a value"},
		{[]string{"dev", "--nodes", "two"}, cli.ExitUsage, `--nodes: "two" is not a whole number`},
		{[]string{"dev", "--dns-speed", "fast"}, cli.ExitUsage, `--dns-speed: "fast" is not a number`},
		{[]string{"wait", "--index", "last"}, cli.ExitUsage, `--index: "last" is not a whole number from 0 on`},
		{[]string{"dev", "--log-level", "loud"}, cli.ExitUsage, `"error" but got "loud"`},
		{[]string{"server", "--id", "n1", "--data", t.TempDir(), "--peers", "nonsense"}, cli.ExitUsage, "must be ID=HOST:PORT"},
		{[]string{"status", "--api", "ftp://x"}, cli.ExitUsage, "--api"},
		{[]string{"status", "--api", "http://127.0.0.1:1,https://127.0.0.1:2"}, cli.ExitUsage, "all URLs must be http"},
		{[]string{"status", "--api", "http://127.0.0.1:1"}, cli.ExitCouldNot, "is a cluster running?"},
		{[]string{"status", "--api", "http://127.0.0.1:1", "-o", "json"}, cli.ExitCouldNot, `{"error":{"kind":"could_not"`},
	} {
		var stdout, stderr bytes.Buffer
		if code := run(t.Context(), c.args, &stdout, &stderr); code != c.code {
			t.Errorf("postern %s: exit %d, want %d", strings.Join(c.args, " "), code, c.code)
		}
		if !strings.Contains(stderr.String(), c.want) || stdout.Len() > 0 {
			t.Errorf("postern %s: stderr %q, want %q in it; stdout %q", strings.Join(c.args, " "), stderr.String(), c.want, stdout.String())
		}
	}
}

// Environment variables cover settings and addresses, but not the arguments of a single call. For example,
// POSTERN_FOR would be a kind of place for one command and a duration for another.
func TestEnvironment(t *testing.T) {
	for name, value := range map[string]string{"FOR": "dns", "NAME": "x", "INDEX": "7", "VERSION": "1", "API": "http://127.0.0.1:1", "DNS_SPEED": "60"} {
		t.Setenv("POSTERN_"+name, value)
	}
	c, err := parse(t, "wait", "--latest")
	if err != nil || len(c.Wait.For) != 2 || c.Wait.Index != 0 || c.Wait.API[0] != "http://127.0.0.1:1" {
		t.Errorf("parsed wait = %+v, %v; want two targets, no index and the API http://127.0.0.1:1", c.Wait, err)
	}
	if c, err = parse(t, "dev"); err != nil || c.Dev.DNSSpeed == nil || *c.Dev.DNSSpeed != 60 {
		t.Errorf("parsed dev = %+v, %v; want a DNS speed of 60", c.Dev, err)
	}
}
