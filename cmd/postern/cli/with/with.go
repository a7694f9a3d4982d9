// Package with brings a team's files up on a local cluster, for `postern run` and the commands that have --with.
package with

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"google.golang.org/grpc/credentials/insecure"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/apifile"
	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/project"
	"github.com/posternhq/postern/deploy/setup"
	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/channel"
	"github.com/posternhq/postern/internal/sandbox"
)

// Flag is for the commands that have a --var of their own.
type Flag struct {
	With []string `sep:"none" help:"Deploy an OpenAPI definition, a CloudFormation or SAM template, or a project such as postern.yaml, and start its servers, as postern run does. Repeatable." placeholder:"FILE"`
}

// VarFlag fills in the placeholders of the files.
type VarFlag struct {
	Var []string `env:"-" sep:"none" help:"Replace the placeholder $${NAME} in the definitions, templates and projects with a text, before they are parsed, and set the parameter NAME of a template. Repeatable." placeholder:"NAME=VALUE"`
}

// Flags are --with and --var.
type Flags struct {
	Flag
	VarFlag
}

// ReadFiles reads the files of --with. Call it before the cluster starts.
func (f *Flags) ReadFiles(g *cli.Globals) (*project.Files, error) { return f.VarFlag.Read(g, f.With) }

// Read is like the function Read, and warns about unused values.
func (f *VarFlag) Read(g *cli.Globals, names []string) (*project.Files, error) {
	files, values, err := read(names, f.Var)
	if err == nil {
		cli.WarnOfUnusedValues(g, values)
	}
	return files, err
}

// Read reads files, and fills in values of the form NAME=VALUE. It returns nil if there are no files.
func Read(names, values []string) (*project.Files, error) {
	files, _, err := read(names, values)
	return files, err
}

func read(names, entries []string) (files *project.Files, values *apifile.Values, err error) {
	if values, err = apifile.ParseValues(entries); err == nil && len(names) > 0 {
		files, err = project.Read(names, values)
	}
	if err != nil {
		return nil, nil, cli.Usagef("%w", err)
	}
	return files, values, nil
}

// Cluster is a local cluster on which files are brought up.
type Cluster struct {
	setup.Addresses
	// From is as in project.Config.
	From string
	// Account and Region apply if the user's environment names none. They may be empty.
	Account, Region string
	// Deploy, if set, replaces the usual way to run a deployment command.
	Deploy        func(context.Context, project.Deployment) error
	startReplicas func(context.Context, []processes.Replica) error
}

// UpSupervised brings files up on the cluster in a directory, whose supervisor gets the servers. Without files, it returns nil.
func UpSupervised(ctx context.Context, g *cli.Globals, files *project.Files, dir, from string) (*project.System, error) {
	if files == nil {
		return nil, nil
	}
	supervisor, err := processes.Find(dir)
	if err != nil {
		return nil, err
	}
	return Cluster{Addresses: supervisor.State.Addresses, From: from, startReplicas: supervisor.StartReplicas}.up(ctx, g, files)
}

// UpWithChildren brings files up, and runs the servers as children of this process until stop is called. It reports a server
// that exits. Without files, it returns no system.
func (c Cluster) UpWithChildren(
	ctx context.Context, g *cli.Globals, files *project.Files,
) (system *project.System, stop func(), err error) {
	if files == nil {
		return nil, func() {}, nil
	}
	binary, err := os.Executable()
	if err != nil {
		return nil, func() {}, err
	}
	children := &processes.Children{Binary: binary, Logs: filepath.Join(c.Data, serversDir), Crashed: g.Complain}
	c.startReplicas = children.StartReplicas
	stop = sync.OnceFunc(func() {
		if err := children.Stop(); err != nil {
			g.Complain(err)
		}
	})
	if system, err = c.up(ctx, g, files); err != nil {
		stop()
	}
	return system, stop, err
}

// serversDir is the directory for the files of servers, within a cluster's data directory.
const serversDir = "servers"

func (c Cluster) up(ctx context.Context, g *cli.Globals, files *project.Files) (*project.System, error) {
	// The connection is unsigned, so that the user's credentials are not loaded.
	conn, err := channel.ToCluster(c.API, insecure.NewCredentials())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	dir, err := filepath.Abs(filepath.Join(c.Data, serversDir))
	if err != nil {
		return nil, err
	}
	user := clientenv.Parse(os.Environ())
	cfg := project.Config{
		Conn:           conn,
		Account:        cmp.Or(c.Account, envelope.DefaultAccount),
		Region:         cmp.Or(user.SelectedRegion(), c.Region, envelope.DefaultRegion),
		From:           c.From,
		Deploy:         c.Deploy,
		Dir:            dir,
		ReplicaCommand: []string{"vpc", "replica", "--api", "http://" + c.API},
		StartReplicas:  c.startReplicas,
		Say:            func(line string) { cli.Fprintln(g.Stderr, line) },
	}
	// A cluster without authentication takes such a key for the ID of an account.
	if key := user["AWS_ACCESS_KEY_ID"]; len(key) == len(envelope.DefaultAccount) && strings.Trim(key, "0123456789") == "" {
		cfg.Account = key
	}
	// These variables name another cluster, or are meant for the command that the user has typed.
	user.Delete(processes.DirVariable, "POSTERN_CONFIG", "POSTERN_OUTPUT")
	cfg.Environment = user.List()
	if cfg.Deploy == nil {
		cfg.Deploy = func(ctx context.Context, d project.Deployment) error {
			return deployOrFail(ctx, g, sandbox.Config{Endpoint: "http://" + c.API, Account: cfg.Account, Region: cfg.Region}, d)
		}
	}
	return files.Up(ctx, cfg)
}

// Announce prints the URLs of a system, which may be nil.
func Announce(g *cli.Globals, system *project.System) {
	if system.HasAPI() {
		cli.Fprintf(g.Stderr, "Deployed:\n  %s\n\n", cli.Lines(strings.Join(system.Variables(), "\n  ")))
	}
}
