package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/posternhq/postern/internal/buildinfo"
	"github.com/posternhq/postern/internal/start"
	"github.com/posternhq/postern/internal/usageerr"
	"github.com/posternhq/postern/internal/watchdog"
)

// application is the parser's target. It contains the global flags, and commands, which points to a struct
// with a field for each command.
type application struct {
	Globals  `group:"global"`
	commands any `kong:"-"`
}

// Help is shown by `postern --help`.
func (a *application) Help() string {
	if commands, ok := a.commands.(kong.HelpProvider); ok {
		return commands.Help()
	}
	return ""
}

// standIn is a command that is an alias. Instead returns the arguments of the real command.
type standIn interface{ Instead() []string }

// refusable is a command that must record that it did not run because its arguments were invalid, for
// example in a JUnit file.
type refusable interface{ Refused() error }

// Run parses args, runs the command that they name, and returns the exit code. commands is a pointer to a
// struct with a field for each command, in the order of the help. A test can pass a struct with only the
// commands that it needs.
func Run(ctx context.Context, commands any, args []string, stdout, stderr io.Writer) ExitCode {
	a := &application{commands: commands}
	a.Stdin = os.Stdin
	a.Stdout = stdout
	a.Stderr = stderr
	defer a.flushStderr()
	a.command = "postern"
	if len(args) == 0 {
		args = []string{"--help"}
	}
	ctx = watchdog.ForCommand(ctx)
	exited := -1
	parser, err := newParser(ctx, a, only(args), stdout, stderr, func(code int) { exited = code })
	if err != nil {
		Fprintf(stderr, "postern: %v\n", err)
		return ExitUsage
	}
	parsed, err := parser.Parse(args)
	if exited < 0 && err == nil {
		if c, ok := parsed.Selected().Target.Addr().Interface().(standIn); ok {
			parsed, err = parser.Parse(c.Instead())
		}
	}
	// The parser has handled --help or --version.
	if exited >= 0 {
		return ExitCode(exited)
	}
	if invalid, ok := errors.AsType[*kong.ParseError](err); ok {
		parsed = invalid.Context
	}
	if parsed != nil && parsed.Selected() != nil {
		a.command = parsed.Selected().FullPath()
	}
	if err != nil {
		err = explainPasted(a.explainForeignCommand(explainForeignFlag(err, parsed), parsed), args)
	} else {
		err = cmp.Or(checkPasted(args, parsed.Selected()), checkEmptyValues(parsed), checkRepeatedFlags(parsed))
	}
	if err != nil {
		if parsed != nil && parsed.Selected() != nil {
			if c, ok := parsed.Selected().Target.Addr().Interface().(refusable); ok {
				err = errors.Join(err, c.Refused())
			}
		}
		return a.fail(err, ExitUsage)
	}
	start.Over()
	applyTimeLimit(ctx, parsed.Selected())
	if err = locateCluster(ctx, parsed, &a.Globals); err == nil {
		err = parsed.Run(&a.Globals)
	} else if c, ok := parsed.Selected().Target.Addr().Interface().(refusable); ok {
		err = errors.Join(err, c.Refused())
	}
	var code ExitCode
	_, isGate := parsed.Selected().Target.Addr().Interface().(gate)
	switch {
	case err == nil:
		return ExitDid
	case errors.As(err, &code):
		return code
	case usageerr.Is(err):
		return a.fail(explainPasted(err, args), ExitUsage)
	case isGate:
		a.Complain(explainPasted(err, args))
		return ExitUnknown
	default:
		return a.fail(explainPasted(err, args), ExitCouldNot)
	}
}

// only returns the name of the top-level command in args, so that the parser can be built for that command
// alone. Building it for all commands takes longer than most commands run. only returns "" if the parser
// needs all commands.
func only(args []string) string {
	// A configuration file may have the flags of any command, so validating it needs all commands.
	_, config := os.LookupEnv("POSTERN_CONFIG")
	if config || slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--config") }) {
		return ""
	}
	return args[0]
}

// Parser returns a parser for all commands that prints nothing. commands is a pointer to a struct, as for
// Run. Parsing stores the flags' values in that struct.
func Parser(commands any) (*kong.Kong, error) {
	return newParser(context.Background(), &application{commands: commands}, "", io.Discard, io.Discard, func(int) {})
}

