package admin

import (
	"time"

	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
	route53v1 "github.com/posternhq/postern/proto/postern/route53/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// A health check detects a failure latest if the failure begins right after a successful check.

// addFailingGroup records how long the checks of a target group can take to detect a failure.
func (s *survey) addFailingGroup(g *elbv2v1.TargetGroup) {
	s.addDetection(g.GetHealthCheckIntervalSeconds()*g.GetUnhealthyThresholdCount() + g.GetHealthCheckTimeoutSeconds())
}

// addFailingCheck records how long a health check of Route 53, or one of its children, can take to detect a failure.
func (s *survey) addFailingCheck(id string) {
	configOf := func(id string) *route53v1.HealthCheckConfig {
		return s.view.Find(statev1.Type_TYPE_HEALTH_CHECK, "", id).GetHealthCheck().GetCheck().GetHealthCheckConfig()
	}
	for _, id := range append([]string{id}, configOf(id).GetChildHealthChecks().GetValues()...) {
		config := configOf(id)
		s.addDetection(config.GetRequestInterval() * config.GetFailureThreshold())
	}
}

func (s *survey) addDetection(seconds int32) {
	longest := time.Duration(seconds) * time.Second
	s.result.LongestDetectionMs = max(s.result.GetLongestDetectionMs(), longest.Milliseconds())
}
