package release

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"
)

// Input is a command, or one of its flags or arguments.
type Input struct {
	Command string `json:"command"`
	// Name is --FLAG or <ARGUMENT>, and empty for the command itself.
	Name string `json:"name,omitempty"`
	// Also lists other names: a short flag, or aliases.
	Also []string `json:"also,omitempty"`
	// Default is the value without the flag or, for a command with subcommands, the
	// subcommand that runs if none is given.
	Default  string   `json:"default,omitempty"`
	Type     string   `json:"type,omitempty"`
	Enum     []string `json:"enum,omitempty"`
	Env      []string `json:"env,omitempty"`
	Required bool     `json:"required,omitempty"`
	// Separator splits the values of a list.
	Separator string `json:"separator,omitempty"`
	// Position counts the arguments of a command from 1.
	Position int `json:"position,omitempty"`

	value *kong.Value
}

func (i Input) String() string { return strings.TrimSpace(i.Command + " " + i.Name) }

// Commands describes all commands of an application.
func Commands(app *kong.Application) []Input {
	var all []Input
	var visit func(n *kong.Node)
	visit = func(n *kong.Node) {
		command := Input{Command: fullName(n), Also: n.Aliases}
		if n.DefaultCmd != nil {
			command.Default = n.DefaultCmd.Name
		}
		all = append(all, command)
		for _, f := range n.Flags {
			flag := input(command.Command, "--"+f.Name, f.Value)
			flag.Env = f.Envs
			if f.Short != 0 {
				flag.Also = append(flag.Also, "-"+string(f.Short))
			}
			for _, alias := range f.Aliases {
				flag.Also = append(flag.Also, "--"+alias)
			}
			if f.Tag.Negatable != "" {
				flag.Also = append(flag.Also, "--no-"+f.Name)
			}
			all = append(all, flag)
		}
		for i, p := range n.Positional {
			arg := input(command.Command, "<"+p.Name+">", p)
			arg.Position = i + 1
			all = append(all, arg)
		}
		for _, child := range n.Children {
			visit(child)
		}
	}
	visit(app.Node)
	return all
}

// fullName is the name of a command without its aliases.
func fullName(n *kong.Node) string {
	if n.Parent == nil {
		return n.Name
	}
	return fullName(n.Parent) + " " + n.Name
}

func input(command, name string, v *kong.Value) Input {
	i := Input{Command: command, Name: name, Default: v.Default, Type: v.Target.Type().String(), Required: v.Required, value: v}
	if v.Enum != "" {
		i.Enum = v.EnumSlice()
	}
	if v.IsSlice() && v.Tag.Sep > 0 {
		i.Separator = string(v.Tag.Sep)
	}
	return i
}

// CompareCommands returns the differences that break the released commands.
func CompareCommands(released, current []Input) (differences []string) {
	differ := func(i Input, format string, args ...any) {
		differences = append(differences, i.String()+": "+fmt.Sprintf(format, args...))
	}
	for _, was := range released {
		is, found := find(current, was)
		if !found {
			differ(was, "is gone")
			continue
		}
		for _, name := range was.Also {
			if name != is.Name && !slices.Contains(is.Also, name) {
				differ(was, "its other name %s is gone", name)
			}
		}
		for _, name := range was.Env {
			if !slices.Contains(is.Env, name) {
				differ(was, "the environment variable %s no longer sets it", name)
			}
		}
		if was.Default != is.Default {
			differ(was, "its default was %q and is %q", was.Default, is.Default)
		}
		if is.Required && !was.Required {
			differ(was, "is required")
		}
		if was.Separator != is.Separator {
			differ(was, "its separator was %q and is %q", was.Separator, is.Separator)
		}
		for _, value := range was.Enum {
			if len(is.Enum) > 0 && !slices.Contains(is.Enum, value) {
				differ(was, "no longer accepts %q", value)
			}
		}
		if was.Type != is.Type {
			for _, value := range samples(was) {
				if err := is.accepts(value); err != nil {
					differ(was, "no longer accepts %q", value)
				}
			}
		}
		if was.Position != is.Position {
			differ(was, "was argument %d and is %d", was.Position, is.Position)
		}
	}
	for _, is := range current {
		if _, found := find(released, is); found || !is.Required {
			continue
		}
		if _, found := find(released, Input{Command: is.Command}); found {
			differ(is, "is new and required")
		}
	}
	return differences
}

// find returns the input that has i's name as its name or as an alias.
func find(inputs []Input, i Input) (Input, bool) {
	at := slices.IndexFunc(inputs, func(other Input) bool {
		if i.Command != other.Command {
			return false
		}
		return i.Name == other.Name || i.Name != "" && slices.Contains(other.Also, i.Name)
	})
	if at < 0 {
		return Input{}, false
	}
	return inputs[at], true
}

// samples returns values that the type of a released input accepted. A new type is compatible if it also accepts these
// values.
func samples(i Input) []string {
	var values []string
	if i.Default != "" {
		values = append(values, i.Default)
	}
	switch strings.TrimLeft(i.Type, "*[]") {
	case "bool":
		return append(values, "true", "false")
	case "int", "uint16", "uint64":
		return append(values, "7")
	case "float64":
		return append(values, "7", "0.5")
	case "time.Duration":
		return append(values, "1h30m", "90s", "250ms")
	case "string":
		if len(i.Enum) > 0 {
			return append(values, i.Enum...)
		}
		if len(values) == 0 {
			return []string{"text"}
		}
	}
	return values
}

func (i Input) accepts(value string) error {
	target := reflect.New(i.value.Target.Type()).Elem()
	return i.value.Parse(kong.ScanFromTokens(kong.Token{Type: kong.FlagValueToken, Value: value}), target)
}

// ReadCommands reads a description that WriteCommands wrote.
func ReadCommands(file string) ([]Input, error) { return readLines[Input](file) }

// WriteCommands writes a description with one input per line.
func WriteCommands(file string, inputs []Input) error { return writeLines(file, inputs) }
