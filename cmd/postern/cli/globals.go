// Package cli contains what the commands of postern share: the global flags, text and JSON output, exit
// codes, the connection to a cluster, and Run, which parses the arguments and runs the selected command.
//
// Each group of commands is a sibling package, which imports only this package and the packages that do its
// work. This package imports no command.
package cli

import (
	"fmt"
	"io"
	"log/slog"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/internal/file/stall"
)

// Globals are the flags that every command takes, and its input and output.
type Globals struct {
	Output   string           `short:"o" enum:"text,json" default:"text" help:"Output format: text for people, json for scripts."`
	LogLevel string           `name:"log-level" enum:"debug,info,warn,error," default:"" help:"Lowest level of the log lines on standard error: debug, info, warn or error. By default info for server, edge and dns, and warn for other commands." placeholder:"LEVEL"`
	Config   string           `help:"YAML file with flags, such as dns-speed: 60. Flags on the command line and POSTERN_… variables take precedence." placeholder:"FILE"`
	Version  kong.VersionFlag `env:"-" help:"Print the version and exit."`

	Stdin  io.Reader `kong:"-"`
	Stdout io.Writer `kong:"-"`
	Stderr io.Writer `kong:"-"`
	// command is the full name, such as "postern dns explain".
	command string
}

// Logger returns a logger with the level of --log-level, or else with the
// command's fallback.
func (g *Globals) Logger(fallback slog.Level) *slog.Logger {
	level := fallback
	if err := level.UnmarshalText([]byte(strings.ToUpper(g.LogLevel))); err != nil {
		level = fallback
	}
	return slog.New(slog.NewJSONHandler(g.Stderr, &slog.HandlerOptions{Level: level}))
}

// GuardStderr keeps a blocked standard error from holding up the command. Every command that serves others calls it.
func (g *Globals) GuardStderr() { g.Stderr = stall.NewLog(g.Stderr) }

func (g *Globals) flushStderr() {
	if log, isGuarded := g.Stderr.(*stall.Log); isGuarded {
		log.Flush()
	}
}

// Done reports the success of a command that has no other output.
func (g *Globals) Done(format string, args ...any) error {
	message := fmt.Sprintf(format, args...)
	if g.Output == "json" {
		JSON(g.Stdout, map[string]string{"done": message})
	} else {
		Fprintln(g.Stdout, message)
	}
	return nil
}

// Complain prints an error without ending the command.
func (g *Globals) Complain(err error) { _ = g.fail(err, ExitCouldNot) }

// fail prints an error, and returns the exit code.
func (g *Globals) fail(err error, code ExitCode) ExitCode {
	kind, message := "could_not", plain(err)
	if code == ExitUsage {
		kind, message = "usage", aboutValues(message)
	}
	if g.Output == "json" {
		JSON(g.Stderr, map[string]any{"error": map[string]string{"kind": kind, "message": message}})
	} else {
		Raw(g.Stderr, "postern: "+inertLines(message, "  ")+"\n")
		if code == ExitUsage {
			Fprintf(g.Stderr, "See `%s --help`.\n", g.command)
		}
	}
	return code
}
