package console

import (
	"cmp"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/display/chart"
	"github.com/posternhq/postern/internal/display/progress"
	"github.com/posternhq/postern/internal/display/wording"
	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
)

// maxCharted limits the panels of the staleness chart, and the resolvers or edges in each panel.
const maxCharted = 6

// Chart returns the staleness chart of the version, or "" if the cluster knows no times to draw.
//
// `postern staleness` measures the same chart by sending requests. This one uses only what the cluster
// reports: when each name server applies a DNS change, when the last cached answer expires, and which edges
// are behind right now. The cluster does not record when an edge or a resolver caught up, although a
// resolver's cache is usually the last to do so. Such places get a row that says so.
func (j *journey) Chart() template.HTML {
	panels := j.panels(time.Now())
	if len(panels) == 0 {
		return ""
	}
	svg := chart.Staleness("Old answers after the commit, as far as they are recorded", panels).Unstyled()
	return template.HTML(svg) // Package chart escapes all text.
}

func (j *journey) panels(now time.Time) (panels []chart.Panel) {
	if p := j.edgePanel(now); len(p.Windows) > 0 {
		panels = append(panels, p)
	}
	// While the DNS clock is frozen, its instants have no real time.
	if j.DNS.GetFrozen() {
		return panels
	}
	for _, change := range j.Changes[:min(len(j.Changes), maxCharted)] {
		if p := j.dnsPanel(change, now); slices.ContainsFunc(p.Windows, func(w chart.Window) bool { return w.Old > 0 }) {
			panels = append(panels, p)
		}
	}
	return panels
}

// edgePanel returns a panel with the edges that do not serve the version yet.
func (j *journey) edgePanel(now time.Time) chart.Panel {
	if len(j.Writes) == 0 {
		return chart.Panel{}
	}
	age := max(0, now.Sub(time.Unix(0, j.Writes[0].GetTimeUnixNano())))
	p := chart.Panel{Title: "Edges that have not confirmed the change", Mark: &chart.Mark{At: age, Label: "now"}}
	behind := 0
	for _, edge := range j.Edges {
		if progress.Shows([]*adminv1.Place{edge}, j.Version) == 1 {
			continue
		}
		if behind++; behind <= maxCharted {
			p.Windows = append(p.Windows, chart.Window{Label: edge.GetId(), Old: age, Note: "unconfirmed after " + progress.For(age)})
		}
	}
	p.Subtitle = ofAll(behind, len(j.Edges), "edge")
	if others := len(j.Edges) - behind; behind > 0 && others > 0 {
		p.Windows = append(p.Windows, chart.Window{Label: wording.Counted(others, "other edge"), Note: "caught up, time not recorded"})
	}
	return p
}

// dnsPanel returns a panel with the name servers and the slowest resolvers of a DNS change.
func (j *journey) dnsPanel(change *adminv1.DnsChangeStatus, now time.Time) chart.Panel {
	committed := time.Unix(0, change.GetSubmittedAtUnixNano())
	// Like `postern staleness`, the panel uses the DNS clock. It assumes that the clock's speed has not changed.
	speed := cmp.Or(j.DNS.GetSpeed(), 1)
	sinceCommit := func(t time.Time) time.Duration { return time.Duration(float64(t.Sub(committed)) * speed) }
	age := max(0, sinceCommit(now))
	p := chart.Panel{
		Title:    progress.Names(change.GetNames(), 1),
		Subtitle: fmt.Sprintf("version %d", change.GetIndex()),
		Clock:    ", on the DNS clock",
		Mark:     &chart.Mark{At: age, Label: "now"},
	}
	for _, instant := range change.GetInstants() {
		w := chart.Window{Label: "name server " + instant.GetPlace()}
		after := sinceCommit(time.Unix(0, instant.GetWallUnixNano()))
		switch {
		case change.GetStatus() == "REJECTED":
			w.Note = "a DNS server rejected it"
		case instant.GetLost():
			w.Old, w.Note = age, "the change was lost"
		case instant.GetOvertaken():
			w.Old, w.Note = age, "an older change replaced it"
		case after <= 0:
			// The change took no time, or the DNS clock has been advanced since.
			w.Renewed, w.Note = true, "visible"
		default:
			w.Old, w.New, w.Renewed = after, after, true
			w.Note = "visible after " + progress.For(after)
		}
		p.Windows = append(p.Windows, w)
	}
	resolvers := slices.DeleteFunc(j.Waiting(), func(s progress.Step) bool {
		return s.Change != change || s.Kind == "authority"
	})
	for _, s := range resolvers[max(0, len(resolvers)-maxCharted):] {
		w := chart.Window{Label: resolverLabel(s.Place), Old: age, Note: "still old after " + progress.For(age)}
		if !s.UntilWall.IsZero() {
			w.Old = max(0, sinceCommit(s.UntilWall))
			w.Note = "old for up to " + progress.For(w.Old)
			if s.Kind == "resolver" && s.State != "stale" {
				// The resolver can still cache an old answer, so the start of its new answers is unknown.
				w.Note = "waits for the name servers"
			} else {
				w.New, w.Renewed = w.Old, true
			}
		}
		p.Windows = append(p.Windows, w)
	}
	p.Windows = append(p.Windows, j.unrecorded(change)...)
	return p
}

// unrecorded returns rows without bars for the resolvers and DNS servers whose times are unknown.
func (j *journey) unrecorded(change *adminv1.DnsChangeStatus) (rows []chart.Window) {
	caughtUp := 0
	for _, s := range j.Steps {
		if s.Change == change && s.Kind != "authority" && s.State == progress.Done {
			caughtUp++
		}
	}
	if caughtUp > 0 {
		label := wording.Counted(caughtUp, "resolver cache") + ", caught up"
		rows = append(rows, chart.Window{Label: label, Note: "unknown: up to a TTL longer"})
	}
	if len(j.Unasked) > 0 {
		rows = append(rows, chart.Window{Label: wording.Counted(len(j.Unasked), "DNS server"), Note: "unknown: no response"})
	}
	return rows
}

// resolverLabel shortens the ID of a resolver, or of one of its caches, to fit beside a bar.
func resolverLabel(place string) string {
	const room = 32
	if i := strings.Index(place, "vpc-"); i >= 0 && len(place) > room {
		return place[i:]
	}
	return place
}
