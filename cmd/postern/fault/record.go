package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/internal/fault"
	"github.com/posternhq/postern/internal/supervision"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// record is an active DNS or endpoint fault that is stored in the control plane. Clusters without a
// supervisor process support only such faults.
type record struct {
	client adminv1.AdminClient
	id     string
}

// record injects a DNS or endpoint fault by storing it in the control plane. The fault lasts for --for,
// measured on the DNS clock, or else until it is cleared.
func (c *addCmd) record(ctx context.Context, client adminv1.AdminClient, wanted fault.Fault) (supervision.Held, lasting, error) {
	request := fault.Record(wanted)
	held := supervision.Held{Fault: wanted, Renewed: c.For == nil}
	if c.For != nil {
		held.Left, request.DurationMs = *c.For, c.For.Milliseconds()
	}
	answer, err := client.SetDnsFault(ctx, request)
	if err != nil {
		return held, nil, err
	}
	held.ID = answer.GetFault().GetId()
	return held, record{client, held.ID}, nil
}

// endPatience is the timeout for clearing stored faults in the control plane before a command exits.
const endPatience = 10 * time.Second

func (r record) during(ctx context.Context, do func(context.Context) error) error {
	err := do(ctx)
	ending, stop := context.WithTimeout(context.WithoutCancel(ctx), endPatience)
	defer stop()
	_, ended := r.client.ClearDnsFaults(ending, &adminv1.ClearDnsFaultsRequest{Ids: []string{r.id}})
	// NotFound means that the fault was already cleared.
	if ended != nil && status.Code(ended) != codes.NotFound {
		err = errors.Join(err, fmt.Errorf("the fault is still in force; `postern fault clear %s` clears it: %w", r.id, ended))
	}
	return err
}

// recorded is the output form of a fault that is stored in the control plane.
type recorded struct {
	ID    string `json:"id"`
	Fault string `json:"fault"`
	// LeftMS is the fault's remaining time in milliseconds, on the simulated DNS clock.
	LeftMS int64 `json:"left_ms,omitempty"`
}

// records lists the faults that are stored in the control plane. It is used for clusters without a
// supervisor process.
func (c *listCmd) records(ctx context.Context, g *cli.Globals) error {
	client, closeConn, err := c.control()
	if err != nil {
		return err
	}
	defer closeConn()
	answer, err := client.Status(ctx, &adminv1.StatusRequest{})
	if err != nil {
		return err
	}
	faults := []recorded{}
	for _, f := range answer.GetDns().GetFaults() {
		faults = append(faults, recorded{ID: f.GetId(), Fault: fault.Words(f), LeftMS: fault.RemainingMS(f, answer.GetDns())})
	}
	for _, f := range c.foreignFaults(ctx) {
		if !slices.ContainsFunc(faults, func(stored recorded) bool { return stored.Fault == f.Fault }) {
			faults = append(faults, f)
		}
	}
	switch {
	case g.Output == "json":
		cli.JSON(g.Stdout, map[string]any{"faults": faults})
	case len(faults) == 0:
		cli.Fprintln(g.Stdout, "no faults")
	default:
		rows := [][]string{{"FAULT", "ID", "LEFT"}}
		for _, f := range faults {
			left := "until cleared"
			if f.LeftMS > 0 {
				left = (time.Duration(f.LeftMS) * time.Millisecond).Round(time.Second).String()
			}
			rows = append(rows, []string{f.Fault, f.ID, left})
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
func (c *clearCmd) clearRecords(ctx context.Context) ([]recorded, error) {
	client, closeConn, err := c.control()
	if err != nil {
		return nil, err
	}
	defer closeConn()
	answer, err := client.ClearDnsFaults(ctx, &adminv1.ClearDnsFaultsRequest{Ids: c.IDs, All: len(c.IDs) == 0})
	cleared := []recorded{}
	for _, f := range answer.GetCleared() {
		cleared = append(cleared, recorded{ID: f.GetId(), Fault: fault.Words(f)})
	}
	return cleared, err
}
