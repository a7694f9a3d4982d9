package cluster

import (
	"cmp"
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/sched"
)

type statusCmd struct {
	cli.Processes
	Watch bool `short:"w" help:"Refresh the status every second, until Ctrl-C."`
}

// Help is shown by `postern cluster status --help`.
func (statusCmd) Help() string {
	return `STATE is ready, not ready (with the reason), paused, restarting or ended. VERSION is the version that a process
serves, and LAG is how many versions it is behind. FROM is the node from which an edge or a DNS server gets its
configuration.

Examples:
  postern cluster status
  postern cluster status --watch
  postern cluster status -o json | jq -r .leader`
}

func (c *statusCmd) Run(ctx context.Context, g *cli.Globals) error {
	for {
		var status processes.Status
		if err := c.Call(ctx, "GET", "/status", nil, &status); err != nil {
			return err
		}
		if c.Watch && cli.IsTerminal(g.Stdout) && g.Output == "text" {
			cli.Raw(g.Stdout, "\033[H\033[2J")
		}
		printStatus(g, status)
		if !c.Watch {
			return nil
		}
		if !sched.Sleep(ctx, time.Second) {
			return nil
		}
	}
}

func printStatus(g *cli.Globals, s processes.Status) {
	if g.Output == "json" {
		cli.JSON(g.Stdout, s)
		return
	}
	leader := cmp.Or(s.Leader, "none")
	cli.Fprintf(g.Stdout, "version %d   leader %s   %s\n\n", s.Version, leader, s.Dir)
	rows := [][]string{{"PROCESS", "ROLE", "AZ", "STATE", "PID", "VERSION", "LAG", "FROM", "ADDRESS", "REASON"}}
	zones := false
	for _, m := range s.Members {
		role, state := string(m.Role), m.State
		pid, lag := "-", "-"
		// A member has only one of these three addresses, so concatenating them yields that address.
		address := m.GRPC + m.Public + m.DNS
		version := "-"
		if m.Version > 0 {
			version = strconv.FormatUint(m.Version, 10)
		}
		switch {
		case m.Leader:
			role = "leader"
		case m.Role == fault.Node:
			role = "follower"
		}
		if m.State == processes.Running {
			state = map[bool]string{true: "ready", false: "not ready"}[m.Ready]
		}
		if m.PID != 0 {
			pid = strconv.Itoa(m.PID)
		}
		if m.Lag > 0 && m.Version > 0 {
			lag = strconv.FormatUint(m.Lag, 10)
		}
		zones = zones || len(m.AZs) > 0
		rows = append(rows, []string{m.Name, role, strings.Join(m.AZs, ","), state, pid, version, lag, m.Server, address, m.Reason})
	}
	if !zones {
		for i := range rows {
			rows[i] = append(rows[i][:2:2], rows[i][3:]...)
		}
	}
	cli.Table(g.Stdout, rows)
	for _, m := range s.Members {
		if m.Unfinished != "" {
			cli.Fprintf(g.Stdout, "\nThe command to %s %s has not finished: %s.\n", m.Unfinished, m.Name, m.Advice)
		}
	}
	if len(s.Faults) > 0 {
		cli.Fprintln(g.Stdout)
		cli.PrintFaults(g, s.Faults)
	}
}
