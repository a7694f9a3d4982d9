package verdict

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/posternhq/postern/chaos/calls"
	"github.com/posternhq/postern/chaos/experiment"
	"github.com/posternhq/postern/chaos/runner"
)

// maxQuotedRunes limits the length of quoted output. The journal contains the full text.
const maxQuotedRunes = 160

// FailuresCountAsSlow explains a percentile that falls on failed requests.
var FailuresCountAsSlow = fmt.Sprintf("a failed request counts as slower than %v", calls.RequestTimeout)

// DescribeObserved describes the result of an activity, and its tolerance if that was not met.
func DescribeObserved(r *runner.Run) string {
	tolerance := r.Tolerance()
	if r.IsDry() {
		return "skipped because of a dry run"
	}
	if r.IsPostponed() {
		return "its period had not begun"
	}
	text := strings.Join(r.Exception, "; ")
	if r.FailedToRun() && text != "" {
		// The text is the cause of a failure, and not a result.
		return text
	}
	contrast := " instead of "
	if p := r.PosternProvider(); text == "" && p != nil && p.IsMeasurement() {
		text = describeMeasurement(r) + describePeriod(r)
		contrast = ", but the tolerance is "
	}
	if text == "" {
		text = formatOutput(r.Output, tolerance)
	}
	if r.ToleranceMet != nil && !*r.ToleranceMet && tolerance != nil {
		if r.IsLowerBound() && r.PosternProvider().Quantile > 0 {
			text += " (" + FailuresCountAsSlow + ")"
		}
		text += contrast + DescribeExpected(r)
	}
	return text
}

// describeMeasurement returns a clause that says what a probe has measured.
func describeMeasurement(r *runner.Run) string {
	p := r.PosternProvider()
	number, _ := r.Output.(float64)
	value := formatMeasurement(p, number)
	groups := map[string]string{"writes": "the writes", "reads": "the reads", calls.Own: "your requests", calls.All: "all requests"}
	requests := cmp.Or(groups[p.Calls], "the requests to "+p.Calls)
	switch {
	case p.Recovery:
		return "the client recovered after " + value
	case p.Association != "":
		return fmt.Sprintf("resolved after %s (± %.1f s) on the DNS clock", value, r.Uncertainty)
	case p.CallRecovery && r.IsLowerBound():
		return fmt.Sprintf("%s had not recovered %s", requests, value)
	case p.CallRecovery:
		return fmt.Sprintf("%s were normal %s", requests, value)
	case p.IsErrorRate() && r.Requests > 0:
		determiner, noun, _ := strings.Cut(requests, " ")
		return fmt.Sprintf("%s of %s %d %s failed", value, determiner, r.Requests, noun)
	case p.IsErrorRate():
		return fmt.Sprintf("%s of %s failed", value, requests)
	case p.Staleness == nil:
		return fmt.Sprintf("the %s latency of %s was %s", nameOfQuantile(p.Quantile), requests, value)
	case p.Staleness.Of == experiment.Revoked:
		return "revoked access last worked after " + value
	}
	return fmt.Sprintf("the bound on the %s staleness of %s was %s", nameOfQuantile(p.Staleness.Quantile), p.Staleness.Of, value)
}

// describePeriod continues the clause of describeMeasurement with the part of the run that was measured.
func describePeriod(r *runner.Run) string {
	switch p := r.PosternProvider(); {
	case r.MissedDuring != nil:
		return fmt.Sprintf(" over the whole run, but %s during the step %q", formatMeasurement(p, r.MissedDuring.Value), r.MissedDuring.Step)
	case p.CallRecovery && p.Period == experiment.PeriodAfter:
		return fmt.Sprintf(" after the end of the step %q", r.MeasuredStep)
	case p.CallRecovery:
		return fmt.Sprintf(" after the start of the step %q", r.MeasuredStep)
	case p.Period != "":
		return fmt.Sprintf(" %s the step %q", p.Period, r.MeasuredStep)
	}
	return ""
}

// formatMeasurement formats the result of a probe, in a unit that suits its size.
func formatMeasurement(p *experiment.Postern, value float64) string {
	switch d := time.Duration(value * float64(time.Millisecond)); {
	case p.IsErrorRate() || d < time.Second:
		return quoteValue(value) + unitOf(p)
	case d < 2*time.Minute:
		return fmt.Sprintf("%.4g s", d.Seconds())
	default:
		return d.Round(time.Second).String()
	}
}

