package run

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/requestlist"
	"github.com/posternhq/postern/internal/vpc/vpcclient"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

const (
	// reportTimeout limits the questions after the program, which may have left the cluster without a leader.
	reportTimeout = 5 * time.Second
	// shownRequests is how many of the latest failed requests are listed.
	shownRequests = 20
	// shownLines is how many lines of each server's log are shown.
	shownLines = 15
)

// reportFailedRequests lists the requests with an error, because a temporary cluster cannot be asked afterwards.
func (s *session) reportFailedRequests(ctx context.Context, since time.Time) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	// Without a leader, there is no list, and the program's own output must do.
	list, _ := requestlist.Read(ctx, s.cluster.Admin, &edgev1.LogQuery{})
	failed := slices.DeleteFunc(list.Requests, func(r requestlist.Request) bool { return !r.HasFailed() || r.Time.Before(since) })
	if len(failed) == 0 {
		return
	}
	shown := failed[max(0, len(failed)-shownRequests):]
	if s.g.Output == "json" {
		cli.JSON(s.g.Stderr, map[string]any{"failed_requests": shown})
		return
	}
	title := cli.Counted(len(failed), "request") + " got an error"
	if len(shown) < len(failed) {
		title += fmt.Sprint("; the last ", len(shown))
	}
	cli.Fprintf(s.g.Stderr, "\npostern: %s:\n", title)
	for _, r := range shown {
		cli.Fprintf(s.g.Stderr, "  %s\n", r)
	}
}

// reportUnreachableAPIs says why the program's connections to an API stop before they reach an edge, which could list them.
func (s *session) reportUnreachableAPIs(ctx context.Context, from vpcclient.Where) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	question := &adminv1.ExplainConnectionRequest{
		Client: from.VPC, Subnet: from.Subnet, SecurityGroups: from.SecurityGroups, Routes: from.Routes,
	}
	for _, url := range s.system.URLs() {
		question.Target, _, _ = strings.Cut(strings.TrimPrefix(url, "https://"), "/")
		// After an error, nothing is known about the path.
		answer, _ := s.cluster.Admin.ExplainConnection(ctx, question)
		if answer.GetVerdict() == adminv1.Verdict_VERDICT_STOPPED {
			hops := answer.GetPaths()[0].GetHops()
			last := hops[len(hops)-1]
			cli.Fprintf(s.g.Stderr, "\npostern: the program cannot reach %s. It stops at %s: %s\n", url, last.GetKind(), last.GetDetail())
		}
	}
}

// reportServerLogs prints the last lines that each server has written while the program ran.
func (s *session) reportServerLogs(ctx context.Context, since time.Time) {
	replicas, _ := s.replicas(ctx)
	for _, m := range replicas {
		var lines []string
		// A log that cannot be read has no lines.
		_ = processes.Logs(ctx, s.Dir, []string{m.Name}, shownLines, false, func(l processes.LogLine) {
			if l.Time.After(since) {
				lines = append(lines, l.Message)
			}
		})
		if len(lines) > 0 {
			cli.Fprintf(s.g.Stderr, "\npostern: the last output of %s:\n", m.Name)
		}
		for _, line := range lines {
			cli.Fprintf(s.g.Stderr, "  %s\n", cli.Lines(line))
		}
	}
}

// replicas returns the processes of the user's servers.
func (s *session) replicas(ctx context.Context) ([]processes.MemberStatus, error) {
	hasServers := !s.isOwn || s.files.HasServers()
	if s.cluster.Supervisor == nil || !hasServers || ctx.Err() != nil {
		return nil, nil
	}
	var status processes.Status
	if err := s.cluster.Supervisor.ReadStatus(ctx, &status); err != nil {
		return nil, fmt.Errorf("ask whether the servers still run: %w", err)
	}
	return slices.DeleteFunc(status.Members, func(m processes.MemberStatus) bool { return m.Role != fault.Replica }), nil
}

// reportCrashes names the servers that have exited by themselves, and returns an exit code if there are any. On a temporary
// cluster, that includes the exits before the program.
func (s *session) reportCrashes(ctx context.Context, since time.Time) error {
	replicas, err := s.replicas(ctx)
	for _, m := range replicas {
		for _, crash := range m.Crashes {
			if s.isOwn || crash.Time.After(since) {
				s.g.Complain(crash.OfServer(m.Name))
				err = cli.ExitCouldNot
			}
		}
	}
	return err
}
