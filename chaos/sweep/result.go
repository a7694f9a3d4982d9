package sweep

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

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
)

// Row is the result of one failure.
type Row struct {
	Fault   string     `json:"fault"`
	Kind    fault.Kind `json:"kind"`
	Verdict Verdict    `json:"result"`
	// Cause is a clause that explains any verdict but Survived.
	Cause string `json:"cause,omitempty"`
	// Recovery is nil if nothing was measured.
	Recovery *application.Recovery `json:"measurement,omitempty"`
	// Experiment is the path of the file that repeats the row.
	Experiment string `json:"experiment,omitempty"`
}

// Figures returns the share of failed requests, the recovery time and the attempts per request, for a table.
func (r Row) Figures() []string {
	failed := "-"
	took := "-"
	attempts := "-"
	if m := r.Recovery; m != nil {
		failed = fmt.Sprintf("%.0f%% of %d", m.FailedPercent(), m.Requests)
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
	// Report is the path of the HTML report.
	Report string `json:"report"`
}

func evidenceOf(rows []Row, only []fault.Kind, bound time.Duration) evidence.Result {
	var result evidence.Result
	counts := map[Verdict]int{}
	triedKinds := map[fault.Kind]bool{}
	var skipped []string
	for _, row := range rows {
		counts[row.Verdict]++
		if row.Verdict == RemovesCaller {
			skipped = append(skipped, row.Fault)
		} else {
			triedKinds[row.Kind] = true
		}
	}
	tried := len(rows) - len(skipped)
	survives := result.Require("The application recovers from each single failure within %v", bound)
	switch {
	case counts[NotSurvived] > 0:
		survives.Fail("The application does not survive %d of %d failures.", counts[NotSurvived], tried)
	case counts[Inconclusive] > 0:
		survives.Miss("There is no result for %d of %d failures.", counts[Inconclusive], tried)
	case tried == 0:
		survives.Miss("No failure was tried. Call from another zone or region, or select other kinds of failure.")
	default:
		survives.Observe("The application survives %d of %d failures.", tried, tried)
	}
	var others []string
	for _, kind := range Kinds {
		if !slices.Contains(only, kind) {
			others = append(others, string(kind))
		} else if !triedKinds[kind] {
			survives.Miss("No failure of the kind %s was tried: the request meets none, or each removes the caller.", kind)
		}
	}
	if len(skipped) > 0 {
		result.Exclude("The failures that remove the caller: %s. Try them with another --subnet or --from.", strings.Join(skipped, ", "))
	}
	if len(only) > 0 && len(others) > 0 {
		result.Exclude("These kinds of failure: %s.", strings.Join(others, ", "))
	}
	result.Exclude("Several failures at once, partial failures, and the return after a failure.")
	return result
}

// write writes the result to a directory, as JSON and as a page.
func (r *Result) write(out string) error {
	page := report.Sweep{Title: r.Request + " from " + r.From, Evidence: r.Evidence, DNSSpeed: r.DNSSpeed}
	statuses := map[Verdict]evidence.Status{Survived: evidence.Observed, NotSurvived: evidence.Failed}
	for _, row := range r.Rows {
		shown := report.SweepRow{
			Fault:    row.Fault,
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
