package admin

import (
	"context"
	"fmt"
	"io"
	"time"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"

	"github.com/posternhq/postern/cmd/postern/cli"
)

// faultCmd is the older `postern admin fault`, which is kept for scripts. `postern fault` now covers the
// same faults.
type faultCmd struct {
	Set   faultSetCmd   `cmd:"" help:"Inject a fault: dns-lost, dns-reorder, dns-lag, dns-down, dns-servfail or eni-late."`
	List  faultListCmd  `cmd:"" default:"withargs" help:"List the active faults."`
	Clear faultClearCmd `cmd:"" help:"Clear faults."`
}

type faultSetCmd struct {
	cli.Client
	Kind  string        `arg:"" help:"Kind of fault: dns-lost, dns-reorder, dns-lag, dns-down, dns-servfail or eni-late."`
	Name  string        `help:"Affect only this DNS name." placeholder:"NAME" xor:"target"`
	Zone  string        `help:"Affect only this DNS name and all names below it." placeholder:"NAME" xor:"target"`
	Place string        `help:"Affect only this name server, ns1 to ns4, or for eni-late this availability zone; all by default." placeholder:"PLACE"`
	Lag   time.Duration `help:"Delay that dns-lag and eni-late add, such as 5m." placeholder:"DURATION"`
	For   time.Duration `limit:"" aliases:"duration" help:"Clear the fault after this time on the DNS clock. By default it stays until you clear it. Also spelled --duration." placeholder:"DURATION"`
}

// Help is shown by `postern admin fault set --help`.
func (faultSetCmd) Help() string {
	return `Examples:
  postern admin fault set dns-lost --name API-VPCE.execute-api.us-west-2.amazonaws.com
  postern admin fault set dns-lag --place ns3 --lag 5m
  postern admin fault set dns-down --place ns2 --for 10m
  postern admin fault set eni-late --lag 30s --place us-west-2a

These faults affect DNS changes that are committed while the fault is active, but not changes already in flight:

  dns-lost      a change never arrives, until the API is deployed or associated again
  dns-reorder   changes take effect in the order in which they arrive, so a name that is removed and added again may stay absent
  dns-lag       a change arrives later by --lag

These faults affect all answers of the name servers while they are active:

  dns-down      a name server does not answer
  dns-servfail  a name server answers SERVFAIL

This fault affects VPC endpoints that are created, or given a subnet, while it is active. To select a region, pass its
zone, execute-api.REGION.amazonaws.com, as --zone:

  eni-late      the endpoint's names resolve, but its network interfaces accept no connections until --lag later`
}

// Validate is called by kong.
func (c *faultSetCmd) Validate() error {
	for name, d := range map[string]time.Duration{"lag": c.Lag, "for": c.For} {
		if d < 0 || d%time.Millisecond != 0 {
			return fmt.Errorf("--%s %v: must be a whole number of milliseconds, 0 or more", name, d)
		}
	}
	return nil
}

func (c *faultSetCmd) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.SetDnsFault, &adminv1.SetDnsFaultRequest{
		Kind: c.Kind, Name: c.Name, Zone: c.Zone, Place: c.Place, LagMs: c.Lag.Milliseconds(), DurationMs: c.For.Milliseconds(),
	})
	if err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"fault": faultOf(answer.GetFault()), "index": answer.GetIndex()})
		return nil
	}
	cli.Fprintf(g.Stdout, "fault %s is in force\n", answer.GetFault().GetId())
	return nil
}

type faultListCmd struct{ cli.Client }

// Help is shown by `postern admin fault list --help`.
func (faultListCmd) Help() string { return "Example:\n  postern admin fault list -o json" }

func (c *faultListCmd) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.ListDnsFaults, &adminv1.ListDnsFaultsRequest{})
	if err != nil {
		return err
	}
	switch {
	case g.Output == "json":
		cli.JSON(g.Stdout, map[string]any{"faults": faultsJSON(answer.GetFaults())})
	case len(answer.GetFaults()) == 0:
		cli.Fprintln(g.Stdout, "no faults")
	default:
		printFaults(g.Stdout, answer.GetFaults())
	}
	return nil
}

type faultClearCmd struct {
	cli.Client
	IDs []string `arg:"" optional:"" name:"id" help:"Ids of faults, as printed by admin fault list."`
	All bool     `help:"Clear all faults."`
}

// Help is shown by `postern admin fault clear --help`.
func (faultClearCmd) Help() string {
	return `Changes and endpoints that a fault has already affected stay affected.

Examples:
  postern admin fault clear dns-down@ns2
  postern admin fault clear --all`
}

// Validate is called by kong.
func (c *faultClearCmd) Validate() error {
	if c.All == (len(c.IDs) > 0) {
		return fmt.Errorf("either the ids of faults or --all must be given")
	}
	return nil
}

func (c *faultClearCmd) Run(ctx context.Context, g *cli.Globals) error {
	answer, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.ClearDnsFaults, &adminv1.ClearDnsFaultsRequest{Ids: c.IDs, All: c.All})
	if err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"cleared": faultsJSON(answer.GetCleared()), "index": answer.GetIndex()})
		return nil
	}
	for _, f := range answer.GetCleared() {
		cli.Fprintf(g.Stdout, "fault %s is cleared\n", f.GetId())
	}
	if len(answer.GetCleared()) == 0 {
		cli.Fprintln(g.Stdout, "no faults")
	}
	return nil
}

type faultJSON struct {
	ID    string `json:"id"`
	Kind  string `json:"kind"`
	Name  string `json:"name,omitempty"`
	Zone  string `json:"zone,omitempty"`
	Place string `json:"place,omitempty"`
	LagMs int64  `json:"lag_ms,omitempty"`
	Set   string `json:"set"`
	Ends  string `json:"ends,omitempty"`
}

func faultOf(f *adminv1.DnsFault) faultJSON {
	return faultJSON{
		ID: f.GetId(), Kind: f.GetKind(), Name: f.GetName(), Zone: f.GetZone(), Place: f.GetPlace(), LagMs: f.GetLagMs(),
		Set: cli.Timestamp(time.Unix(0, f.GetSetAtUnixNano())), Ends: faultEnd(f),
	}
}

func faultEnd(f *adminv1.DnsFault) string {
	if f.GetEndsAtUnixNano() == 0 {
		return ""
	}
	return cli.Timestamp(time.Unix(0, f.GetEndsAtUnixNano()))
}

func faultsJSON(faults []*adminv1.DnsFault) []faultJSON {
	out := []faultJSON{}
	for _, f := range faults {
		out = append(out, faultOf(f))
	}
	return out
}

func toSecond(unixNano int64) string {
	return cli.Timestamp(time.Unix(0, unixNano).Truncate(time.Second))
}

// printFaults prints faults with their times on the DNS clock.
func printFaults(w io.Writer, faults []*adminv1.DnsFault) {
	rows := [][]string{{"FAULT", "LAG", "SET", "ENDS"}}
	for _, f := range faults {
		lag, ends := "-", "when cleared"
		if f.GetLagMs() != 0 {
			lag = (time.Duration(f.GetLagMs()) * time.Millisecond).String()
		}
		if end := f.GetEndsAtUnixNano(); end != 0 {
			ends = toSecond(end)
		}
		rows = append(rows, []string{f.GetId(), lag, toSecond(f.GetSetAtUnixNano()), ends})
	}
	cli.Table(w, rows)
}
