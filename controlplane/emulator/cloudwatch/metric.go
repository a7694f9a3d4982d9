package cloudwatch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/posternhq/postern/controlplane/apierr"
	"github.com/posternhq/postern/controlplane/service"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/alarm"
	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// maxUnwatchedSeries limits the metrics without an alarm that an account has in a region. One request can name as many.
const maxUnwatchedSeries = 1000

func (s *server) PutMetricData(ctx context.Context, req *cloudwatchv1.PutMetricDataRequest) (*cloudwatchv1.PutMetricDataResponse, error) {
	switch {
	case alarm.IsServiceNamespace(req.GetNamespace()):
		return nil, invalidValue("The value AWS/ for parameter Namespace is invalid.")
	case len(req.GetMetricData()) == 0:
		return nil, apierr.New(apierr.KindInvalid, "MissingParameter", "The parameter MetricData is required.")
	}
	return service.Write(ctx, s.cfg, req, s.putMetricData)
}

func (s *server) putMetricData(
	v *state.View, c service.Caller, req *cloudwatchv1.PutMetricDataRequest,
) (*service.Decision[*cloudwatchv1.PutMetricDataResponse], error) {
	now := s.now(v)
	skew := now.Sub(s.cfg.Now()).Abs().Round(time.Second)
	var warnings []string
	txn := &statev1.Txn{}
	written := map[string]*cloudwatchv1.MetricSeries{}
	grows := false
	for _, d := range req.GetMetricData() {
		point, err := pointOf(d, now)
		if err != nil {
			return nil, err
		}
		if d.Timestamp != nil && skew > time.Minute {
			warnings = []string{fmt.Sprintf(
				"timestamps are read on the DNS clock, which differs from the wall clock by %v: omit Timestamp to use its time", skew)}
		}
		key := c.Key(statev1.Type_TYPE_METRIC_SERIES, alarm.SeriesID(req.GetNamespace(), d.GetMetricName(), d.GetDimensions()))
		series := written[key.ID]
		if series == nil {
			stored := v.Get(key)
			grows = grows || stored == nil
			series = &cloudwatchv1.MetricSeries{Points: stored.GetMetricSeries().GetPoints()}
			written[key.ID] = series
			txn.Guards = append(txn.Guards, &statev1.Guard{Key: key.Proto(), ModifyIndex: stored.GetModifyIndex()})
			txn.Puts = append(txn.Puts, state.NewRecord(key, series))
		}
		series.Points = alarm.Add(series.Points, point)
	}
	if grows {
		for _, r := range surplusSeries(v, c, written) {
			proto.Merge(txn, service.DeleteTxn(r))
		}
	}
	return service.NewDecision(txn, &cloudwatchv1.PutMetricDataResponse{}, warnings...), nil
}

// surplusSeries returns the metrics that must make room for the written ones. It chooses the least recently written
// among the metrics that no alarm watches.
func surplusSeries(v *state.View, c service.Caller, written map[string]*cloudwatchv1.MetricSeries) []*statev1.Record {
	watched := map[string]bool{}
	for _, r := range alarmsOf(v, c) {
		watched[seriesIDOf(r.GetMetricAlarm())] = true
	}
	var idle []*statev1.Record
	for r := range v.List(statev1.Type_TYPE_METRIC_SERIES, c.Account, c.Region, "") {
		if id := r.GetKey().GetId(); !watched[id] && written[id] == nil {
			idle = append(idle, r)
		}
	}
	slices.SortStableFunc(idle, func(a, b *statev1.Record) int { return cmp.Compare(b.GetModifyIndex(), a.GetModifyIndex()) })
	room := max(0, maxUnwatchedSeries-len(written))
	return idle[min(room, len(idle)):]
}

// pointOf validates a datum, and returns its summary at the resolution in which it is stored.
func pointOf(d *cloudwatchv1.MetricDatum, now time.Time) (*cloudwatchv1.DataPoint, error) {
	seconds := cmp.Or(d.GetTimestamp(), timestamp(now)).GetSeconds()
	if age := float64(now.Unix()) - seconds; isOutOfRange(age) || age > 2*week || age < -2*hour {
		return nil, invalidValue("The Timestamp of %s must be at most two weeks before and two hours after %s, the time on the DNS clock.",
			d.GetMetricName(), service.FormatTimestamp(now))
	}
	var resolution int64
	switch {
	case d.StorageResolution == nil || d.GetStorageResolution() == minute:
		resolution = minute
	case d.GetStorageResolution() == 1:
		// No alarm has a shorter period.
		resolution = 10
	default:
		return nil, invalidValue("The StorageResolution of %s must be 1 or 60.", d.GetMetricName())
	}
	point, err := summarize(d)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc([]float64{point.Count, point.Sum, point.Minimum, point.Maximum}, isOutOfRange) {
		return nil, invalidValue("The values of %s must be numbers from -2^360 to 2^360.", d.GetMetricName())
	}
	point.Time = int64(seconds) / resolution * resolution
	point.Unit = cmp.Or(d.GetUnit(), "None")
	return point, nil
}

// summarize returns the statistics of a datum's values, in whichever of the three forms it has them.
func summarize(d *cloudwatchv1.MetricDatum) (*cloudwatchv1.DataPoint, error) {
	values := d.GetValues()
	if d.Value != nil {
		values = []float64{d.GetValue()}
	}
	switch set := d.GetStatisticValues(); {
	case (set == nil) == (len(values) == 0), d.Value != nil && len(d.Values) > 0:
		return nil, invalidCombination("%s must have exactly one of Value, Values and StatisticValues.", d.GetMetricName())
	case len(d.Counts) > 0 && (len(d.Counts) != len(d.Values) || slices.Min(d.Counts) < 0):
		return nil, invalidValue("The Counts of %s must have a non-negative number for each of its Values.", d.GetMetricName())
	case set != nil && (set.GetSampleCount() <= 0 || set.GetMinimum() > set.GetMaximum()):
		return nil, invalidValue("%s needs a positive SampleCount, and a Minimum that is not above its Maximum.", d.GetMetricName())
	case set != nil:
		return &cloudwatchv1.DataPoint{
			Count:   set.GetSampleCount(),
			Sum:     set.GetSum(),
			Minimum: set.GetMinimum(),
			Maximum: set.GetMaximum(),
		}, nil
	}
	var point *cloudwatchv1.DataPoint
	for i, value := range values {
		count := 1.0
		if len(d.Counts) > 0 {
			count = d.Counts[i]
		}
		point = alarm.Merge(point, &cloudwatchv1.DataPoint{Count: count, Sum: count * value, Minimum: value, Maximum: value})
	}
	return point, nil
}
