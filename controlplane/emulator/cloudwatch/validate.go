package cloudwatch

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/internal/aws/alarm"
	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
)

// These are lengths of time in seconds.
const (
	minute = 60
	hour   = 60 * minute
	day    = 24 * hour
	week   = 7 * day
)

// maxAlarmBytes limits the size of an alarm's record.
const maxAlarmBytes = 64 << 10

// validate checks the rules of PutMetricAlarm that the constraints of single members do not cover.
func validate(a *cloudwatchv1.MetricAlarm) error {
	operator := a.GetComparisonOperator()
	comparesWithBand := strings.Contains(operator, "Lower") || strings.Contains(operator, "Upper")
	switch {
	case proto.Size(a) > maxAlarmBytes:
		return invalid("The alarm is larger than %d bytes", maxAlarmBytes)
	case operator == "" || a.EvaluationPeriods == nil:
		return invalid("ComparisonOperator and EvaluationPeriods must be specified")
	case a.GetDatapointsToAlarm() > a.GetEvaluationPeriods():
		return invalid("DatapointsToAlarm must be less than or equal to EvaluationPeriods")
	case comparesWithBand && (a.ThresholdMetricId == nil || len(a.GetMetrics()) == 0):
		return invalid("The ComparisonOperator %s needs Metrics and ThresholdMetricId", operator)
	case !comparesWithBand && (a.Threshold == nil || a.ThresholdMetricId != nil):
		return invalid("The ComparisonOperator %s needs a Threshold, and no ThresholdMetricId", operator)
	case isOutOfRange(a.GetThreshold()):
		return invalid("Threshold must be a number from -2^360 to 2^360")
	}
	for _, action := range alarm.Actions(a) {
		if !strings.HasPrefix(action, "arn:") {
			return invalid("Invalid arn syntax: %s", action)
		}
	}
	if len(a.GetMetrics()) > 0 {
		return validateQueries(a)
	}
	switch {
	case a.MetricName == nil || a.Namespace == nil || a.Period == nil:
		return invalid("Either Metrics, or MetricName, Namespace and Period must be specified")
	case (a.Statistic == nil) == (a.ExtendedStatistic == nil):
		return invalid("Exactly one of Statistic and ExtendedStatistic must be specified")
	}
	return validatePeriod(a.GetNamespace(), a.GetPeriod(), a.GetEvaluationPeriods())
}

func validatePeriod(namespace string, period, count int32) error {
	switch span := int64(period) * int64(count); {
	case period%minute != 0 && !slices.Contains([]int32{10, 20, 30}, period):
		return invalid("Period must be 10, 20, 30 or a multiple of 60")
	case period < minute && alarm.IsServiceNamespace(namespace):
		return invalid(`Only a period of at least 60s is supported for metrics in the "AWS/" namespaces`)
	case span > week, span > day && period < hour:
		return invalid("EvaluationPeriods * Period must be at most %d, or %d if Period is at least %d", day, week, hour)
	}
	return nil
}

// validateQueries checks the structure of an alarm on metric math. It does not parse the expressions.
func validateQueries(a *cloudwatchv1.MetricAlarm) error {
	if cmp.Or(a.MetricName, a.Namespace, a.Statistic, a.ExtendedStatistic) != nil || a.Period != nil || len(a.Dimensions) > 0 {
		return invalid("Metrics cannot be used with MetricName, Namespace, Dimensions, Period, Statistic or ExtendedStatistic")
	}
	returning := 0
	for _, q := range a.GetMetrics() {
		stat := q.GetMetricStat()
		if (stat == nil) == (q.Expression == nil) {
			return invalid("The query %s must have exactly one of MetricStat and Expression", q.GetId())
		}
		if stat != nil {
			if err := validatePeriod(stat.GetMetric().GetNamespace(), stat.GetPeriod(), a.GetEvaluationPeriods()); err != nil {
				return err
			}
		}
		if (q.ReturnData == nil || q.GetReturnData()) && q.GetId() != a.GetThresholdMetricId() {
			returning++
		}
	}
	if returning != 1 {
		return invalid("Exactly one element of the metrics list should return data.")
	}
	return nil
}
