package staleness

import (
	"fmt"
	"time"

	"github.com/posternhq/postern/internal/display/chart"
)

// RenderSVG draws the windows as an SVG. Each question that changed gets a panel, with one bar for each place.
// The bound is nil if the user gave none.
func (r Result) RenderSVG(bound *time.Duration) string {
	var panels []chart.Panel
	for _, q := range r.Questions {
		if q.Changed {
			panels = append(panels, q.chartPanel(bound))
		}
	}
	return chart.Staleness("How long the old answer outlived the commit", panels).String()
}

func (q Question) chartPanel(bound *time.Duration) chart.Panel {
	p := chart.Panel{Title: q.Text, Subtitle: q.DescribeCause(), Span: time.Duration(q.Resolution)}
	if q.DNS && q.DNSSpeed != 1 {
		p.Clock = ", on the DNS clock"
	}
	if bound != nil {
		p.Mark = &chart.Mark{At: *bound, Label: "--max"}
	}
	for _, w := range q.Windows {
		p.Windows = append(p.Windows, chart.Window{
			Label:   w.Place,
			Note:    w.chartNote(),
			Old:     time.Duration(w.Old),
			New:     time.Duration(w.NewAfter),
			Renewed: w.State == Changed,
		})
	}
	return p
}

// chartNote returns the text that the chart shows beside the window's bar.
func (w Window) chartNote() string {
	switch w.State {
	case Changed:
		return fmt.Sprintf("%v, %d old answers", w.Old, w.OldAnswers)
	case Unchanged, NeverResponded:
		return string(w.State)
	}
	return fmt.Sprintf("%s after %v", w.State, w.Old)
}

// DescribeCause describes the commit from which a question's times are counted.
func (q Question) DescribeCause() string {
	return fmt.Sprintf("committed by %s as version %d; sampled every %v", q.Operation, q.Version, q.Resolution)
}
