package fault

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/faults"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// record is an active fault that a node has accepted. Clusters without a supervisor process support only such faults.
type record struct {
	client adminv1.AdminClient
	fault  fault.Fault
	added  faults.Active
	stored *adminv1.DnsFault
	// holder identifies this command among those that hold identical faults.
	holder string
}

// record injects a fault through a node. The fault lasts for --for, or else until it is cleared.
func (c *addCmd) record(
	ctx context.Context, g *cli.Globals, client adminv1.AdminClient, wanted fault.Fault,
) (supervision.Added, lasting, error) {
	held := supervision.Held{Fault: wanted, Renewed: c.For == nil}
	holder := rand.Text()
	if c.For != nil {
		held.Left = *c.For
		holder = ""
	}
	added, err := faults.Cluster{Admin: client, Holder: holder}.Add(ctx, wanted, held.Left)
	if err != nil {
		return supervision.Added{}, nil, err
	}
	if added.CountsSeparately {
		noteSeparateCounts(g, wanted)
	}
	held.ID = added.Fault.ID
	return supervision.Added{Fault: held, Replaced: added.Replaced}, record{client, wanted, added.Fault, added.Record, holder}, nil
}

// endPatience is the timeout for clearing stored faults in the control plane before a command exits.
const endPatience = 10 * time.Second

func (r record) during(ctx context.Context, do func(context.Context) error) (last supervision.Held, err error) {
	err = do(ctx)
	ending, stop := context.WithTimeout(context.WithoutCancel(ctx), endPatience)
	defer stop()
	last = r.readEnd(ending)
	if last.EndedBy != "" {
		// Do not clear the fault by its ID, which may now belong to another fault.
		return last, err
	}
	ending, stop = context.WithTimeout(context.WithoutCancel(ctx), endPatience)
	defer stop()
	_, ended := r.client.ClearDnsFaults(ending, &adminv1.ClearDnsFaultsRequest{Ids: []string{r.added.ID}, Holder: r.holder})
	// NotFound means that the fault was already cleared.
	if ended != nil && status.Code(ended) != codes.NotFound {
		err = errors.Join(err, fmt.Errorf("the fault is still in force; `postern fault clear %s` clears it: %w", r.added.ID, ended))
	}
	return last, err
}

// readEnd returns the fault's hits, and what has ended the fault.
func (r record) readEnd(ctx context.Context) supervision.Held {
	last := supervision.Held{Fault: r.fault}
	active, err := faults.Cluster{Admin: r.client, CountsHits: true}.List(ctx)
	i := slices.IndexFunc(active, func(a faults.Active) bool { return a.ID == r.added.ID })
	// An identical fault of another command restarts the count of hits.
	hasRestarted := i >= 0 && active[i].SetAt != r.added.SetAt
	switch {
	case err != nil:
	case i < 0:
		last.EndedBy = supervision.Removed
	case active[i].Fault != r.added.Fault || hasRestarted && !slices.Contains(active[i].Holders, r.holder):
		last.EndedBy = supervision.ReplacedBy(active[i].Fault)
	default:
		last.ID = r.added.ID
		last.Hits = *cmp.Or(active[i].Hits, new(int64))
		last.HitsIncomplete = active[i].HitsIncomplete
		last.IsUncounted = active[i].Hits == nil
	}
	if last.EndedBy == "" && !hasRestarted {
		return last
	}
	// After an error, the hits remain unknown.
	counted, _ := r.client.ListDnsFaults(ctx, &adminv1.ListDnsFaultsRequest{Ended: r.stored})
	if ended := counted.GetEnded(); ended != nil && ended.Hits != nil {
		last.ID = r.added.ID
		last.HitsIncomplete = last.HitsIncomplete || ended.GetHitsIncomplete()
		if r.fault.IsOutage() {
			last.Hits += ended.GetHits()
		} else {
			// A DNS fault has one count for all its records.
			last.Hits = ended.GetHits()
		}
	}
	return last
}

// records lists the faults that are stored in the control plane. It is used for clusters without a
// supervisor process.
func (c *listCmd) records(ctx context.Context, g *cli.Globals) error {
	client, closeConn, err := c.control()
	if err != nil {
		return err
	}
	defer closeConn()
	active, err := faults.Cluster{Admin: client, CountsHits: true}.List(ctx)
	if err != nil {
		return err
	}
	for _, f := range c.foreignFaults(ctx) {
		if !slices.ContainsFunc(active, func(stored faults.Active) bool { return stored.Fault == f.Fault }) {
			active = append(active, f)
		}
	}
	switch {
	case g.Output == "json":
		cli.JSON(g.Stdout, map[string]any{"faults": active})
	case len(active) == 0:
		cli.Fprintln(g.Stdout, "no faults")
	default:
		rows := [][]string{{"FAULT", "ID", "LEFT", "HITS"}}
		for _, f := range active {
			left := "until cleared"
			if f.LeftMS > 0 {
				left = (time.Duration(f.LeftMS) * time.Millisecond).Round(time.Second).String()
			}
			rows = append(rows, []string{f.Fault, f.ID, left, cli.HitsCell(f.Hits, f.HitsIncomplete)})
		}
		cli.Table(g.Stdout, rows)
	}
	return nil
}

// records clears faults that are stored in the control plane. It is used for clusters without a supervisor
// process.
func (c *clearCmd) records(ctx context.Context, g *cli.Globals) error {
	cleared, err := c.clearRecords(ctx)
	if err != nil {
		return err
	}
	if left := c.foreignFaults(ctx); len(c.IDs) == 0 && len(left) > 0 {
		return fmt.Errorf("%s is still active, because the cluster's directory was not found: "+
			"pass --dir, or run `curl -X DELETE %s/_postern/faults`", left[0].Fault, strings.TrimSuffix(c.client().API[0], "/"))
	}
	if c.All {
		cli.Fprintln(g.Stderr, "warning: no process was resumed or restarted; that needs the --dir of `postern cluster up`")
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"cleared": cleared})
		return nil
	}
	for _, f := range cleared {
		cli.Fprintf(g.Stdout, "%s is cleared\n", f.Fault)
	}
	if len(cleared) == 0 {
		cli.Fprintln(g.Stdout, "no faults")
	}
	return nil
}

// clearRecords ends faults that the control plane has recorded. Without ids, it ends all of them.
func (c *clearCmd) clearRecords(ctx context.Context) ([]faults.Active, error) {
	client, closeConn, err := c.control()
	if err != nil {
		return nil, err
	}
	defer closeConn()
	answer, err := client.ClearDnsFaults(ctx, &adminv1.ClearDnsFaultsRequest{Ids: c.IDs, All: len(c.IDs) == 0})
	cleared := []faults.Active{}
	for _, f := range answer.GetCleared() {
		cleared = append(cleared, faults.Active{ID: f.GetId(), Fault: fault.Words(f)})
	}
	return cleared, err
}
