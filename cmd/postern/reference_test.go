package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/cmd/postern/cli"
)

var rewrite = flag.Bool("rewrite", false, "regenerate docs/reference/commands.md")

const referenceFile = "../../docs/reference/commands.md"

const referenceIntro = "# Command reference\n\n" +
	"This page is generated from the `--help` texts. To update it, run `go generate ./cmd/postern`.\n\n" +
	"Commands exit with 0 on success, 1 on failure and 2 for invalid arguments, unless their section says otherwise.\n"

// TestCommandReference checks that docs/reference/commands.md describes the current commands.
func TestCommandReference(t *testing.T) {
	parser, err := cli.Parser(&commands{})
	if err != nil {
		t.Fatal(err)
	}
	want := commandReference(parser.Model.Node)
	if *rewrite {
		if err := os.WriteFile(referenceFile, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(referenceFile)
	if err != nil {
		t.Fatal(err)
	}
	if strings.ReplaceAll(string(got), "\r\n", "\n") != want {
		t.Error("docs/reference/commands.md is outdated; run go generate ./cmd/postern")
	}
}

// reference builds the Markdown page.
type reference struct {
	strings.Builder
	// shared contains the flags that many commands have. They are described once, at the top.
	shared []*kong.Flag
}

func commandReference(root *kong.Node) string {
	r := &reference{}
	r.WriteString(referenceIntro)
	r.index(root)

	r.WriteString("\n## Global flags\n\nEvery command accepts these flags.\n")
	r.flagTable(root.Flags)

	status := root.Children[slices.IndexFunc(root.Children, func(n *kong.Node) bool { return n.Name == "status" })]
	for _, f := range status.Flags {
		if f.Name == "api" || f.Name == "api-ca" || f.Name == "dir" {
			r.shared = append(r.shared, f)
		}
	}
	r.WriteString("\n## Connection flags\n\nCommands that call a cluster accept these flags.\n")
	r.flagTable(r.shared)

	for _, command := range root.Children {
		r.command(command, "##")
	}
	return r.String()
}

// index lists the top-level commands by group.
func (r *reference) index(root *kong.Node) {
	group := ""
	for _, command := range root.Children {
		if command.Group.Key != group {
			group = command.Group.Key
			fmt.Fprintf(r, "\n| %s | |\n| --- | --- |\n", strings.TrimSuffix(command.Group.Title, ":"))
		}
		fmt.Fprintf(r, "| [`%[1]s`](#postern-%[1]s) | %s |\n", command.Name, escapeMarkdown(command.Help))
	}
}

// command describes a command and its subcommands.
func (r *reference) command(n *kong.Node, heading string) {
	if n.Hidden {
		return
	}
	fmt.Fprintf(r, "\n%s %s\n\n%s\n", heading, n.FullPath(), escapeMarkdown(n.Help))
	if n.Leaf() {
		fmt.Fprintf(r, "\n```text\npostern %s\n```\n", n.Summary())
	}
	r.detail(n.Detail)
	if len(n.Positional) > 0 {
		r.WriteString("\n| Argument | Description |\n| --- | --- |\n")
		for _, p := range n.Positional {
			fmt.Fprintf(r, "| `%s` | %s |\n", p.Summary(), escapeMarkdown(p.Help))
		}
	}
	own := slices.DeleteFunc(slices.Clone(n.Flags), r.isShared)
	r.flagTable(own)
	if len(own) < len(n.Flags) {
		r.WriteString("\nThe command accepts the [connection flags](#connection-flags).\n")
	}
	for _, child := range n.Children {
		r.command(child, "###")
	}
}

func (r *reference) isShared(f *kong.Flag) bool {
	return slices.ContainsFunc(r.shared, func(s *kong.Flag) bool { return s.Name == f.Name && s.Help == f.Help })
}

// detail converts a long help text, in which indented lines are preformatted.
func (r *reference) detail(text string) {
	for paragraph := range strings.SplitSeq(text, "\n\n") {
		var prose, code string
		flush := func() {
			if prose != "" {
				r.WriteString("\n" + prose)
			}
			if code != "" {
				r.WriteString("\n```text\n" + code + "```\n")
			}
			prose, code = "", ""
		}
		for line := range strings.Lines(paragraph) {
			line = strings.TrimSuffix(line, "\n") + "\n"
			if indented, ok := strings.CutPrefix(line, "  "); ok {
				code += indented
				continue
			}
			if code != "" {
				flush()
			}
			prose += escapeMarkdown(line)
		}
		flush()
	}
}

func (r *reference) flagTable(flags []*kong.Flag) {
	flags = slices.DeleteFunc(slices.Clone(flags), func(f *kong.Flag) bool { return f.Hidden })
	if len(flags) == 0 {
		return
	}
	r.WriteString("\n| Flag | Description |\n| --- | --- |\n")
	for _, f := range flags {
		description := escapeMarkdown(f.Help)
		if f.Default != "" && f.PlaceHolder != "" && !strings.Contains(f.Help, f.Default) {
			description += " Default: `" + f.Default + "`."
		}
		if variables := slices.DeleteFunc(slices.Clone(f.Envs), func(name string) bool { return name == "-" }); len(variables) > 0 {
			description += " Environment: `" + strings.Join(variables, "`, `") + "`."
		}
		fmt.Fprintf(r, "| `%s` | %s |\n", strings.ReplaceAll(f.String(), "|", `\|`), description)
	}
}

// escapeMarkdown escapes the characters that Markdown would interpret, except inside backquotes.
func escapeMarkdown(text string) string {
	escaper := strings.NewReplacer("*", `\*`, "<", `\<`, "|", `\|`, "$", `\$`)
	parts := strings.Split(text, "`")
	for i := 0; i < len(parts); i += 2 {
		parts[i] = escaper.Replace(parts[i])
	}
	return strings.Join(parts, "`")
}
