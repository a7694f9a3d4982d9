// Package report renders a chaos run as one self-contained page. The page shows the results, a timeline of
// faults, leaders, requests, versions and DNS names, the evidence for violations, and the log lines.
//
// The page is written for a person who did not run the experiment. It works without scripts, on paper, and
// on light and dark screens of any width. It has the style of the console, which shows it during the run.
// Package verdict computes the outcome.
package report

import (
	"bufio"
	"cmp"
	"embed"
	"fmt"
	"html/template"
	"io"
	"iter"
	"os"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/posternhq/postern/chaos/application"
	"github.com/posternhq/postern/chaos/check"
	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/chaos/leadership"
	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/runner"
	"github.com/posternhq/postern/chaos/verdict"
	"github.com/posternhq/postern/controlplane/console"
	"github.com/posternhq/postern/deploy/processes"
	"github.com/posternhq/postern/internal/evidence"
	"github.com/posternhq/postern/internal/fault"
)

// Input contains the data for a report.
type Input struct {
	Title, Description string
	// Start is when the history began. Command repeats the run.
	Start   time.Time
	Command string
	// Lines reads the history. It is called twice.
	Lines    func() iter.Seq2[history.Line, error]
	Verdicts []check.Verdict
	// Journal may be nil.
	Journal *runner.Journal
	Outcome verdict.Outcome
	measure.Summary
	// Recovery and DNSSpeed are set only if the experiment has a client.
	Recovery *application.Recovery
	DNSSpeed float64
	// Logs contains the path of each process's log file, by process name.
	Logs map[string]string
}

//go:embed *.html
var templateFiles embed.FS

var pageTemplates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(template.FuncMap{
		"style":       func() template.CSS { return template.CSS(console.Style()) },
		"class":       func(r verdict.Result) string { return cssClassOf(r.Status()) },
		"statusClass": cssClassOf,
		"short":       formatShort,
	}).ParseFS(templateFiles, "*.html"))
})

// finding is a finding of the outcome, with the evidence if it concerns a guarantee.
type finding struct {
	verdict.Finding
	Class    string
	Checked  int
	Evidence []link
}

type link struct{ Text, To string }

// faultRow describes a fault, including which processes could not reach each other.
type faultRow struct{ Text, When, Apart, To string }

type page struct {
	Input
	// Class is the CSS class of the outcome.
	Class         string
	Began, Length string
	// First contains the important findings, which are always shown.
	First []finding
	// Held and Untested contain the guarantees that held, and those that were not exercised.
	Held, Untested []finding
	Hypothesis     []*probe
	Availability   *availabilityChart
	Timeline       *timeline
	Visibility     *visibilityChart
	// FocusCharts shows what the experiment asked or what failed, and OtherCharts the remaining services.
	FocusCharts, OtherCharts []template.HTML
	// Terms contains the last rows of Leadership, and MoreTerms counts the earlier rows.
	Terms          []leadership.Row
	MoreTerms      int
	Faults         []faultRow
	Endpoints      []endpointRow
	Activities     []*activity
	MoreActivities int
	Log            []logLine
	MoreLog        int
}

type endpointRow struct {
	*processStats
	GapTo string
}

// Percentile formats a percentile of the latencies, if it was measured.
func (r endpointRow) Percentile(fraction float64) string {
	switch {
	case r.Untimed > 0:
		return ""
	case r.IsUnansweredAt(fraction):
		return "failed"
	}
	return formatShort(r.Quantile(fraction))
}

func formatShort(d time.Duration) string {
	if d < 10*time.Millisecond {
		return d.Round(10 * time.Microsecond).String()
	}
	return d.Round(time.Millisecond).String()
}

// Write writes the page.
func Write(w io.Writer, in Input) error { return renderTemplate(w, "page", in) }

// WriteFragment writes the report as a fragment for the console. It omits the logs, which the console shows itself.
func WriteFragment(w io.Writer, in Input) error {
	in.Logs = nil
	return renderTemplate(w, "report", in)
}

func renderTemplate(w io.Writer, part string, in Input) error {
	p := page{
		Input: in,
		Began: in.Start.UTC().Format("2006-01-02 15:04:05 UTC"),
		Class: cssClassOf(in.Outcome.Evidence.Status()),
	}
	switch in.Outcome.Headline {
	case "Running":
		p.Class = "running"
	case verdict.NothingTested:
		p.Class = cssClassOf(evidence.Missing)
	}
	p.Log, p.MoreLog = readLogs(in)
	var all []*activity
	until := time.Duration(0)
	if in.Journal != nil {
		all, p.Hypothesis = activitiesOfJournal(in.Start, in.Journal)
		for _, a := range all {
			until = max(until, time.Duration(a.span.to)*time.Microsecond)
		}
	}
	c, err := summarizeHistory(in.Lines, until)
	if err != nil {
		return err
	}
	c.leadership = in.Leadership
	c.lacksUserRequests = in.LacksUserRequests()
	p.Length = formatOffset(c.length)
	p.Timeline = &timeline{length: c.length, link: p.logLinkAt}
	drawTimeline(c, activityRows(p.Timeline, all), p.Timeline)
	p.Activities, p.MoreActivities = selectShownActivities(all)
	p.Availability = newAvailabilityChart(c, in.Recovery, in.DNSSpeed)
	p.groupFindings(c)
	p.drawCharts(c)
	terms := c.leadership.Rows()
	p.MoreTerms = max(len(terms)-maxBars, 0)
	p.Terms = terms[p.MoreTerms:]
	p.Visibility = newVisibilityChart(in.Staleness)
	for _, f := range c.faults[:min(len(c.faults), maxBars)] {
		when := formatOffset(f.from) + " to " + formatOffset(f.to)
		if f.to == c.length {
			when = "from " + formatOffset(f.from) + " on"
		}
		p.Faults = append(p.Faults, faultRow{f.text, when, describeUnreachability(f.text), p.logLinkAt(f.from)})
	}
	for _, name := range sortedNames(c.endpoints) {
		e := c.endpoints[name]
		p.Endpoints = append(p.Endpoints, endpointRow{e, p.logLinkAt(e.GapAt)})
	}
	out := bufio.NewWriter(w)
	if err := pageTemplates().ExecuteTemplate(out, part, p); err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	return out.Flush()
}

