// Package sandbox runs a project's deployment command against a temporary cluster, so that the command affects
// nothing real.
//
// The command runs in a copy of the project, which lacks Terraform's state and CDK's cached lookups. It gets a
// temporary home directory, and an environment whose only AWS credentials are made up. Terraform and OpenTofu run
// through a shim, which replaces the backend and refuses whatever could reach real state or create real resources.
// A shim also bootstraps CDK, and package egress leads the calls to AWS's hosts to the cluster.
// Nothing in the project is changed and then restored, so it is safe to kill the process at any time.
//
// The sandbox prevents accidents. It does not confine a program that is written to escape.
package sandbox

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/sandbox/egress"
)

// Config describes the command and its surroundings.
type Config struct {
	// Command is the program and its arguments.
	Command []string
	// Dir is the user's working directory.
	Dir string
	// Project is the directory to copy. By default it is the Git repository that contains Dir, or else Dir.
	Project string
	// Environment is the user's environment.
	Environment []string
	// Endpoint is the URL of the cluster's AWS-compatible API.
	Endpoint string
	// Account and Region apply to the profiles whose settings name none. They may be empty.
	Account, Region string
	// Shim is a command that passes its further arguments to RunShim.
	Shim []string
	// AllowedProviders lists the Terraform providers that may act on real systems.
	AllowedProviders []string
	// AllowedHosts lists the hosts of AWS that the command may reach.
	AllowedHosts []string
	// ProxyOnly turns the interception of connections off.
	ProxyOnly bool
	// UsesStandIns lets Terraform continue past the resources that Postern lacks.
	UsesStandIns bool
	// Log receives notes for the user.
	Log io.Writer
}

// Sandbox is a temporary directory with a copy of a project.
type Sandbox struct {
	layout
	config Config
	// dir is the working directory in the copy.
	dir     string
	env     environment
	command []string
	guard   *egress.Guard
}

// layout is the part of a sandbox that the shim reads from a file.
type layout struct {
	// Root is the temporary directory.
	Root string
	// Project is the user's directory, and Copy is its copy below Root.
	Project, Copy    string
	Endpoint         string
	AllowedProviders []string
	Shim             []string
	UsesStandIns     bool
	// Account and Region are those of Config.
	Account, Region string
	// Home is the user's home directory, or "".
	Home string
	// DefaultKey is the access key that the command's variables repeat from the default profile, or "".
	DefaultKey string
	// Proxy contains the variables that lead AWS's SDKs to the proxy.
	Proxy environment
}

func (l *layout) path(names ...string) string {
	return filepath.Join(append([]string{l.Root}, names...)...)
}

// New copies the project. The caller must call Remove.
func New(ctx context.Context, config Config) (*Sandbox, error) {
	user := clientenv.Parse(config.Environment)
	dir, err := filepath.EvalSymlinks(config.Dir)
	if err != nil {
		return nil, err
	}
	project, err := findProject(dir, config.Project, user.Home())
	if err != nil {
		return nil, err
	}
	temporary, err := os.MkdirTemp("", "postern-check-")
	if err != nil {
		return nil, err
	}
	s := &Sandbox{config: config}
	s.Root = resolve(temporary)
	s.Project = project
	s.Copy = s.path("project", filepath.Base(project))
	s.Home = user.Home()
	s.Endpoint = config.Endpoint
	s.Account = config.Account
	s.Region = config.Region
	s.AllowedProviders = config.AllowedProviders
	s.Shim = config.Shim
	s.UsesStandIns = config.UsesStandIns
	s.dir = rebase(dir, project, s.Copy)
	if err := s.fill(ctx, user); err != nil {
		return nil, errors.Join(err, s.Remove())
	}
	return s, nil
}

