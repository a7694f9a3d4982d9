package main

import (
	"io"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/cmd/postern/cli"
)

type completionCmd struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"Shell to print the script for: bash, zsh or fish."`
}

// Help is shown by `postern completion --help`.
func (completionCmd) Help() string {
	return `Prints a script that completes commands, flags and their values. The script queries this binary, so it stays correct
after an upgrade.

Examples:
  source <(postern completion bash)                                      # this shell
  postern completion bash > ~/.local/share/bash-completion/completions/postern
  postern completion zsh > "${fpath[1]}/_postern"
  postern completion fish > ~/.config/fish/completions/postern.fish`
}

// completeWord is the hidden command that the completion scripts call with the words up to the cursor. It
// prints one candidate per line.
const completeWord = "__complete"

// completionScripts contains the script for each shell. If there are no candidates, the scripts complete
// file names. Bash splits words at = and :, so it expects only the text after the last such character.
var completionScripts = map[string]string{
	"bash": `# bash completion for postern
_postern() {
  local IFS=$'\n' line=${COMP_LINE:0:COMP_POINT} word
  local -a words
  IFS=$' \t\n' read -ra words <<<"$line"
  [[ $line == *[[:space:]] ]] && words+=("")
  word=${words[${#words[@]}-1]}
  COMPREPLY=($("${words[0]}" ` + completeWord + ` "${words[@]:1}" 2>/dev/null))
  local cut=${word%"${word##*[=:]}"}
  [[ -n $cut ]] && COMPREPLY=("${COMPREPLY[@]#"$cut"}")
  [[ ${#COMPREPLY[@]} -eq 1 && ${COMPREPLY[0]} == *= ]] && compopt -o nospace
  return 0
}
complete -o bashdefault -o default -F _postern postern
`,
	"zsh": `#compdef postern
_postern() {
  local -a candidates
  candidates=(${(f)"$(${words[1]} ` + completeWord + ` "${(@)words[2,CURRENT]}" 2>/dev/null)}"})
  if (( ${#candidates} )); then
    compadd -Q -- "${candidates[@]}"
  else
    _files
  fi
}
if [[ ${funcstack[1]} == _postern ]]; then
  _postern "$@"
else
  compdef _postern postern
fi
`,
	"fish": `# fish completion for postern
function __postern_complete
  set -l words (commandline -opc) (commandline -ct)
  set -l candidates ($words[1] ` + completeWord + ` $words[2..-1] 2>/dev/null)
  if test (count $candidates) -gt 0
    printf '%s\n' $candidates
  else
    __fish_complete_path (commandline -ct)
  end
end
complete -c postern -f -a '(__postern_complete)'
`,
}

func (c *completionCmd) Run(g *cli.Globals) error {
	cli.Raw(g.Stdout, completionScripts[c.Shell])
	return nil
}

// printCandidates implements the command completeWord.
func printCandidates(w io.Writer, words []string) error {
	parser, err := cli.Parser(&commands{})
	if err != nil {
		return err
	}
	for _, candidate := range complete(parser.Model, words) {
		cli.Fprintln(w, candidate)
	}
	return nil
}

// complete returns the sorted completions of the last word. An empty result means that anything may follow,
// such as a file name.
func complete(app *kong.Application, words []string) []string {
	if len(words) == 0 {
		words = []string{""}
	}
	// After "help", complete command names.
	if len(words) > 1 && words[0] == "help" {
		words = words[1:]
	}
	at := cursor{node: app.Node}
	for _, word := range words[:len(words)-1] {
		at.pass(word)
	}
	last := words[len(words)-1]
	out := at.candidates(last)
	out = slices.DeleteFunc(out, func(c string) bool { return !strings.HasPrefix(c, last) })
	slices.Sort(out)
	return slices.Compact(out)
}

// cursor is the parser's state at a position in a command line.
type cursor struct {
	node *kong.Node
	// args counts the command's arguments before the cursor.
	args int
	// awaiting is the flag whose value comes next.
	awaiting *kong.Flag
	// ended is true after --, or after a passthrough argument. No flags follow then.
	ended bool
}

// flags returns the flags that are valid at the cursor: the flags of the command, of its default
// subcommand, and of its parents.
func (c *cursor) flags() []*kong.Flag {
	var out []*kong.Flag
	for n := c.node; n != nil; n = n.Parent {
		out = append(out, n.Flags...)
	}
	if c.node.DefaultCmd != nil {
		out = append(out, c.node.DefaultCmd.Flags...)
	}
	return slices.DeleteFunc(out, func(f *kong.Flag) bool { return f.Hidden })
}

func (c *cursor) flag(word string) *kong.Flag {
	for _, f := range c.flags() {
		if word == "--"+f.Name || f.Short != 0 && word == "-"+string(f.Short) || slices.Contains(f.Aliases, strings.TrimPrefix(word, "--")) {
			return f
		}
	}
	return nil
}

func (c *cursor) pass(word string) {
	switch {
	case c.awaiting != nil:
		c.awaiting = nil
	case c.ended:
		c.args++
	case word == "--":
		c.ended = true
	case strings.HasPrefix(word, "-") && word != "-":
		if f := c.flag(word); f != nil && !f.IsBool() {
			c.awaiting = f
		}
	default:
		for _, child := range c.node.Children {
			if child.Name == word || slices.Contains(child.Aliases, word) {
				c.node = child
				return
			}
		}
		positional := c.node.Positional
		// A passthrough argument starts the command line of another program.
		c.ended = c.args < len(positional) && positional[c.args].Passthrough
		c.args++
	}
}

func (c *cursor) candidates(last string) []string {
	name, value, hasValue := strings.Cut(last, "=")
	switch {
	case c.awaiting != nil:
		return valuesOf(c.awaiting.Value, last)
	case !c.ended && strings.HasPrefix(last, "-") && hasValue:
		f := c.flag(name)
		if f == nil {
			return nil
		}
		out := valuesOf(f.Value, value)
		for i := range out {
			out[i] = name + "=" + out[i]
		}
		return out
	case !c.ended && strings.HasPrefix(last, "-"):
		var out []string
		for _, f := range c.flags() {
			out = append(out, "--"+f.Name)
		}
		return out
	}
	var out []string
	if !c.ended && c.args == 0 {
		for _, child := range c.node.Children {
			if !child.Hidden {
				out = append(out, child.Name)
			}
		}
	}
	positional := c.node.Positional
	if n := len(positional); n > 0 && (c.args < n || positional[n-1].IsCumulative()) {
		out = append(out, valuesOf(positional[min(c.args, n-1)], last)...)
	}
	return out
}

// valuesOf returns the possible values of a flag or argument, if they are known. For a list, each value is
// appended to the items already typed.
func valuesOf(v *kong.Value, typed string) []string {
	var out []string
	switch {
	case v.Enum != "":
		out = v.EnumSlice()
	case strings.Contains(v.Tag.PlaceHolder, "|"):
		// For a setting that the cluster validates, the flag's placeholder lists the allowed values,
		// separated by "|".
		out = strings.Split(v.Tag.PlaceHolder, "|")
	case v.Target.Kind() == reflect.Bool:
		out = []string{"true", "false"}
	}
	out = slices.DeleteFunc(out, func(s string) bool { return s == "" })
	if i := strings.LastIndexByte(typed, ','); v.IsSlice() && i >= 0 {
		for j := range out {
			out[j] = typed[:i+1] + out[j]
		}
	}
	return out
}
