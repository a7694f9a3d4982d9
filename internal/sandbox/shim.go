package sandbox

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/file/lockfile"
)

// shimmed contains the programs that a shim replaces.
var shimmed = map[string]bool{"terraform": true, "tofu": true, "terragrunt": true, "pulumi": true, "cdk": true}

// guard is an unknown flag, which makes Terraform fail before it reads anything. Only the shim removes the flag, so a
// script that calls Terraform by its path cannot reach real state.
const guard = "-postern-check-needs-terraform-to-be-called-through-PATH"

// stateCommands lists the subcommands of Terraform that can read or write state.
var stateCommands = []string{
	"init", "plan", "apply", "destroy", "refresh", "import", "output", "show", "state", "workspace", "taint", "untaint",
	"console", "graph", "providers", "force-unlock", "test",
}

func addGuards(env environment) {
	for _, command := range stateCommands {
		name := "TF_CLI_ARGS_" + strings.ReplaceAll(command, "-", "_")
		env[name] = guard + " " + env[name]
	}
	env["TF_CLI_ARGS"] = guard + " " + env["TF_CLI_ARGS"]
}

func toolName(program string) string {
	return strings.TrimSuffix(strings.TrimSuffix(filepath.Base(program), movedSuffix), ".exe")
}

func (l *layout) shimCommand(program string) []string {
	return append(slices.Clone(l.Shim), l.path("layout.json"), program)
}

func (s *Sandbox) installShims() error {
	for tool := range shimmed {
		// A script may test which of the tools is installed.
		program, err := lookPath(s.env, s.dir, tool)
		if err != nil {
			continue
		}
		if s.command[0] == tool {
			s.command[0] = program
		}
		if err := writeScript(s.path("bin", tool), launch(s.shimCommand(program)...)); err != nil {
			return err
		}
	}
	text, err := json.Marshal(s.layout)
	if err != nil {
		return err
	}
	return writeFile(s.path("layout.json"), string(text))
}

// launch returns a line of a shell script that passes the script's arguments to a command.
func launch(command ...string) string {
	line := "exec"
	for _, word := range command {
		line += " " + wording.ShellWord(word)
	}
	return line + ` "$@"`
}

func writeScript(name, script string) error {
	if err := writeFile(name, "#!/bin/sh\n"+script+"\n"); err != nil {
		return err
	}
	return os.Chmod(name, 0o700)
}

// RunShim prepares and runs a call of Terraform or CDK in the sandbox. The arguments are those that follow
// Config.Shim. The function run starts a process and waits for it.
func RunShim(ctx context.Context, args []string, run func(*exec.Cmd) error) error {
	if len(args) < 2 {
		return errors.New("only postern check runs this command")
	}
	if args[1] == providerWord && len(args) > 2 {
		return serveProxy(ctx, args[2])
	}
	text, err := os.ReadFile(args[0])
	if err != nil {
		return fmt.Errorf("postern check has exited: %w", err)
	}
	var l layout
	if err := json.Unmarshal(text, &l); err != nil {
		return err
	}
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	env := clientenv.Parse(os.Environ())
	var call interface {
		prepare(ctx context.Context, args []string) error
		execute(ctx context.Context) error
	}
	if program := args[1]; program == nodeWord || toolName(program) == "cdk" {
		call = &cdk{layout: l, program: program, env: env, dir: dir, run: run}
	} else {
		call = &terraform{layout: l, program: program, env: env, dir: dir, run: run}
	}
	if err := call.prepare(ctx, args[2:]); err != nil {
		return l.refuse(err)
	}
	return call.execute(ctx)
}

// refuse records an error that ends the check without a verdict.
func (l *layout) refuse(err error) error {
	return errors.Join(err, writeFile(l.record("problems", "refusal"), err.Error()))
}

// lock waits until no other shim holds the lock with a name.
func (l *layout) lock(ctx context.Context, name string) (unlock func(), err error) {
	for ctx.Err() == nil {
		release, err := lockfile.Lock(l.path(name + ".lock"))
		if !errors.Is(err, lockfile.ErrLocked) {
			return func() { _ = release() }, err
		}
		time.Sleep(50 * time.Millisecond)
	}
	return nil, ctx.Err()
}

// record returns the name of a file in which shims store a fact for each other.
func (l *layout) record(dir, key string) string {
	return l.path(dir, fmt.Sprintf("%x", sha256.Sum256([]byte(key))))
}

// readRecords decodes the JSON files that shims have stored in a directory.
func readRecords[T any](dir string) ([]T, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	all := make([]T, len(entries))
	for i, entry := range entries {
		text, err := os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			return nil, err
		}
		if err := json.Unmarshal(text, &all[i]); err != nil {
			return nil, fmt.Errorf("read a record in %s: %w", dir, err)
		}
	}
	return all, nil
}

// firstProblem returns a refusal that a shim has recorded.
func (l *layout) firstProblem() error {
	entries, err := os.ReadDir(l.path("problems"))
	if err != nil || len(entries) == 0 {
		return err
	}
	text, err := os.ReadFile(l.path("problems", entries[0].Name()))
	if err != nil {
		return err
	}
	return errors.New(string(text))
}
