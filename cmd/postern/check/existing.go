package check

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/existing"
	"github.com/posternhq/postern/deploy/outcome"
	"github.com/posternhq/postern/internal/pattern"
	"github.com/posternhq/postern/internal/projectcheck"
	"github.com/posternhq/postern/internal/sandbox"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// account is the temporary cluster's copy of the user's account.
type account struct {
	cli.ExistingFlags
	loaded *adminv1.LoadExistingResponse
	misses *existing.Misses
}

// prepare must be called before the cluster starts.
func (a *account) prepare(g *cli.Globals) error {
	a.misses = new(existing.Misses)
	return a.ReadExisting(g)
}

// load loads the files of --existing. Resources whose place no file shows go where the user's AWS settings point.
func (a *account) load(ctx context.Context, g *cli.Globals, api string) (err error) {
	var fallback existing.Place
	fallback.Account, fallback.Region = sandbox.SelectedPlace(os.Environ())
	a.loaded, err = a.LoadExisting(ctx, g, api, fallback)
	return err
}

// omissions returns the endpoints and the parts of files without which a verdict could be wrong.
func (a *account) omissions() (all []projectcheck.Omission) {
	for _, id := range a.loaded.GetOmittedEndpoints() {
		all = append(all, projectcheck.Omission{
			Subject: id,
			Cause:   "The existing VPC endpoint " + id + " could not be loaded, as a note before the deployment explains.",
			Fix:     "If your APIs are not called through this endpoint, remove it from the files of --existing.",
			Effect:  projectcheck.Interrupts,
		})
	}
	for _, gap := range a.ExistingGaps() {
		all = append(all, projectcheck.Omission{
			Subject: gap.File,
			Cause:   "This file of --existing " + gap.Cause + ", so a part of the network is unknown.",
			Fix:     "Export it to a *.json file with --output json, and without --max-items, --no-paginate and --query.",
			Effect:  projectcheck.Interrupts,
		})
	}
	return all
}

// place returns the account and the region for a command whose AWS settings name none. Its fields may be empty.
func (a *account) place() existing.Place { return existing.MainPlace(a.loaded.GetCounts()) }

// explainFailure prints the resources that a failed deployment has missed, and how to supply them.
func (a *account) explainFailure(g *cli.Globals, deployment *outcome.Deployment) {
	if !deployment.IsUnfinished() {
		return
	}
	dir, isGiven := a.exportDirectory()
	printAdvice(g.Stderr, a.misses.Advise(deployment.View, a.loaded.GetCounts(), dir), dir, isGiven)
}

var plainPath = pattern.Lazy(`^[\w./][\w./:-]*$`)

// exportDirectory returns the directory for further files, and whether --existing already names it.
func (a *account) exportDirectory() (dir string, isGiven bool) {
	for _, path := range a.Existing {
		if info, err := os.Stat(path); err == nil && info.IsDir() && plainPath().MatchString(filepath.ToSlash(path)) {
			return filepath.ToSlash(path), true
		}
	}
	return "existing", false
}

func printAdvice(w io.Writer, advice existing.Advice, dir string, isGiven bool) {
	if len(advice.Misplaced) > 0 {
		for _, sentence := range advice.Misplaced {
			cli.Fprintln(w, sentence)
		}
		cli.Fprintln(w, "Select the right profile or region, or export the account and the region that the project deploys to.")
		cli.Fprintln(w, `A hand-written resource can state its place with "OwnerId" and "Region".`)
		cli.Fprintln(w)
	}
	if len(advice.Collisions) > 0 {
		cli.Fprintf(w, "%s failed because the resource exists. If the files of --existing include resources that this project "+
			"has deployed, remove those.\n\n", strings.Join(advice.Collisions, ", "))
	}
	if len(advice.Absent) == 0 {
		return
	}
	cli.Fprintln(w, "The deployment looked for resources that the temporary account does not have:")
	for _, name := range advice.Absent {
		cli.Fprintln(w, "  "+name)
	}
	cli.Fprintf(w, "If your real account has them, export them with these read-only commands, and check again with --existing %s:\n", dir)
	if !isGiven {
		cli.Fprintln(w, "  mkdir "+dir)
	}
	for _, command := range advice.Commands {
		cli.Fprintln(w, "  "+command)
	}
	cli.Fprintln(w)
}
