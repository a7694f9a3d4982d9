package clusterflags

import (
	"context"
	"errors"
	"os"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/existing"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/aws/clientenv"
	"github.com/posternhq/postern/internal/sandbox"
)

// Account has the flags for what a project needs and does not deploy itself.
type Account struct {
	cli.ExistingFlags
	cli.OtherServicesFlags
}

// AccountFlags returns the flags as on a command line.
func (a *Account) AccountFlags() (flags []string) {
	for _, path := range a.Existing {
		flags = append(flags, "--existing", path)
	}
	if len(a.OtherServices) > 0 {
		flags = append(flags, "--other-services", a.OtherServices.String())
	}
	return flags
}

// enter loads the existing resources into the cluster in a directory. It then selects their account and region for this
// process, and so for the deployment and the programs.
func (a *Account) enter(ctx context.Context, g *cli.Globals, dir string) error {
	if len(a.Existing) == 0 {
		return nil
	}
	cluster, err := processes.Find(dir)
	if err != nil {
		return err
	}
	var selected existing.Place
	selected.Account, selected.Region = sandbox.SelectedPlace(os.Environ())
	loaded, err := a.LoadExisting(ctx, g, cluster.State.Addresses.API, selected)
	place := existing.MainPlace(loaded.GetCounts())
	if place.Account != "" {
		err = errors.Join(err, os.Setenv("AWS_ACCESS_KEY_ID", place.Account), os.Setenv("AWS_SECRET_ACCESS_KEY", clientenv.PlaceholderKey))
	}
	if place.Region != "" && clientenv.Parse(os.Environ()).SelectedRegion() == "" {
		err = errors.Join(err, os.Setenv("AWS_REGION", place.Region))
	}
	return err
}
