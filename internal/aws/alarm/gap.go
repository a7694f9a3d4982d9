package alarm

import (
	"slices"
	"strings"

	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
)

// IsServiceNamespace reports whether only AWS's own services publish metrics in a namespace.
func IsServiceNamespace(namespace string) bool {
	return strings.HasPrefix(namespace, "AWS/")
}

// Actions returns an alarm's actions for all states.
func Actions(a *cloudwatchv1.MetricAlarm) []string {
	return slices.Concat(a.GetOkActions(), a.GetAlarmActions(), a.GetInsufficientDataActions())
}

// Gaps describes the settings of an alarm that have an effect on AWS, but none in Postern.
func Gaps(a *cloudwatchv1.MetricAlarm) []string {
	var gaps []string
	if a.GetActionsEnabled() && len(Actions(a)) > 0 {
		gaps = append(gaps, "the alarm's actions never run")
	}
	if feature := Unsupported(a); feature != "" {
		gaps = append(gaps, "Postern does not evaluate "+feature+", so the alarm stays in "+InsufficientData)
	}
	return gaps
}
