package api

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/apigateway"

	"github.com/posternhq/postern/cmd/postern/cli"
	"github.com/posternhq/postern/controlplane/preview"
	"github.com/posternhq/postern/controlplane/service/apigateway/difference"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/internal/display/wording"
	"github.com/posternhq/postern/internal/file/textfile"
)

type diffCmd struct {
	cli.Client
	cli.Regional
	File  string `arg:"" help:"OpenAPI 3.0 or Swagger 2.0, in YAML or JSON."`
	Stage string `arg:"" help:"The stage to compare it with."`
	ID    string `name:"id" help:"Id or name of the API. By default the file's title selects the API." placeholder:"API"`
}

// Help is shown by `postern api diff --help`.
func (diffCmd) Help() string {
	return `Shows what would change for the callers of a stage if the file were imported and deployed: methods, models and
settings. It also shows who would gain or lose access through the methods' authorization, API keys and the resource
policy. Nothing is changed. The file is compared with the stage's current deployment, so undeployed changes to the API
are ignored.

Examples:
  postern api diff shop.yaml prod
  postern api diff shop.yaml prod --id abcde12345 -o json

The exit code is 0 if nothing would change, 1 if something would, and 2 if the comparison failed.`
}

// differences is the JSON output.
type differences struct {
	API   string `json:"api_id"`
	Stage string `json:"stage"`
	// Made is true if the stage does not exist yet, so that deploying the file would create it.
	Made     bool     `json:"made"`
	Equal    bool     `json:"equal"`
	Warnings []string `json:"warnings"`
	*difference.Difference
}

func (c *diffCmd) Run(ctx context.Context, g *cli.Globals) error {
	t, d, err := c.compare(ctx)
	if err != nil {
		g.Complain(err)
		// Like diff(1), exit with 2 on errors.
		return cli.ExitUsage
	}
	if g.Output == "json" {
		cli.JSON(g.Stdout, differences{
			API:        t.APIID,
			Stage:      t.Name,
			Made:       t.Served == nil,
			Equal:      d.None(),
			Warnings:   append([]string{}, d.Warnings...),
			Difference: d.Difference,
		})
	} else {
		for _, warning := range d.Warnings {
			cli.Fprintf(g.Stderr, "warning: %s\n", warning)
		}
		write(g.Stdout, t, d)
	}
	if !d.None() {
		return cli.ExitCouldNot
	}
	return nil
}

func (c *diffCmd) compare(ctx context.Context) (*preview.Stage, *preview.Comparison, error) {
	config, err := c.AWSIn(ctx, c.Region)
	if err != nil {
		return nil, nil, err
	}
	text, err := textfile.ReadRaw(c.File)
	if err != nil {
		return nil, nil, err
	}
	id, err := find(ctx, apigateway.NewFromConfig(config), c.ID, c.File, text)
	if err != nil {
		return nil, nil, err
	}
	if id == "" {
		return nil, nil, fmt.Errorf("there is no API with the title of %s: create it with postern api import, or select another API with --id", c.File)
	}
	t, err := preview.Fetch(ctx, config, id, c.Stage)
	if err != nil {
		return nil, nil, err
	}
	d, err := t.Compare(text)
	if err != nil {
		return nil, nil, fmt.Errorf("%s:%w", c.File, err)
	}
	return t, d, nil
}

// write prints, as text, what the deployment would change in the target stage.
func write(w io.Writer, t *preview.Stage, d *preview.Comparison) {
	switch {
	case t.Served == nil:
		cli.Fprintf(w, "The stage %s does not exist yet.\n", t.Name)
	case d.None():
		cli.Fprintf(w, "Nothing would change at the stage %s.\n", t.Name)
		return
	}
	section := func(title string, lines []string) {
		if len(lines) > 0 {
			cli.Fprintf(w, "%s:\n%s", title, cli.Lines("  "+strings.Join(lines, "\n  ")+"\n"))
		}
	}
	section("Changes", d.Changes)
	var access []string
	for _, a := range d.Access {
		access = append(access, a.String()+": "+wording.ShortList(a.Methods))
	}
	section("Access", access)
	if p := d.Policy; p != nil && p.Verdict != diff.Equal {
		section("Resource policy", strings.Split(strings.TrimSuffix(p.String(), "\n"), "\n"))
	}
}