func cssClassOf(status evidence.Status) string {
	switch status {
	case evidence.Failed:
		return "bad"
	case evidence.Observed:
		return "good"
	}
	return "warn"
}

// groupFindings splits the outcome's findings into First, Held and Untested.
func (p *page) groupFindings(c *historySummary) {
	for _, f := range p.Outcome.Findings {
		one := finding{Finding: f, Class: cssClassOf(f.Result.Status())}
		at := slices.IndexFunc(p.Verdicts, func(v check.Verdict) bool { return v.Guarantee == f.Guarantee })
		if f.Guarantee > 0 && at >= 0 {
			v := p.Verdicts[at]
			one.Checked = v.Checked
			for _, l := range v.Evidence {
				one.Evidence = append(one.Evidence, link{c.formatEvidence(l), p.logLinkAt(l.Call)})
			}
		}
		switch {
		case f.Guarantee == 0 || f.PreventsPass():
			p.First = append(p.First, one)
		case f.Result == verdict.Held:
			p.Held = append(p.Held, one)
		case p.Outcome.Shows(f.Result):
			one.Class = ""
			p.Untested = append(p.Untested, one)
		}
	}
}

// formatEvidence formats a line of evidence. It refers to faults by their numbers on the page.
func (c *historySummary) formatEvidence(l history.Line) string {
	for i, f := range c.faults {
		switch {
		case f.key != l.Key:
		case l.Kind == history.Fault && l.Call == f.from:
			return fmt.Sprintf("%s: fault %d begins: %s", formatOffset(l.Call), i+1, f.text)
		case l.Kind == history.Healed && l.Call == f.to:
			return fmt.Sprintf("%s: fault %d is cleared: %s", formatOffset(l.Call), i+1, f.text)
		case l.Kind == history.Imposed && l.Call >= f.from && l.Call <= f.to:
			return fmt.Sprintf("%s: fault %d is in force everywhere", formatOffset(l.Call), i+1)
		}
	}
	return l.String()
}

// describeUnreachability describes which processes cannot reach each other during a fault.
func describeUnreachability(text string) string {
	f, err := fault.Parse(text)
	on, to := strings.Join(f.On, ", "), strings.Join(f.To, ", ")
	switch {
	case err != nil:
	case f.Has(fault.Stops):
		return "Nobody could reach " + on + "."
	case f.Has(fault.BlocksDials) && f.Both:
		return fmt.Sprintf("%s and %s could not reach each other.", on, to)
	case f.Has(fault.Severs):
		return fmt.Sprintf("%s could not reach %s, which could still send.", on, to)
	case f.Has(fault.BlocksDials):
		return fmt.Sprintf("%s could not connect to %s.", on, to)
	}
	return ""
}

// maxLogLines bounds the log on the page. Warnings and errors take precedence.
const maxLogLines = 1500

type logLine struct {
	ms                  int64
	At, From, Level, Of string
}

// logLinkAt returns a link to the first log line at a given time.
func (p *page) logLinkAt(us int64) string {
	if len(p.Log) == 0 {
		return ""
	}
	i := sort.Search(len(p.Log)-1, func(i int) bool { return p.Log[i].ms >= us/1000 })
	return fmt.Sprintf("#log%d", i)
}

// readLogs reads the log lines of the run. A log may be missing, because a fault can destroy it.
func readLogs(in Input) (kept []logLine, left int) {
	var all []logLine
	for _, name := range sortedNames(in.Logs) {
		lines, err := readLog(name, in.Logs[name], in.Start)
		if all = append(all, lines...); err != nil {
			all = append(all, logLine{0, formatOffset(0), name, "ERROR", "postern chaos can't read this log: " + err.Error()})
		}
	}
	if left = len(all) - maxLogLines; left > 0 {
		rank := map[string]int{"ERROR": 0, "WARN": 1, "INFO": 2}
		slices.SortStableFunc(all, func(a, b logLine) int { return cmp.Compare(rank[a.Level], rank[b.Level]) })
		all = all[:maxLogLines]
	}
	slices.SortStableFunc(all, func(a, b logLine) int { return cmp.Compare(a.ms, b.ms) })
	return all, max(left, 0)
}

func readLog(name, file string, start time.Time) (all []logLine, err error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 1<<20)
	var line processes.LogLine
	for lines.Scan() {
		line = processes.ParseLine(name, lines.Bytes(), line.Time)
		if line.Time.Before(start) {
			continue
		}
		text := line.Message
		for _, attribute := range line.Attributes {
			text += " " + attribute[0] + "=" + attribute[1]
		}
		ms := line.Time.Sub(start).Milliseconds()
		all = append(all, logLine{ms, formatOffset(ms * 1000), name, line.Level, text})
	}
	return all, lines.Err()
}
