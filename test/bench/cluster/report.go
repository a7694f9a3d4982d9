package main

import (
	"fmt"
	"io"
	"math"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// report is the result of a run.
type report struct {
	Platform string   `json:"platform"`
	Tables   []*table `json:"tables"`
}

func newReport() *report {
	return &report{Platform: fmt.Sprintf("%s/%s, %s, %d processors", runtime.GOOS, runtime.GOARCH, runtime.Version(), runtime.NumCPU())}
}

// table is the result of one experiment.
type table struct {
	Title   string   `json:"title"`
	Columns []string `json:"columns"`
	Rows    []*row   `json:"rows"`
	Goals   []goal   `json:"goals"`
	// goals contains the functions that compute Goals after all measurements have been recorded.
	goals []func()
}

// row holds the results of one compared system in one benchmark case. Its figures are the medians of the
// repeated measurements.
type row struct {
	Case   string `json:"case"`
	Who    string `json:"who"`
	Median turn   `json:"median"`
	Turns  []turn `json:"turns"`
}

// turn holds the figures of one measurement of one system, by column name.
type turn map[string]float64

// goal is a performance target: a measured value and the limit that it must meet.
type goal struct {
	What  string  `json:"what"`
	Value float64 `json:"value"`
	Limit float64 `json:"limit"`
	// Least is true if Limit is a minimum, and false if it is a maximum.
	Least bool `json:"at_least"`
	Met   bool `json:"met"`
}

// add records one measurement of the system who in the benchmark case what.
func (t *table) add(what, who string, figures turn) {
	r := t.row(what, who)
	if r == nil {
		r = &row{Case: what, Who: who}
		t.Rows = append(t.Rows, r)
	}
	r.Turns = append(r.Turns, figures)
}

func (t *table) row(what, who string) *row {
	for _, r := range t.Rows {
		if r.Case == what && r.Who == who {
			return r
		}
	}
	return nil
}

// limit says which values a goal accepts.
type limit struct {
	value float64
	least bool
}

func atLeast(v float64) limit { return limit{v, true} }
func atMost(v float64) limit  { return limit{v, false} }

func (t *table) goal(what string, value float64, l limit) {
	if math.IsNaN(value) || math.IsInf(value, 0) {
		// Add no goal, because one of the two systems was not measured.
		return
	}
	t.Goals = append(t.Goals, goal{what, value, l.value, l.least, l.least && value >= l.value || !l.least && value <= l.value})
}

// ratio adds a performance goal for the figure of the system who divided by that of the system peer. Both
// are measured in every round, and the goal applies to the median of the rounds' ratios.
func (t *table) ratio(what, kind, column, who, peer string, l limit) {
	t.goals = append(t.goals, func() {
		a, b := t.row(kind, who), t.row(kind, peer)
		if a == nil || b == nil {
			return
		}
		var ratios []float64
		for i := range min(len(a.Turns), len(b.Turns)) {
			ratios = append(ratios, a.Turns[i][column]/b.Turns[i][column])
		}
		t.goal(what+", times "+peer, median(ratios), l)
	})
}

// figure adds a goal for the median of a contender's figure.
func (t *table) figure(what, kind, column, who string, l limit) {
	t.goals = append(t.goals, func() {
		if r := t.row(kind, who); r != nil {
			t.goal(what, r.Median[column], l)
		}
	})
}

// worst adds a goal for the highest of a contender's figures.
func (t *table) worst(what, kind, column, who string, l limit) {
	t.goals = append(t.goals, func() {
		if r := t.row(kind, who); r != nil {
			t.goal(what, slices.Max(r.each(column)), l)
		}
	})
}

// timesBare is the column that compares a system with the minimal baseline server. It holds the value of
// the first column divided by the baseline's value in the same round.
const timesBare = "times bare"

// compare fills in the timesBare column, if the table has that column and the bare server was measured.
func (t *table) compare() {
	if !slices.Contains(t.Columns, timesBare) {
		return
	}
	for _, r := range t.Rows {
		if least := t.row(r.Case, "bare"); least != nil {
			for i := range min(len(r.Turns), len(least.Turns)) {
				r.Turns[i][timesBare] = r.Turns[i][t.Columns[0]] / least.Turns[i][t.Columns[0]]
			}
		}
	}
}

// summarize computes the medians and the goals.
func (t *table) summarize() {
	t.compare()
	for _, r := range t.Rows {
		r.Median = turn{}
		for _, c := range t.Columns {
			if values := r.each(c); len(values) > 0 {
				r.Median[c] = median(values)
			}
		}
	}
	for _, compute := range t.goals {
		compute()
	}
	t.goals = nil
}

func (r *row) each(column string) (values []float64) {
	for _, t := range r.Turns {
		if v, ok := t[column]; ok {
			values = append(values, v)
		}
	}
	return values
}

func (r *report) met() bool {
	return !slices.ContainsFunc(r.Tables, func(t *table) bool {
		return slices.ContainsFunc(t.Goals, func(g goal) bool { return !g.Met })
	})
}

func median(values []float64) float64 {
	if len(values) == 0 {
		return math.NaN()
	}
	sorted := slices.Sorted(slices.Values(values))
	return sorted[len(sorted)/2]
}

// percentile returns the percentile p of all. It sorts all in place.
func percentile(all []time.Duration, p float64) time.Duration {
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	return all[min(len(all)-1, int(float64(len(all))*p))]
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// number formats v with three digits, or with all digits before the decimal point if there are more.
func number(v float64) string {
	switch size := math.Abs(v); {
	case v == math.Trunc(v) || size >= 100:
		return fmt.Sprintf("%.0f", v)
	case size >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// print prints the medians. The first figure also has its range.
func (t *table) print(w io.Writer) error {
	turns := 0
	lines := [][]string{append([]string{"", ""}, t.Columns...)}
	if len(t.Columns) > 0 {
		lines[0] = slices.Insert(lines[0], 3, "least", "most")
	}
	last := ""
	for _, r := range t.Rows {
		turns = max(turns, len(r.Turns))
		line := []string{r.Case, r.Who}
		if r.Case == last {
			line[0] = ""
		}
		last = r.Case
		for i, c := range t.Columns {
			text := "–"
			if v, ok := r.Median[c]; ok {
				text = number(v)
			}
			line = append(line, text)
			if i == 0 {
				if values := r.each(c); len(values) > 0 {
					line = append(line, number(slices.Min(values)), number(slices.Max(values)))
				} else {
					line = append(line, "–", "–")
				}
			}
		}
		lines = append(lines, line)
	}
	fmt.Fprintf(w, "%s; medians of %d turns\n\n", t.Title, turns)
	widths := make([]int, len(lines[0]))
	for _, line := range lines {
		for i, text := range line {
			widths[i] = max(widths[i], utf8.RuneCountInString(text))
		}
	}
	for _, line := range lines {
		var b strings.Builder
		for i, text := range line {
			space := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(text))
			if i < 2 {
				b.WriteString(text + space + "  ")
			} else {
				b.WriteString(space + text + "  ")
			}
		}
		fmt.Fprintln(w, strings.TrimRight(b.String(), " "))
	}
	_, err := fmt.Fprintln(w)
	return err
}

// print prints the goals of all tables.
func (r *report) print(w io.Writer) error {
	fmt.Fprintln(w, r.Platform)
	width := 0
	for _, t := range r.Tables {
		for _, g := range t.Goals {
			width = max(width, utf8.RuneCountInString(g.What))
		}
	}
	for _, t := range r.Tables {
		for _, g := range t.Goals {
			verdict, bound := "met   ", "at most "
			if !g.Met {
				verdict = "MISSED"
			}
			if g.Least {
				bound = "at least"
			}
			fmt.Fprintf(
				w, "%s  %s%s  %7s  %s %s\n", verdict, g.What,
				strings.Repeat(" ", width-utf8.RuneCountInString(g.What)), number(g.Value), bound,
				number(g.Limit),
			)
		}
	}
	return nil
}
