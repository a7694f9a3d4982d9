package project

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/controlplane/model/mark"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/sched"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	ssmv1 "github.com/posternhq/postern/proto/postern/ssm/v1"
)

// Config describes the cluster on which files are brought up. The cluster must have no authentication.
type Config struct {
	Conn grpc.ClientConnInterface
	// Account and Region are where definitions and templates are deployed.
	Account, Region string
	// From takes precedence over the project's key from.
	From string
	// Deploy runs a project's deployment command.
	Deploy func(context.Context, Deployment) error
	// Dir is a directory for the servers' files, which lasts as long as the cluster's data.
	Dir string
	// Environment is the user's environment.
	Environment []string
	// ReplicaCommand holds the arguments that make the postern binary run the Replica in its next argument.
	ReplicaCommand []string
	// StartReplicas starts the processes of one server, and returns when they listen.
	StartReplicas func(context.Context, []processes.Replica) error
	// Say prints a line for the user.
	Say func(string)
}

// start is one call of Up.
type start struct {
	Config
	files *Files
	admin adminv1.AdminClient
}

// Up deploys the files and starts their servers. It returns when a program can call all of them.
func (f *Files) Up(ctx context.Context, cfg Config) (*System, error) {
	s := &start{Config: cfg, files: f, admin: adminv1.NewAdminClient(cfg.Conn)}
	ctx = inAccount(ctx, cfg.Account, cfg.Region)
	for _, step := range f.steps {
		if err := step.apply(ctx, s); err != nil {
			return nil, err
		}
	}
	if err := s.reportLeftOut(ctx); err != nil {
		return nil, err
	}
	system, err := Describe(ctx, s.admin, cmp.Or(cfg.From, f.From))
	if err != nil {
		return nil, err
	}
	began := time.Now()
	for i, server := range f.servers {
		if time.Since(began) > silentWait {
			s.Say(fmt.Sprintf("starting server %d of %d", i+1, len(f.servers)))
		}
		// A server may call the APIs and the earlier servers as soon as it starts.
		if err := s.settle(ctx); err != nil {
			return nil, err
		}
		if err := s.startServer(ctx, system, server); err != nil {
			return nil, fmt.Errorf("%s: %w", server.position, err)
		}
	}
	return system, s.settle(ctx)
}

// reportLeftOut names the resources that stacks have skipped.
func (s *start) reportLeftOut(ctx context.Context) error {
	listed, err := s.admin.ListWarnings(ctx, &adminv1.ListWarningsRequest{WithGaps: true})
	for _, gap := range listed.GetGaps() {
		if gap.GetKind() == string(mark.LeftOut) {
			s.Say("note: " + gap.GetMessage())
		}
	}
	return err
}

// inAccount makes the calls with the returned context act in an account and a region.
func inAccount(ctx context.Context, account, region string) context.Context {
	return metadata.NewOutgoingContext(ctx, metadata.Pairs(envelope.Account, account, envelope.Region, region))
}

// Deployment is a project's key deploy.
type Deployment struct {
	// File is the project as the user has named it, and Dir is its directory.
	File, Dir string
	// Command is a shell command.
	Command string
}

// apply runs the command once for each cluster, because its state starts empty, so that a second run would create everything
// again. A parameter remembers the first run. Unlike a file, it follows a reset and a restore of the cluster.
func (d Deployment) apply(ctx context.Context, s *start) error {
	parameters := ssmv1.NewSSMClient(s.Conn)
	name := fmt.Sprintf("/postern/deployed/%x", sha256.Sum256([]byte(d.Dir+"\n"+d.Command)))
	// A read of a missing parameter would count as a resource that the deployment has looked for.
	_, err := parameters.PutParameter(ctx, &ssmv1.PutParameterRequest{Name: &name, Value: new("done"), Type: new("String")})
	if status.Code(err) == codes.AlreadyExists {
		s.Say("warning: the deploy command of " + d.File + " does not run again, because this cluster has its resources. " +
			"To deploy a change, start a cluster without that data.")
		return nil
	} else if err != nil {
		return err
	}
	if err := s.Deploy(ctx, d); err != nil {
		_, deleteErr := parameters.DeleteParameter(context.WithoutCancel(ctx), &ssmv1.DeleteParameterRequest{Name: &name})
		return errors.Join(fmt.Errorf("%s: %w", d.File, err), deleteErr)
	}
	return nil
}

const (
	// startTimeout limits each wait for the cluster.
	startTimeout = 5 * time.Minute
	// silentWait is how long a wait lasts before the user hears of it.
	silentWait   = 2 * time.Second
	pollInterval = 10 * time.Millisecond
	// skipAfter is how long a wait lasts before the DNS clock moves ahead by skipStep.
	skipAfter = 100 * time.Millisecond
	skipStep  = 30 * time.Second
)

// await polls a condition. Meanwhile it moves the DNS clock ahead, because the delays of DNS and of health checks are
// meant for the test, and not for its preparation.
func (s *start) await(ctx context.Context, what string, isDone func() (bool, error)) error {
	defer s.announceIfSlow(what)()
	began := time.Now()
	for skipped := began; ; {
		if done, err := isDone(); done || err != nil {
			return err
		}
		if time.Since(began) > startTimeout {
			return fmt.Errorf("the wait for %s has timed out after %v", what, startTimeout)
		}
		if time.Since(skipped) >= skipAfter {
			skipped = time.Now()
			if _, err := s.admin.AdvanceDns(ctx, &adminv1.AdvanceDnsRequest{DurationMs: skipStep.Milliseconds()}); err != nil {
				return err
			}
		}
		if !sched.Sleep(ctx, pollInterval) {
			return context.Cause(ctx)
		}
	}
}

func (s *start) announceIfSlow(what string) (stop func() bool) {
	return time.AfterFunc(silentWait, func() { s.Say("waiting for " + what) }).Stop
}

// settle waits until the edges and the DNS servers show everything that has been created.
func (s *start) settle(ctx context.Context) error {
	request := &adminv1.WaitRequest{TimeoutMs: skipAfter.Milliseconds()}
	return s.await(ctx, "the configuration of the edges and DNS servers", func() (bool, error) {
		last, err := progress.Await(ctx, s.admin, request)
		// Each move of the clock is a new version, which the wait must not chase.
		request.Index = last.GetIndex()
		for _, place := range last.GetBlocking() {
			if place.GetState() == "nacked" {
				return false, fmt.Errorf("%s has refused the configuration: %s", place.GetId(), place.GetReason())
			}
		}
		return last.GetReached(), err
	})
}
