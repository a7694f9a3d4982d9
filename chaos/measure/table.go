package measure

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/posternhq/postern/chaos/experiment"
)

var columns = []string{"Clients", "Period", "Requests", "Rate", "Errors", "p50", "p99", "Max", "Stale for", "Recovery"}

// tooFew stands for a figure that needs more requests.
const tooFew = "too few"

// Title says which fault the effect belongs to.
func (e Effect) Title() string {
	title := fmt.Sprintf("%s, from %v", e.Fault, e.From)
	if e.To != nil {
		title += fmt.Sprintf(" to %v", *e.To)
	}
	if e.HasLaterFaults {
		title += ", together with later faults"
	}
	return title
}

// Table formats the effect for the terminal and the report, with a heading. It omits the columns that have no figure.
func (e Effect) Table() [][]string {
	rows := e.rows()
	table := make([][]string, 1+len(rows))
	for column, name := range columns {
		if !slices.ContainsFunc(rows, func(row []string) bool { return row[column] != "" && row[column] != tooFew }) {
			continue
		}
		table[0] = append(table[0], name)
		for i, row := range rows {
			table[i+1] = append(table[i+1], row[column])
		}
	}
	return table
}

func (e Effect) rows() (rows [][]string) {
	for _, s := range e.Services {
		for _, period := range experiment.Periods {
			var label, recovery string
			switch period {
			case experiment.PeriodBefore:
				label = s.Label
			case experiment.PeriodDuring:
				recovery = s.Recovery.String()
				if s.IsIncomplete {
					recovery = "unknown: the edges cannot see all errors and delays"
				}
			}
			row := append([]string{label, string(period)}, s.cellsOf(period)...)
			rows = append(rows, append(row, recovery))
		}
	}
	return rows
}

func (s ServiceEffect) cellsOf(period experiment.Period) []string {
	f := s.Periods[period]
	if f.Requests == 0 || s.IsIncomplete && period != experiment.PeriodBefore {
		return []string{strconv.Itoa(f.Requests), "", "", "", "", "", ""}
	}
	rate := tooFew
	if f.Rate != nil {
		rate = FormatNumber(*f.Rate) + "/s"
	}
	errors := fmt.Sprintf("%d of %d", f.Errors, f.Requests)
	if f.ErrorPercent != nil {
		errors = FormatNumber(*f.ErrorPercent) + "%"
	}
	if s.damage.isUntimed {
		return []string{strconv.Itoa(f.Requests), rate, errors, "", "", "", ""}
	}
	return []string{strconv.Itoa(f.Requests), rate, errors, f.P50.String(), f.P99.String(), f.Max.String(), f.Staleness.String()}
}

// FormatNumber rounds a number to two significant digits, but keeps all digits before the point.
func FormatNumber(value float64) string {
	if value >= 10 {
		return strconv.FormatFloat(value, 'f', 0, 64)
	}
	return strconv.FormatFloat(value, 'g', 2, 64)
}

func (l *Latency) String() string {
	switch {
	case l == nil:
		return tooFew
	case l.IsFailure:
		return "failed"
	case time.Duration(l.Time) < 10*time.Millisecond:
		return FormatNumber(1000*time.Duration(l.Time).Seconds()) + "ms"
	}
	return l.Time.String()
}

func (s *Staleness) String() string {
	switch {
	case s == nil:
		return ""
	case s.IsLowerBound:
		return "over " + s.Time.String() + " at " + s.Place
	case s.Time < s.Resolution:
		return "under " + s.Resolution.String()
	}
	return s.Time.String() + " at " + s.Place
}
