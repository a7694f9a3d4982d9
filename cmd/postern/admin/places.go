package admin

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/display/condition"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

type placesCmd struct {
	List    placesListCmd    `cmd:"" default:"withargs" help:"List the places: edges, name servers and resolvers."`
	Remove  placesRemoveCmd  `cmd:"" help:"Remove a place, so that postern wait no longer waits for it."`
	Confirm placesConfirmCmd `cmd:"" help:"After a restore, confirm that no process follows the old cluster, so that postern wait can succeed."`
}

type placesListCmd struct{ cli.Client }

func (placesListCmd) Help() string { return "Example:\n  postern admin places list" }

func (c *placesListCmd) Run(ctx context.Context, g *cli.Globals) error {
	s, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.Status, &adminv1.StatusRequest{})
	if err != nil {
		return err
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, map[string]any{"places": placesJSON(s.GetPlaces())})
		return nil
	}
	rows := [][]string{{"PLACE", "KIND", "AZ", "ADDRESS", "VERSION", "STATE", "REASON"}}
	for _, p := range s.GetPlaces() {
		known := condition.OfPlace(s, p)
		rows = append(rows, []string{
			p.GetId(),
			p.GetKind(),
			p.GetAz(),
			p.GetAddress(),
			known.Version.String(),
			string(known.State),
			p.GetReason(),
		})
	}
	cli.Table(g.Stdout, rows)
	return nil
}

type placesRemoveCmd struct {
	cli.Client
	ID    string `arg:"" help:"Id of the place, as listed by admin places list. The id of a DNS server removes all its places."`
	Force bool   `help:"Remove the place even if it is serving. A removed edge denies all requests immediately."`
}

func (placesRemoveCmd) Help() string {
	return "Use this command for edges and DNS servers that no longer run. If a removed edge runs again, it denies all requests.\nTo bring it back, start it with another --id, or delete its data directory (edges/ID) first.\n\nExample:\n  postern admin places remove edge2"
}

func (c *placesRemoveCmd) Run(ctx context.Context, g *cli.Globals) error {
	if _, err := cli.Call(
		ctx, &c.Client, adminv1.AdminClient.RemovePlace, &adminv1.RemovePlaceRequest{Id: c.ID, Force: c.Force},
	); err != nil {
		return err
	}
	return g.Done("place %s removed", c.ID)
}

type placesConfirmCmd struct{ cli.Client }

func (placesConfirmCmd) Help() string {
	return `After a restore, the placeholder unlisted~restore blocks every wait, because edges and DNS servers may still
serve the old configuration. This command removes the placeholder, if there is one. Run it only if:

  1. Every node of the old cluster has stopped permanently.
  2. Every edge and DNS server is ready in postern status, or has stopped permanently.

Postern cannot check these conditions. If one is false, a wait can succeed while an edge admits a revoked caller.

Example:
  postern admin places confirm`
}

func (c *placesConfirmCmd) Run(ctx context.Context, g *cli.Globals) error {
	request := &adminv1.RemovePlaceRequest{Id: state.UnlistedCarrier, Force: true}
	_, err := cli.Call(ctx, &c.Client, adminv1.AdminClient.RemovePlace, request)
	if status.Code(err) == codes.NotFound {
		return g.Done("nothing to confirm: no placeholder blocks waits")
	}
	if err != nil {
		return err
	}
	return g.Done("confirmed that no process follows an earlier cluster; if such a process contacts a node, you must confirm again")
}
