package trace

import (
	"testing"

	adminv1 "github.com/posternhq/postern/proto/postern/admin/v1"
	elbv2v1 "github.com/posternhq/postern/proto/postern/elbv2/v1"
)

func TestAlarmDetectsAfterTheChecks(t *testing.T) {
	s := &survey{result: &adminv1.Survey{}}
	s.addDetection(30, 120)
	s.addFailingGroup(&elbv2v1.TargetGroup{
		HealthCheckIntervalSeconds: new(int32(60)),
		UnhealthyThresholdCount:    new(int32(2)),
		HealthCheckTimeoutSeconds:  new(int32(5)),
	})
	if got := s.result.GetLongestDetectionMs(); got != 245_000 {
		t.Errorf("the detection takes %d ms, want the group's 125 s and the alarm's 120 s", got)
	}
}