func nameOfQuantile(fraction float64) string {
	if fraction == 1 {
		return "highest"
	}
	return fmt.Sprintf("p%.6g", 100*fraction)
}

// unitOf returns the unit of a probe's result after a space, or an empty string. The probe may be nil.
func unitOf(p *experiment.Postern) string {
	switch {
	case p == nil || !p.IsMeasurement():
		return ""
	case p.IsErrorRate():
		return " %"
	}
	return " ms"
}

// DescribeExpected describes what the tolerance of an activity accepts. It returns an empty string if there is no
// tolerance.
func DescribeExpected(r *runner.Run) string {
	if r.Tolerance() == nil {
		return ""
	}
	unit := unitOf(r.PosternProvider())
	if typed, ok := r.Tolerance().(map[string]any); ok {
		if bounds, ok := typed["range"].([]any); ok && unit != "" {
			return quoteValue(bounds[0]) + " to " + quoteValue(bounds[1]) + unit
		}
		return formatTolerance(typed)
	}
	status, _ := r.Output.(map[string]any)
	if list, ok := r.Tolerance().([]any); ok && len(list) == 2 && status["status"] == nil {
		// A tolerance with two values is a range, unless the result is an exit code or HTTP status. Then it
		// lists the two accepted values.
		return quoteValue(list[0]) + " to " + quoteValue(list[1]) + unit
	}
	if unit != "" {
		return "exactly " + formatTolerance(r.Tolerance()) + unit
	}
	return formatTolerance(r.Tolerance())
}

// formatOutput formats the part of a result that the tolerance applies to.
func formatOutput(v, tolerance any) string {
	result, ok := v.(map[string]any)
	if !ok {
		return quoteValue(v)
	}
	if t, ok := tolerance.(map[string]any); ok {
		if part, ok := result[fmt.Sprint(t["target"])]; ok {
			return quoteValue(part)
		}
		return quoteValue(v)
	}
	if holds, ok := result["holds"].(bool); ok {
		return map[bool]string{true: "holds", false: "violated"}[holds]
	}
	if broken, ok := result["fault"].(string); ok {
		return broken
	}
	status, ok := result["status"]
	if !ok {
		return quoteValue(v)
	}
	if _, program := result["stdout"]; !program {
		return fmt.Sprintf("status %v", status)
	}
	text := fmt.Sprintf("exit code %v", status)
	if said := cmp.Or(strings.TrimSpace(fmt.Sprint(result["stderr"])), strings.TrimSpace(fmt.Sprint(result["stdout"]))); said != "" {
		text += fmt.Sprintf(" (%s)", truncateToTail(said))
	}
	return text
}

func formatTolerance(tolerance any) string {
	switch t := tolerance.(type) {
	case map[string]any:
		if t["type"] == "probe" {
			return fmt.Sprintf("what the probe %v accepts", t["name"])
		}
		return fmt.Sprintf("%v %s", t["type"], quoteValue(withoutKeys(t, "type", "target")))
	case []any:
		words := make([]string, len(t))
		for i := range t {
			words[i] = quoteValue(t[i])
		}
		return strings.Join(words, " or ")
	}
	return quoteValue(tolerance)
}

// withoutKeys returns a copy of m that lacks the given keys. If exactly one entry remains, it returns just that
// entry's value, which reads better in a message.
func withoutKeys(m map[string]any, keys ...string) any {
	rest := maps.Clone(m)
	for _, k := range keys {
		delete(rest, k)
	}
	for _, v := range rest {
		if len(rest) == 1 {
			return v
		}
	}
	return rest
}

func quoteValue(v any) string {
	if text, ok := v.(string); ok {
		return fmt.Sprintf("%q", truncateToTail(strings.TrimSpace(text)))
	}
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return truncateToTail(string(text))
}

// truncateToTail collapses white space and shortens a long text to its last 160 characters, because the end of a
// program's output is usually the most informative part.
func truncateToTail(text string) string {
	text = strings.Join(strings.Fields(text), " ")
	if runes := []rune(text); len(runes) > maxQuotedRunes {
		return "…" + string(runes[len(runes)-maxQuotedRunes:])
	}
	return text
}
