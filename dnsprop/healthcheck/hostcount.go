package healthcheck

import (
	"slices"

	"github.com/posternhq/postern/internal/aws/partition"
	"github.com/posternhq/postern/internal/edgehealth"
	cloudwatchv1 "github.com/posternhq/postern/proto/postern/cloudwatch/v1"
	dnsv1 "github.com/posternhq/postern/proto/postern/dns/v1"
)

// sample is the current value of a metric.
type sample struct {
	// point is nil if there is no data.
	point *cloudwatchv1.DataPoint
	// steady is set if the value already reflects the current outages.
	steady bool
	// initial is set while the health of a target is not known yet.
	initial bool
}

// countHosts samples HealthyHostCount or UnHealthyHostCount from the reports of the edges.
func countHosts(r *round, spec *dnsv1.HealthCheck, region string) sample {
	counted := spec.GetCounted()
	if r.reports == nil && len(r.Edges) > 0 {
		return sample{initial: true}
	}
	// A node in a lost zone reports nothing.
	zones := slices.DeleteFunc(slices.Clone(counted.GetZones()), func(name string) bool {
		return r.Outages.AtInterface(region, name, "").Total() != nil
	})
	reports := r.reportsFrom(zones)
	s := sample{steady: true}
	if len(reports) == 0 || len(counted.GetTargets()) == 0 {
		return s
	}
	var failing, passing []edgehealth.Target
	for _, report := range reports {
		s.steady = s.steady && report.Outages == r.fingerprint && !slices.Contains(report.Unsettled, counted.GetTargetGroupArn())
		failing = append(failing, report.Unhealthy...)
		passing = append(passing, report.Healthy...)
	}
	counts := map[string]float64{}
	for _, t := range counted.GetTargets() {
		target := edgehealth.Target{Group: counted.GetTargetGroupArn(), Address: t.GetAddress(), Port: t.GetPort()}
		switch {
		case !counted.GetCrossZone() && t.GetZone() != "" && !slices.Contains(zones, t.GetZone()):
			// The only node that checks this target is down.
		case slices.Contains(failing, target):
			counts["UnHealthyHostCount"]++
		case slices.Contains(passing, target):
			counts["HealthyHostCount"]++
		default:
			s.initial = true
			s.steady = false
		}
	}
	n := counts[spec.GetCheck().GetCloudWatchAlarmConfiguration().GetMetricName()]
	s.point = &cloudwatchv1.DataPoint{Count: 1, Sum: n, Minimum: n, Maximum: n}
	return s
}

// reportsFrom returns the reports of the edges that serve any of the zones.
func (r *round) reportsFrom(zones []string) []edgehealth.Report {
	var found []edgehealth.Report
	for _, edge := range r.Edges {
		i := slices.IndexFunc(r.reports, func(report edgehealth.Report) bool { return report.Edge == edge.GetId() })
		if i >= 0 && slices.ContainsFunc(zones, func(name string) bool { return partition.Covers(edge.GetZones(), name) }) {
			found = append(found, r.reports[i])
		}
	}
	return found
}