// newParser returns a parser for the command named by only, or for all commands if there is no such
// command. It calls exit after --help and --version.
func newParser(ctx context.Context, a *application, only string, stdout, stderr io.Writer, exit func(code int)) (*kong.Kong, error) {
	options := []kong.Option{
		kong.Name("postern"),
		kong.Description("A self-hosted gateway that is compatible with the private REST APIs of Amazon API Gateway, " +
			"and a lab for eventual consistency."),
		kong.Writers(stdout, stderr),
		kong.Exit(exit),
		kong.DefaultEnvars("POSTERN"),
		kong.PostBuild(withoutEnvironment),
		kong.PostBuild(addDirFlags),
		kong.Resolvers(configuredEndpoint{}),
		// Add the --config file as a later resolver, so that its values take precedence over the AWS CLI's
		// configuration.
		kong.WithBeforeResolve(resolveFile),
		kong.KindMapper(reflect.Bool, switchValue{}),
		kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(durationValue)),
		kong.NamedMapper("percent", kong.MapperFunc(percentValue)),
		kong.ConfigureHelp(kong.HelpOptions{Compact: true, WrapUpperBound: 100}),
		kong.Help(printHelp),
		kong.ExplicitGroups([]kong.Group{
			{Key: "start", Title: "Get started:"},
			{Key: "build", Title: "Build and call APIs:"},
			{Key: "inspect", Title: "Inspect a cluster:"},
			{Key: "break", Title: "Break things on purpose:"},
			{Key: "operate", Title: "Run in production:"},
			{Key: "other", Title: "Other commands:"},
			{Key: "deploy", Title: "With a command:"},
			{Key: "global", Title: "Global flags:"},
			{
				Key:         "settings",
				Title:       "Cluster settings:",
				Description: "They apply to the whole cluster, which records them. Without a flag, the recorded value stays.",
			},
		}),
		kong.Vars{"version": buildinfo.Version},
		kong.BindTo(ctx, (*context.Context)(nil)),
	}
	var all []kong.Option
	for field, value := range reflect.ValueOf(a.commands).Elem().Fields() {
		name := commandName(field)
		command := kong.DynamicCommand(name, field.Tag.Get("help"), field.Tag.Get("group"), value.Addr().Interface(), string(field.Tag))
		if name == only {
			return kong.New(a, append(options, command)...)
		}
		all = append(all, command)
	}
	return kong.New(a, append(options, all...)...)
}

// printHelp prints the help of the selected command. The top-level help lists only the top-level
// commands, by group, and ends with the global flags.
func printHelp(options kong.HelpOptions, ctx *kong.Context) error {
	if ctx.Selected() == nil {
		options.NoExpandSubcommands = true
		options.FlagsLast = true
		return kong.DefaultHelpPrinter(options, ctx)
	}
	// Clear the help groups, such as "Get started:". Otherwise kong would print the top-level command's
	// group heading above its subcommands.
	for _, command := range ctx.Model.Children {
		command.Group = nil
	}
	return kong.DefaultHelpPrinter(options, ctx)
}

// commandName returns the command name for a field of the commands struct.
func commandName(field reflect.StructField) string {
	return cmp.Or(field.Tag.Get("name"), strings.ToLower(field.Name))
}

// isLongRunning reports whether a command has the tag longrunning, which marks the commands that run parts
// of a cluster.
func isLongRunning(command *kong.Node) bool { return command.Tag.Has("longrunning") }

// withoutEnvironment stops POSTERN_… environment variables from setting the flags of short-lived commands.
// A flag such as --name or --for means different things to different commands, so one variable would affect
// them all. Variables still set the flags of long-running commands, and the flags that locate a cluster.
func withoutEnvironment(k *kong.Kong) error {
	addresses := []string{"api", "api-ca", "edge-port", "dns-port", "dir"}
	for _, command := range k.Model.Leaves(false) {
		if isLongRunning(command) {
			continue
		}
		for _, flag := range command.Flags {
			if !slices.Contains(addresses, flag.Name) {
				flag.Envs, flag.Tag.Envs = nil, nil
			}
		}
	}
	return nil
}