func (s *Sandbox) fill(ctx context.Context, user environment) (err error) {
	for _, name := range []string{"applies", "bin", "home/.aws", "marks", "problems", "project", "stand-ins", "states", "tmp"} {
		if err := os.MkdirAll(s.path(name), 0o700); err != nil {
			return err
		}
	}
	secrets := findSecrets(user)
	inCommand := hide(credentialsIn(strings.Join(s.config.Command, " ")))
	for _, word := range s.config.Command {
		s.command = append(s.command, secrets.replace(inCommand.Replace(s.redirect(word))))
	}
	profiles := s.readProfiles(user)
	s.reportUnknownProfile(user, profiles)
	project := s.newCopier(s.config.Log, secrets)
	project.profiles = profiles
	if err := s.copyProject(ctx, project); err != nil {
		return fmt.Errorf("copy the project %s: %w", s.Project, err)
	}
	if err := s.createHome(ctx, user, s.newCopier(s.config.Log, secrets)); err != nil {
		return fmt.Errorf("copy the settings of build tools: %w", err)
	}
	if err := s.addProfiles(ctx, profiles); err != nil {
		return err
	}
	s.guard, err = egress.Listen(egress.Config{
		Endpoint:     s.Endpoint,
		Environment:  s.config.Environment,
		AllowedHosts: s.config.AllowedHosts,
		ProxyOnly:    s.config.ProxyOnly,
		Log:          s.config.Log,
	})
	if err != nil {
		return fmt.Errorf("start the command's proxy: %w", err)
	}
	s.env = s.isolate(user, secrets, profiles)
	return errors.Join(s.refusePushes(), s.hookNode(), s.installShims())
}

// redirect replaces the paths of the project in a string by the paths of the copy.
func (s *Sandbox) redirect(text string) string {
	// The user's shell may know the working directory by a name that contains symbolic links.
	if s.config.Dir != rebase(s.dir, s.Copy, s.Project) {
		text = replacePath(text, s.config.Dir, s.dir)
	}
	return replacePath(text, s.Project, s.Copy)
}

// Run runs the command. The function run must start the process with start, and wait for it.
func (s *Sandbox) Run(ctx context.Context, run func(process *exec.Cmd, start func(*exec.Cmd) error) error) error {
	command := s.command
	if tool := toolName(command[0]); shimmed[tool] && filepath.Base(command[0]) != command[0] {
		command = append(s.shimCommand(command[0]), command[1:]...)
	}
	process, err := s.process(command)
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	err = run(process, s.guard.Start)
	s.reportSharedAccount()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil
	}
	// A script may ignore the exit code of a call that the sandbox has refused.
	return cmp.Or(s.guard.Problem(), s.firstProblem(), err)
}

// outputDelay limits the wait for the output of a process, which a daemon that it leaves behind may hold open.
const outputDelay = time.Second

// process returns a process that runs in the copy. It looks for the program as a shell in the sandbox would.
func (s *Sandbox) process(command []string) (*exec.Cmd, error) {
	program, err := lookPath(s.env, s.dir, command[0])
	if err != nil {
		return nil, err
	}
	process := exec.Command(program, command[1:]...)
	process.Dir = s.dir
	process.Env = s.env.List()
	process.WaitDelay = outputDelay
	return process, nil
}

// Remove ends the command's connections, and deletes the temporary directory.
func (s *Sandbox) Remove() (err error) {
	if s.guard != nil {
		err = s.guard.Close()
	}
	return errors.Join(err, s.removeFiles())
}

// resolve follows the symbolic links in a path, if the path exists.
func resolve(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// absolute returns the path that a name has in a working directory.
func absolute(dir, name string) string {
	if filepath.IsAbs(name) {
		return filepath.Clean(name)
	}
	return filepath.Join(dir, name)
}

// contains reports whether a path is a directory, or is below it.
func contains(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// rebase moves a path from one directory to another.
func rebase(path, from, to string) string { return filepath.Join(to, strings.TrimPrefix(path, from)) }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// replacePath replaces a directory wherever a path in the text starts with it.
func replacePath(text, from, to string) string {
	const delimiters = " \t\n\"'=:;,@&|()<>"
	var out strings.Builder
	for {
		before, after, found := strings.Cut(text, from)
		out.WriteString(before)
		if !found {
			return out.String()
		}
		starts := before == "" || strings.ContainsAny(before[len(before)-1:], delimiters) || strings.HasSuffix(before, "://")
		ends := after == "" || strings.ContainsAny(after[:1], delimiters+`/\`)
		if starts && ends {
			out.WriteString(to)
		} else {
			out.WriteString(from)
		}
		text = after
	}
}
