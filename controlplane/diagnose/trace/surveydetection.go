package trace

import (
	"time"

	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// detectionTimes holds the longest times that the failing health checks can take to detect a failure, which is the case if
// the failure begins right after a successful check.
type detectionTimes struct {
	// checks is the time of the checks that send requests. An alarm watches their results, so its time comes on top.
	checks, alarms time.Duration
}

// addFailingGroup records the checks of a target group.
func (s *survey) addFailingGroup(g *elbv2v1.TargetGroup) {
	s.addDetection(g.GetHealthCheckIntervalSeconds()*g.GetUnhealthyThresholdCount()+g.GetHealthCheckTimeoutSeconds(), 0)
}

// addFailingCheck records a health check of Route 53, and its children.
func (s *survey) addFailingCheck(id string) {
	find := func(id string) *route53v1.HealthCheck {
		return s.view.Find(statev1.Type_TYPE_HEALTH_CHECK, "", id).GetHealthCheck().GetCheck()
	}
	for _, id := range append([]string{id}, find(id).GetHealthCheckConfig().GetChildHealthChecks().GetValues()...) {
		config := find(id).GetHealthCheckConfig()
		alarm := find(id).GetCloudWatchAlarmConfiguration()
		// The period in which the failure begins may not breach the alarm's threshold.
		s.addDetection(config.GetRequestInterval()*config.GetFailureThreshold(), alarm.GetPeriod()*(alarm.GetEvaluationPeriods()+1))
	}
}

func (s *survey) addDetection(checkSeconds, alarmSeconds int32) {
	s.detection.checks = max(s.detection.checks, time.Duration(checkSeconds)*time.Second)
	s.detection.alarms = max(s.detection.alarms, time.Duration(alarmSeconds)*time.Second)
	s.result.LongestDetectionMs = (s.detection.checks + s.detection.alarms).Milliseconds()
}
