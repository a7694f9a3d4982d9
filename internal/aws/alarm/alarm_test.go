package alarm

import (
	"strings"
	"testing"
	"time"

	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
)

func watching(treatment string, needed int32) *cloudwatchv1.MetricAlarm {
	return &cloudwatchv1.MetricAlarm{
		Period:             new(int32(60)),
		EvaluationPeriods:  new(int32(3)),
		DatapointsToAlarm:  &needed,
		Statistic:          new("Average"),
		ComparisonOperator: new("GreaterThanThreshold"),
		Threshold:          new(0.5),
		TreatMissingData:   &treatment,
	}
}

// stateAfter evaluates one minute for each character of data: X breaches, 0 does not, and - is missing.
func stateAfter(a *cloudwatchv1.MetricAlarm, data string) string {
	var points []*cloudwatchv1.DataPoint
	for i, c := range data {
		if value := strings.IndexRune("0X", c); value >= 0 {
			points = Add(points, &cloudwatchv1.DataPoint{Time: int64(60 * i), Count: 1, Sum: float64(value)})
		}
	}
	return Evaluate(a, points, time.Unix(int64(60*len(data)+30), 0)).State
}

func TestMissingData(t *testing.T) {
	for _, c := range []struct {
		data                             string
		needed                           int32
		missing, breaching, notBreaching string
	}{
		{"0-X-X", 3, OK, OK, OK},
		{"0----", 3, OK, OK, OK},
		{"-----", 3, InsufficientData, Alarm, OK},
		{"0XX-X", 3, Alarm, Alarm, Alarm},
		{"--X--", 3, Alarm, Alarm, OK},
		{"----X", 3, InsufficientData, Alarm, OK},
		{"0-X-X", 2, Alarm, Alarm, Alarm},
		{"00X0X", 2, Alarm, Alarm, Alarm},
		{"0-X--", 2, OK, Alarm, OK},
		{"----0", 2, OK, Alarm, OK},
		{"---X-", 2, Alarm, Alarm, OK},
	} {
		for treatment, want := range map[string]string{"missing": c.missing, "breaching": c.breaching, "notBreaching": c.notBreaching} {
			if got := stateAfter(watching(treatment, c.needed), c.data); got != want {
				t.Errorf("%d of 3 over %s with %s: got %s, want %s", c.needed, c.data, treatment, got, want)
			}
		}
	}
	for data, want := range map[string]string{"XXX--------": Alarm, "XXX0-------": OK, "---": InsufficientData} {
		if got := stateAfter(watching("ignore", 3), data); got != want {
			t.Errorf("%s with ignore: got %s, want %s", data, got, want)
		}
	}
}

func TestDroppedPointsLeaveStateUnknown(t *testing.T) {
	a := watching("notBreaching", 1)
	a.Period = new(int32(60 * MaxPoints))
	if got := stateAfter(a, strings.Repeat("X", MaxPoints)+strings.Repeat("0", MaxPoints)); got != InsufficientData {
		t.Errorf("state after the breaching points were dropped: got %s, want %s", got, InsufficientData)
	}
}
