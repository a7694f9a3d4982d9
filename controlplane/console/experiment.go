package console

import (
	"html/template"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/internal/display/wording"
)

// experiment shows the report of the cluster's latest experiment, which may still be running.
func (v *visit) experiment() error {
	if v.cfg.Supervisor == nil {
		return apierr.NotFound(
			"There are no experiments here: `postern chaos run` needs a cluster that `postern cluster up` starts, or starts one itself")
	}
	latest, err := v.supervisor().LatestExperiment(v.ctx)
	if err != nil {
		return apierr.New(apierr.KindUnavailable, "", "%v", err)
	}
	// Embed the report without escaping. Only a user who may inject faults can write it, and the console's
	// pages do not run scripts from other sources.
	report := template.HTML(latest.Page) // The report is trusted, as explained above.
	page := frame{Title: "Experiment", Every: seldom, Data: struct {
		Running, Died bool
		DirFlag, Dir  string
		Report        template.HTML
	}{latest.Running, latest.Died, v.cfg.Supervisor.DirFlag(), wording.ShellWord(v.cfg.Supervisor.Dir()), report}}
	page.Crumbs = []ref{{Label: "Cluster", URL: Prefix + "cluster"}}
	if latest.Title != "" {
		page.Title = latest.Title
	}
	if latest.Running {
		page.Every = often
	}
	return v.show("experiment", page)
}
