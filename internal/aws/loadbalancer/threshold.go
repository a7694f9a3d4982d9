package loadbalancer

import "strconv"

// The attributes that hold a target group's thresholds.
const (
	DNSFailoverCount   = "target_group_health.dns_failover.minimum_healthy_targets.count"
	DNSFailoverPercent = "target_group_health.dns_failover.minimum_healthy_targets.percentage"
	RoutingCount       = "target_group_health.unhealthy_state_routing.minimum_healthy_targets.count"
	RoutingPercent     = "target_group_health.unhealthy_state_routing.minimum_healthy_targets.percentage"
)

// Threshold is the minimum of healthy targets among those that a node can use. The zero value is AWS's default of one
// healthy target.
type Threshold struct {
	// Extra is the minimum count less one. It is -1 if the count is off.
	Extra int32
	// Percent is 0 if the percentage is off.
	Percent int32
}

// DNSThreshold returns the threshold below which a zone leaves the load balancer's name, given a group's attributes.
func DNSThreshold(attributes map[string]string) Threshold {
	return parseThreshold(attributes[DNSFailoverCount], attributes[DNSFailoverPercent])
}

// RoutingThreshold returns the threshold below which a node sends traffic to unhealthy targets too.
func RoutingThreshold(attributes map[string]string) Threshold {
	return parseThreshold(attributes[RoutingCount], attributes[RoutingPercent])
}

func parseThreshold(count, percent string) Threshold {
	var t Threshold
	if n, err := strconv.ParseInt(count, 10, 32); err == nil && n > 0 {
		t.Extra = int32(n) - 1
	} else if count == "off" {
		t.Extra = -1
	}
	if n, err := strconv.ParseInt(percent, 10, 32); err == nil {
		t.Percent = int32(n)
	}
	return t
}

// IsBreached reports whether too few of the targets are healthy, by either the count or the percentage.
func (t Threshold) IsBreached(healthy, total int) bool {
	return healthy <= int(t.Extra) || healthy*100 < int(t.Percent)*total
}
