package fault

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type listCmd struct{ cluster }

// Help is shown by `postern fault list --help`.
func (listCmd) Help() string { return "Example:\n  postern fault list -o json" }

func (c *listCmd) Run(ctx context.Context, g *cli.Globals) error {
	client, supervised, err := c.supervisor()
	if !supervised {
		return c.records(ctx, g)
	}
	if err != nil {
		return err
	}
	var answer struct {
		Faults []supervision.Held `json:"faults"`
	}
	if answer.Faults, err = client.ListFaults(ctx); err != nil {
		return err
	}
	c.API = []string{"http://" + client.State.Addresses.API}
	answer.Faults = append(answer.Faults, c.otherOutages(ctx, answer.Faults)...)
	switch {
	case g.Output == "json":
		cli.JSON(g.Stdout, answer)
	case len(answer.Faults) == 0:
		cli.Fprintln(g.Stdout, "no faults")
	default:
		cli.PrintFaults(g, answer.Faults)
	}
	return nil
}

// otherOutages returns the outages that were added without the supervisor, as those of a sweep are. It returns none if no
// node answers in time, because the supervisor's faults must be listed even then.
func (c *listCmd) otherOutages(ctx context.Context, known []supervision.Held) (others []supervision.Held) {
	client, closeConn, err := c.control()
	if err != nil {
		return nil
	}
	defer closeConn()
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	stored, _ := client.ListDnsFaults(ctx, &adminv1.ListDnsFaultsRequest{})
	for _, r := range stored.GetFaults() {
		f, ok := fault.Recorded(r)
		isSame := func(h supervision.Held) bool { return h.Fault.IsOutage() && h.Fault.OutageID() == r.GetId() }
		if ok && f.IsOutage() && !slices.ContainsFunc(known, isSame) {
			others = append(others, supervision.Held{ID: r.GetId(), Fault: f, Left: time.Duration(r.GetOutageLeftMs()) * time.Millisecond})
		}
	}
	return others
}

type clearCmd struct {
	cluster
	IDs []string `arg:"" optional:"" name:"id" help:"Ids of faults, as printed by fault list; all by default."`
}

// Help is shown by `postern fault clear --help`.
func (clearCmd) Help() string {
	return `Afterwards, the command asks every process of postern cluster for its remaining faults. The exit code is 1 if a
process does not respond; its faults then expire on their own. Changes and endpoints that a fault has already affected
stay affected.

Examples:
  postern fault clear
  postern fault clear 3`
}

func (c *clearCmd) Run(ctx context.Context, g *cli.Globals) error {
	client, supervised, err := c.supervisor()
	if !supervised {
		return c.records(ctx, g)
	}
	if err != nil {
		return err
	}
	cleared, err := client.ClearFaults(ctx, supervision.Unwanted{IDs: c.IDs})
	if err != nil {
		return cli.Misused(err)
	}
	// Also clear the DNS and endpoint faults that the control plane still stores. They were set without the
	// supervisor, or by a supervisor that was killed.
	var records []recorded
	if len(c.IDs) == 0 {
		c.API = []string{"http://" + client.State.Addresses.API}
		asking, stop := context.WithTimeout(ctx, endPatience)
		defer stop()
		if records, err = c.clearRecords(asking); err != nil {
			cli.Fprintf(g.Stderr, "the cluster can't tell whether it has recorded faults of DNS or endpoints: %s\n",
				status.Convert(err).Message())
		}
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, struct {
			supervision.Cleared
			Records []recorded `json:"records,omitempty"`
		}{cleared, records})
	} else {
		for _, f := range records {
			cli.Fprintf(g.Stdout, "%s is cleared\n", f.Fault)
		}
		for _, f := range cleared.Cleared {
			cli.Fprintf(g.Stdout, "%s is cleared\n", f.Fault)
		}
		if len(c.IDs) == 0 && len(cleared.Clean) > 0 {
			cli.Fprintf(g.Stdout, "no faults in %s\n", strings.Join(cleared.Clean, ", "))
		}
		for _, name := range slices.Sorted(maps.Keys(cleared.Silent)) {
			cli.Fprintf(g.Stderr, "%s has not confirmed: %s; its faults expire within %s of its own time\n",
				name, cleared.Silent[name], fault.Lease)
		}
	}
	if len(cleared.Silent) > 0 {
		return cli.ExitCouldNot
	}
	return nil
}
