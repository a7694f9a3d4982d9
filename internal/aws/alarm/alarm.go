// Package alarm evaluates a CloudWatch alarm over the data points of its metric. It is pure: the caller supplies the
// points and the time, so that nodes and DNS servers apply the same rules.
package alarm

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
)

// These are the states of an alarm.
const (
	OK               = "OK"
	Alarm            = "ALARM"
	InsufficientData = "INSUFFICIENT_DATA"
)

// extraPeriods is how many older periods can stand in for periods without data. AWS does not document the number,
// but its examples use five periods for an alarm that evaluates three.
const extraPeriods = 2

// Result is the outcome of an evaluation.
type Result struct {
	// State is OK, Alarm or InsufficientData.
	State  string
	Reason string
}

// Unsupported returns the feature that keeps Evaluate from evaluating an alarm, or "".
func Unsupported(a *cloudwatchv1.MetricAlarm) string {
	switch {
	case len(a.GetMetrics()) > 0:
		return "metric math"
	case a.GetExtendedStatistic() != "":
		return "extended statistics"
	case a.GetPeriod() < 1 || a.GetEvaluationPeriods() < 1:
		return "alarms without a period"
	}
	return ""
}

// Interval returns the time between two evaluations of an alarm. They happen at the multiples of the interval.
func Interval(a *cloudwatchv1.MetricAlarm) time.Duration {
	if a.GetPeriod() < 60 {
		return 10 * time.Second
	}
	return time.Minute
}

// Evaluate returns the state of an alarm after its last evaluation before or at now. The points must be sorted by
// time. A point counts only from the first evaluation after its time. An alarm that ignores missing data stays in the
// state of its last data, or in its StateValue if that is newer.
func Evaluate(a *cloudwatchv1.MetricAlarm, points []*cloudwatchv1.DataPoint, now time.Time) Result {
	if feature := Unsupported(a); feature != "" {
		return Result{InsufficientData, "Postern does not evaluate " + feature + "."}
	}
	interval := Interval(a)
	end := now.Truncate(interval).Unix()
	start := end - int64(a.GetPeriod())*int64(a.GetEvaluationPeriods())
	if len(points) == MaxPoints && points[0].GetTime() > start {
		return Result{InsufficientData, fmt.Sprintf("The state is unknown, because Postern stores only %d data points.", MaxPoints)}
	}
	result := evaluateAt(a, points, end)
	if result.State != InsufficientData || a.GetTreatMissingData() != "ignore" {
		return result
	}
	for _, p := range slices.Backward(points) {
		first := time.Unix(p.GetTime(), 0).Truncate(interval).Add(interval).Unix()
		if first > end || float64(first) <= a.GetStateUpdatedTimestamp().GetSeconds() {
			continue
		}
		if earlier := evaluateAt(a, points, first); earlier.State != InsufficientData {
			return earlier
		}
	}
	return Result{cmp.Or(a.GetStateValue(), InsufficientData), cmp.Or(a.GetStateReason(), result.Reason)}
}

// evaluateAt evaluates the periods before end. It follows the tables in the CloudWatch User Guide, "How alarm state
// is evaluated when data is missing".
func evaluateAt(a *cloudwatchv1.MetricAlarm, points []*cloudwatchv1.DataPoint, end int64) Result {
	wanted := int(a.GetEvaluationPeriods())
	needed := cmp.Or(int(a.GetDatapointsToAlarm()), wanted)
	periods := byPeriod(a, points, end)
	ages := slices.Sorted(maps.Keys(periods))
	ages = ages[:min(len(ages), wanted)]
	breaching := 0
	for _, age := range ages {
		if breaches(a, statistic(a, periods[age])) {
			breaching++
		}
	}
	reason := fmt.Sprintf("Threshold Crossed: %d out of the last %d datapoints breached the threshold (%g).",
		breaching, len(ages), a.GetThreshold())
	missing := wanted - len(ages)
	treatment := a.GetTreatMissingData()
	switch {
	case missing == 0 || breaching >= needed:
	case treatment == "breaching" || treatment == "notBreaching":
		reason += fmt.Sprintf(" %d missing datapoints were treated as [%s].", missing, treatment)
		if treatment == "breaching" {
			breaching += missing
		}
	case breaching < len(ages):
	case breaching > 0 && ages[len(ages)-1] >= needed-1 && treatment != "ignore":
		// The metric has done nothing but breach for as long as the alarm requires.
		return Result{Alarm, reason}
	default:
		return Result{InsufficientData, fmt.Sprintf("Insufficient Data: %d datapoints were unknown.", missing)}
	}
	if breaching >= needed {
		return Result{Alarm, reason}
	}
	return Result{OK, reason}
}

// byPeriod summarizes the points of each period that an evaluation reads. Period 0 is the last one before end.
func byPeriod(a *cloudwatchv1.MetricAlarm, points []*cloudwatchv1.DataPoint, end int64) map[int]*cloudwatchv1.DataPoint {
	periods := map[int]*cloudwatchv1.DataPoint{}
	for _, p := range points {
		if p.GetTime() >= end || p.GetCount() == 0 || a.GetUnit() != "" && a.GetUnit() != p.GetUnit() {
			continue
		}
		age := int((end - 1 - p.GetTime()) / int64(a.GetPeriod()))
		if age < int(a.GetEvaluationPeriods())+extraPeriods {
			periods[age] = Merge(periods[age], p)
		}
	}
	return periods
}

func statistic(a *cloudwatchv1.MetricAlarm, p *cloudwatchv1.DataPoint) float64 {
	switch a.GetStatistic() {
	case "SampleCount":
		return p.GetCount()
	case "Sum":
		return p.GetSum()
	case "Minimum":
		return p.GetMinimum()
	case "Maximum":
		return p.GetMaximum()
	}
	return p.GetSum() / p.GetCount()
}

func breaches(a *cloudwatchv1.MetricAlarm, value float64) bool {
	switch a.GetComparisonOperator() {
	case "GreaterThanOrEqualToThreshold":
		return value >= a.GetThreshold()
	case "GreaterThanThreshold":
		return value > a.GetThreshold()
	case "LessThanThreshold":
		return value < a.GetThreshold()
	}
	return value <= a.GetThreshold()
}
