package report

import (
	"html/template"
	"io"

	"github.com/posternhq/postern/chaos/series"
)

// WriteSeries writes the page of a series, which links to the report of each run.
func WriteSeries(w io.Writer, s *series.Summary, command string) error {
	var charts []template.HTML
	for _, row := range s.ChartedRows() {
		charts = append(charts, embedded(s.Chart(row)))
	}
	return pageTemplates().ExecuteTemplate(w, "series", struct {
		*series.Summary
		Command string
		Charts  []template.HTML
	}{s, command, charts})
}
