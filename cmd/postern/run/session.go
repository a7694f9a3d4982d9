package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/cmd/postern/cli/holding"
	"github.com/posternhq/postern/cmd/postern/cli/vpchost"
	"github.com/posternhq/postern/cmd/postern/cli/with"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/deploy/project"
	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/childprocess"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/file/ownfolder"
	"github.com/posternhq/postern/internal/supervision"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
)

// session is one run of the program.
type session struct {
	*Command
	g *cli.Globals

	api     cli.Client
	cluster holding.Cluster
	system  *project.System
	// ended holds the faults that have ended, in the order of the flags.
	ended []supervision.Held
	// isOwn is true for a temporary cluster. This process then has its own TMPDIR, and usersTemporaryDir is the user's.
	isOwn             bool
	usersTemporaryDir string
	// hasRun is true once the program has started.
	hasRun bool
}

func (s *session) run(ctx context.Context) (err error) {
	if !s.isTemporary() {
		return s.runOnCluster(ctx)
	}
	// A closed output must not keep the command from cleaning up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	dir, finish, err := s.confine()
	if err != nil {
		return err
	}
	defer s.complainOf(finish)
	wanted, err := s.NewCluster(&experiment.Experiment{Cluster: s.defaultCluster()})
	if err != nil {
		return err
	}
	s.Dir = filepath.Join(dir, "cluster")
	end, err := s.Start(ctx, s.g, wanted, s.Dir)
	if err != nil {
		return err
	}
	defer s.complainOf(end)
	if s.system, err = with.UpSupervised(ctx, s.g, s.files, s.Dir, s.From); err == nil {
		err = s.runOnCluster(ctx)
	}
	if s.Keep && ctx.Err() == nil {
		return s.keep(ctx, err)
	}
	return err
}

// defaultCluster is the smallest cluster, which starts fastest, unless a fault acts on Postern's own processes.
func (s *session) defaultCluster() experiment.Cluster {
	for _, f := range s.faults {
		if !f.Recorded() && slices.Concat(f.On, f.To).HasOwn() {
			return experiment.Cluster{DNSProfile: "instant"}
		}
	}
	return experiment.Cluster{Nodes: 1, Edges: 1, DNSProfile: "instant"}
}

func (s *session) complainOf(cleanUp func() error) {
	if err := cleanUp(); err != nil {
		s.g.Complain(err)
	}
}

// confine puts the temporary files of this process into one directory, and marks its children. A janitor removes both,
// even if this process is killed.
func (s *session) confine() (dir string, finish func() error, err error) {
	binary, err := os.Executable()
	if err != nil {
		return "", nil, fmt.Errorf("find the postern binary: %w", err)
	}
	own, err := ownfolder.New("postern-run-")
	if err != nil {
		return "", nil, err
	}
	janitor, err := childprocess.StartJanitor(binary, own.Path)
	if err != nil {
		return "", nil, errors.Join(err, own.Remove())
	}
	finish = func() error { return errors.Join(own.Remove(), janitor.Finish()) }
	s.isOwn = true
	s.usersTemporaryDir = os.TempDir()
	if err := errors.Join(os.Setenv("TMPDIR", own.Path), os.Setenv(janitor.Variable, janitor.Value)); err != nil {
		return "", nil, errors.Join(err, finish())
	}
	return own.Path, finish, nil
}

// keep reports the run's result, and waits for Ctrl-C.
func (s *session) keep(ctx context.Context, result error) error {
	if _, isExit := errors.AsType[cli.ExitCode](result); result != nil && !isExit {
		s.g.Complain(result)
		if result = cli.ExitUnknown; s.hasRun {
			result = cli.ExitCouldNot
		}
	}
	cli.Fprintf(s.g.Stderr, "\nThe cluster runs until you press Ctrl-C. In another terminal, pass%s to postern, "+
		"as in `postern logs%[1]s`.\n", processes.DirFlag(s.Dir))
	<-ctx.Done()
	return result
}

// connect finds the cluster and its supervisor.
func (s *session) connect() (closeConn func(), err error) {
	s.api = cli.Client{API: s.API, CAFile: s.CAFile}
	if dir, isRunning := processes.DirAt(s.API); isRunning && s.Dir == "" {
		s.Dir = dir
	}
	if s.Dir != "" {
		if s.cluster.Supervisor, err = processes.Find(s.Dir); err != nil {
			return nil, err
		}
		s.api = cli.Client{API: []string{"http://" + s.cluster.Supervisor.State.Addresses.API}}
	}
	s.cluster.Admin, closeConn, err = s.api.Admin()
	return closeConn, err
}

func (s *session) runOnCluster(ctx context.Context) error {
	closeConn, err := s.connect()
	if err != nil {
		return err
	}
	defer closeConn()
	if s.system == nil {
		from := cmp.Or(s.From, cmp.Or(s.files, &project.Files{}).From)
		if s.system, err = project.Describe(ctx, s.cluster.Admin, from); err != nil {
			return err
		}
	}
	command, err := s.command()
	if err != nil {
		return err
	}
	from, err := s.system.From()
	if err != nil {
		return err
	}
	env, err := s.api.ProgramEnvironment(ctx)
	if err != nil {
		return err
	}
	defer env.Close()
	// The program gets its place first, because a fault may keep the cluster from responding.
	where := vpcclient.Where{VPC: from, Subnet: s.Subnet, SecurityGroups: s.SecurityGroup, Routes: s.Route}
	host, err := vpchost.Enter(ctx, s.g, vpchost.At(s.api, where), s.environment(env.Variables))
	if err != nil {
		return err
	}
	defer host.Close()
	began := time.Now()
	err = s.underFaults(ctx, s.faults, func() error {
		s.hasRun = true
		return host.Run(ctx, holding.OfProgram(s.g), command)
	})
	if _, hasFailed := errors.AsType[cli.ExitCode](err); hasFailed && ctx.Err() == nil {
		s.reportFailedRequests(ctx, began)
		if s.g.Output != "json" {
			s.reportUnreachableAPIs(ctx, where)
			s.reportServerLogs(ctx, began)
		}
	}
	err = cmp.Or(err, s.reportCrashes(ctx, began))
	if s.g.Output == "json" {
		cli.JSON(s.g.Stdout, map[string]any{"passed": err == nil, "faults": append([]supervision.Held{}, s.ended...)})
	}
	return err
}

// command returns the program with the URL in place of {{url}}.
func (s *session) command() ([]string, error) {
	client := experiment.Client{Command: s.program}
	var err error
	if client.NeedsURL() {
		client.URL, err = s.system.URL()
	}
	return client.WithURLInCommand().Command, err
}

func (s *session) environment(variables clientenv.Variables) []string {
	variables = maps.Clone(variables)
	if variables.Delete(processes.DirVariable); s.Dir != "" {
		variables[processes.DirVariable] = s.Dir
	}
	if s.isOwn {
		variables["TMPDIR"] = s.usersTemporaryDir
	}
	return s.system.WithURLs(variables.List())
}

// underFaults holds all faults while the program runs.
func (s *session) underFaults(ctx context.Context, faults []fault.Fault, program func() error) error {
	if len(faults) == 0 {
		return program()
	}
	underOthers := func(*holding.Fault) error { return s.underFaults(ctx, faults[1:], program) }
	ended, err := s.cluster.During(ctx, s.g, faults[0], s.MinHits, underOthers)
	if ended.Fault.Kind != "" {
		s.ended = slices.Insert(s.ended, 0, ended)
	}
	return err
}
