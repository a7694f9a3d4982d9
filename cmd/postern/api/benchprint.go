package api

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/chaos/measure"
	"github.com/posternhq/postern/chaos/traffic/bench"
	"github.com/posternhq/postern/cmd/postern/cli"
)

// showLoad shows the state of a load test.
func (p *progress) showLoad(state bench.Progress) {
	if state.Elapsed == 0 {
		p.show(state.Activity)
		return
	}
	bar := cli.Bar(int(min(state.Elapsed, state.Length).Milliseconds()), int(state.Length.Milliseconds()), 20)
	p.show(fmt.Sprintf("%s %s: %s requests", bar, state.Activity, cli.Thousands(float64(state.Requests))))
}

func printBench(g *cli.Globals, r *bench.Report) {
	how := "responses per second"
	if r.Saturated {
		how += " at saturation"
	}
	cli.Fprintf(g.Stdout, "%s: %s %s\n\n", r.Request, formatRate(r.Throughput), how)
	row := []string{formatRate(r.Rate) + " requests/s"}
	for _, p := range []struct{ fraction, ms float64 }{
		{0.5, r.Latency.P50}, {0.9, r.Latency.P90}, {0.99, r.Latency.P99}, {0.999, r.Latency.P999}, {1, r.Latency.Max},
	} {
		if r.IsUnansweredAt(p.fraction) {
			row = append(row, "failed")
		} else {
			row = append(row, fmt.Sprintf("%.2f ms", p.ms))
		}
	}
	cli.Table(g.Stdout, [][]string{{"LATENCY AT", "P50", "P90", "P99", "P99.9", "MAX"}, row})
	rows := [][]string{{"DECISION", "STATUS", "REQUESTS", "SHARE"}}
	for _, result := range r.Results {
		status := "-"
		if result.Status != 0 {
			status = strconv.Itoa(result.Status)
		}
		if result.Class.IsMaskedBy(result.Status) {
			status += " (masks an error)"
		}
		share := fmt.Sprintf("%.1f%%", 100*float64(result.Requests)/float64(r.Requests))
		rows = append(rows, []string{result.Decision, status, cli.Thousands(float64(result.Requests)), share})
	}
	cli.Fprintln(g.Stdout)
	cli.Table(g.Stdout, rows)
	var edges []string
	for _, edge := range slices.Sorted(maps.Keys(r.Edges)) {
		edges = append(edges, edge+" "+cli.Thousands(float64(r.Edges[edge])))
	}
	if len(edges) > 0 {
		cli.Fprintf(g.Stdout, "\nResponses by edge: %s.\n", strings.Join(edges, ", "))
	}
	if len(r.Missing) > 0 {
		cli.Fprintf(g.Stdout, "These edges never responded: %s.\n", strings.Join(r.Missing, ", "))
	}
	if r.Failure != "" {
		cli.Fprintf(g.Stdout, "The first request without a response failed with: %s\n", r.Failure)
	}
	if r.Unsent > 0 {
		cli.Fprintf(g.Stdout, "%s requests were never sent.\n", cli.Thousands(float64(r.Unsent)))
	}
	cli.Fprintln(g.Stdout)
	cli.PrintEvidence(g.Stdout, r.Evidence)
}

// formatRate keeps the fraction of a low rate, which would otherwise be printed as 0.
func formatRate(perSecond float64) string {
	if perSecond < 10 {
		return measure.FormatNumber(perSecond)
	}
	return cli.Thousands(perSecond)
}
