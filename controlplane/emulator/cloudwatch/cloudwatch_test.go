package cloudwatch

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/aws/alarm"
	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
	"github.com/posternhq/postern/test/servicetest"
)

type lab struct {
	*testing.T
	cloudwatchv1.CloudWatchServer
	cluster *servicetest.Cluster
	clock   propagation.Clock
}

// newLab returns a service whose DNS clock is frozen, far from the wall clock.
func newLab(t *testing.T) *lab {
	l := &lab{T: t, cluster: servicetest.NewCluster()}
	l.CloudWatchServer = New(service.Config{Cluster: l.cluster})
	l.clock = propagation.ClockOf(nil).WithSpeed(time.Now(), 0)
	l.advance(1000 * time.Hour)
	return l
}

func (l *lab) advance(d time.Duration) {
	l.clock = l.clock.Advance(time.Now(), d)
	l.cluster.Put(l.T, state.NewRecord(state.SettingsKey(), &statev1.Settings{DnsClock: l.clock.Proto()}))
}

func (l *lab) succeeds(_ any, err error) {
	l.Helper()
	servicetest.Must(l, 0, err)
}

func (l *lab) put(data ...*cloudwatchv1.MetricDatum) (any, error) {
	return l.PutMetricData(l.Context(), &cloudwatchv1.PutMetricDataRequest{Namespace: new("App"), MetricData: data})
}

func (l *lab) wantState(when, want string) {
	l.Helper()
	found, err := l.DescribeAlarms(l.Context(), &cloudwatchv1.DescribeAlarmsRequest{})
	if a := servicetest.Must(l, found, err).GetMetricAlarms()[0]; a.GetStateValue() != want {
		l.Errorf("state %s: got %s (%s), want %s", when, a.GetStateValue(), a.GetStateReason(), want)
	}
}

func errorsAlarm(namespace string) *cloudwatchv1.PutMetricAlarmRequest {
	return &cloudwatchv1.PutMetricAlarmRequest{
		AlarmName:          new("errors"),
		Namespace:          &namespace,
		MetricName:         new("Errors"),
		Statistic:          new("Sum"),
		Period:             new(int32(60)),
		EvaluationPeriods:  new(int32(1)),
		Threshold:          new(4.0),
		ComparisonOperator: new("GreaterThanThreshold"),
		TreatMissingData:   new("notBreaching"),
	}
}

func TestStateFollowsDataOnDNSClock(t *testing.T) {
	l := newLab(t)
	l.succeeds(l.PutMetricAlarm(t.Context(), errorsAlarm("App")))
	l.succeeds(l.put(&cloudwatchv1.MetricDatum{MetricName: new("Errors"), Value: new(1.0)}))
	l.succeeds(l.put(&cloudwatchv1.MetricDatum{MetricName: new("Errors"), Values: []float64{2}, Counts: []float64{2}}))
	l.wantState("before the first evaluation", alarm.InsufficientData)
	l.advance(time.Minute)
	l.wantState("after a breach", alarm.Alarm)
	l.succeeds(l.SetAlarmState(t.Context(), &cloudwatchv1.SetAlarmStateRequest{AlarmName: new("errors"), StateValue: new(alarm.OK)}))
	l.wantState("after SetAlarmState", alarm.OK)
	l.advance(time.Minute)
	l.wantState("at the next evaluation", alarm.Alarm)
	l.advance(time.Hour)
	l.wantState("without data", alarm.OK)
	l.succeeds(l.PutMetricAlarm(t.Context(), errorsAlarm("AWS/Lambda")))
	l.advance(time.Minute)
	l.wantState("of a metric that only AWS has", alarm.InsufficientData)
}

func TestOnlyUnwatchedMetricsAreEvicted(t *testing.T) {
	l := newLab(t)
	l.succeeds(l.PutMetricAlarm(t.Context(), errorsAlarm("App")))
	l.succeeds(l.put(&cloudwatchv1.MetricDatum{MetricName: new("Errors"), Value: new(9.0)}))
	for batch := range 3 {
		var data []*cloudwatchv1.MetricDatum
		for i := range maxUnwatchedSeries / 2 {
			data = append(data, &cloudwatchv1.MetricDatum{MetricName: new(fmt.Sprint(batch, i)), Value: new(1.0)})
		}
		l.succeeds(l.put(data...))
	}
	if got := len(slices.Collect(l.cluster.StaleView().All(statev1.Type_TYPE_METRIC_SERIES))); got != maxUnwatchedSeries+1 {
		t.Errorf("stored metrics: got %d, want %d", got, maxUnwatchedSeries+1)
	}
	l.advance(time.Minute)
	l.wantState("after the eviction", alarm.Alarm)
}

func TestRefusals(t *testing.T) {
	l := newLab(t)
	type request = cloudwatchv1.PutMetricAlarmRequest
	for want, change := range map[string]*request{
		"multiple of 60":    {Period: new(int32(45))},
		"DatapointsToAlarm": {DatapointsToAlarm: new(int32(2))},
		"ExtendedStatistic": {ExtendedStatistic: new("p99")},
		"at most 86400":     {EvaluationPeriods: new(int32(1441))},
		"arn syntax":        {AlarmActions: []string{"topic"}},
	} {
		req := errorsAlarm("App")
		proto.Merge(req, change)
		if _, err := l.PutMetricAlarm(t.Context(), req); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("PutMetricAlarm with %v: got %v, want an error with %q", change, err, want)
		}
	}
	for want, datum := range map[string]*cloudwatchv1.MetricDatum{
		"exactly one":     {},
		"must be numbers": {Value: new(math.NaN())},
		"Counts":          {Values: []float64{1, 2}, Counts: []float64{1}},
		"DNS clock":       {Value: new(1.0), Timestamp: timestamp(time.Now())},
	} {
		if _, err := l.put(datum); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("PutMetricData with %v: got %v, want an error with %q", datum, err, want)
		}
	}
}
