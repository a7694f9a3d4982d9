package sweep

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/posternhq/postern/chaos"
	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/report"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
)

// Verdict says what a sweep has found out about one failure.
type Verdict string

// These are the verdicts.
const (
	Survived      Verdict = "survived"
	NotSurvived   Verdict = "not survived"
	Inconclusive  Verdict = "inconclusive"
	RemovesCaller Verdict = "removes the caller"
	Accepted      Verdict = "accepted"
)

// Row is the result of one failure.
type Row struct {
	// Fault names a resource by its ID, and NamedFault by its label.
	Fault      string `json:"fault"`
	NamedFault string `json:"named_fault"`
	// Name is the name with which the user can accept the failure.
	Name    string     `json:"name"`
	Kind    fault.Kind `json:"kind"`
	Verdict Verdict    `json:"result"`
	// Cause is a clause that explains any verdict but Survived and Accepted.
	Cause string `json:"cause,omitempty"`
	// Recovery is nil if nothing was measured.
	Recovery *application.Recovery `json:"measurement,omitempty"`
	// Experiment is the path of the file that repeats the row.
	Experiment string `json:"experiment,omitempty"`

	failure failure
}

func newRow(f failure) Row {
	return Row{
		Fault:      f.faultOn(f.id).String(),
		NamedFault: f.faultOn(f.name).String(),
		Name:       f.acceptName(),
		Kind:       f.kind,
		Verdict:    Inconclusive,
		failure:    f,
	}
}

// Figures returns the share of failed requests, the recovery time and the attempts per request, for a table.
func (r Row) Figures() []string {
	failed := "-"
	took := "-"
	attempts := "-"
	if m := r.Recovery; m != nil {
		if m.Requests > 0 {
			failed = fmt.Sprintf("%.0f%% of %d", m.FailedPercent(), m.Requests)
		}
		if m.Time != nil {
			took = m.Time.String()
		}
		if m.Attempts != nil {
			attempts = fmt.Sprintf("%.2f", *m.Attempts)
		}
	}
	return []string{failed, took, attempts}
}

// Result is the result of a sweep.
type Result struct {
	From    string `json:"from"`
	Request string `json:"request"`
	// DNSSpeed is how many times as fast as real time the DNS clock ran. Recovery times are on that clock.
	DNSSpeed float64         `json:"dns_speed"`
	Rows     []Row           `json:"failures"`
	Evidence evidence.Result `json:"evidence"`
	// Dependencies lists the resources from which the failures were derived.
	Dependencies []application.Dependency `json:"dependencies"`
	// ExternalCalls describes each connection that has left the simulation.
	ExternalCalls []string `json:"external_calls"`
	// Report is the path of the HTML report.
	Report string `json:"report"`
}

// write writes the result to a directory, as JSON and as a page.
func (r *Result) write(out string) error {
	page := report.Sweep{Title: r.Request + " from " + r.From, Evidence: r.Evidence, DNSSpeed: r.DNSSpeed, Dependencies: r.Dependencies}
	statuses := map[Verdict]evidence.Status{Survived: evidence.Observed, NotSurvived: evidence.Failed}
	for _, row := range r.Rows {
		shown := report.SweepRow{
			Fault:    row.NamedFault,
			Verdict:  string(row.Verdict),
			Status:   statuses[row.Verdict],
			Cause:    row.Cause,
			Figures:  row.Figures(),
			Recovery: row.Recovery,
		}
		if dir := filepath.Dir(row.Experiment); row.Recovery != nil {
			shown.Lines = chaos.HistoryIn(dir)
			shown.Link = filepath.Base(dir) + "/" + chaos.ReportFile
		}
		page.Rows = append(page.Rows, shown)
	}
	var html bytes.Buffer
	text, err := json.MarshalIndent(r, "", "  ")
	if err := errors.Join(err, report.WriteSweep(&html, page)); err != nil {
		return err
	}
	return errors.Join(os.WriteFile(filepath.Join(out, "sweep.json"), append(text, '\n'), 0o600), os.WriteFile(r.Report, html.Bytes(), 0o600))
}
