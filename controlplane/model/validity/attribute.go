package validity

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/posternhq/postern/controlplane/model/balancing"
	"github.com/posternhq/postern/internal/aws/loadbalancer"
)

// These attributes depend on others, or on their own earlier value.
const (
	algorithm         = "load_balancing.algorithm.type"
	anomalyMitigation = "load_balancing.algorithm.anomaly_mitigation"
	drainingInterval  = loadbalancer.UnhealthyDrainingInterval
	secondaryIPs      = "secondary_ips.auto_assigned.per_subnet"
	slowStart         = "slow_start.duration_seconds"
)

const (
	weekSeconds = 7 * 24 * 60 * 60
	maxTargets  = 1000
)

// valueSet holds the values that an attribute can have: the words, and the numbers from least to most unless most is 0.
type valueSet struct {
	least, most int
	words       []string
}

func words(all ...string) valueSet { return valueSet{words: all} }

func numbers(least, most int, or ...string) valueSet { return valueSet{least, most, or} }

func (s valueSet) contains(value string) bool {
	n, err := strconv.Atoi(value)
	return slices.Contains(s.words, value) || err == nil && s.most > 0 && s.least <= n && n <= s.most
}

func (s valueSet) String() string {
	var all []string
	for _, word := range s.words {
		all = append(all, "'"+word+"'")
	}
	if s.most > 0 {
		all = append(all, fmt.Sprintf("between %d and %d", s.least, s.most))
	}
	return strings.Join(all, " or ")
}

// attributeSets covers the attributes of load balancers, listeners and target groups whose values the service itself
// does not check.
var attributeSets = map[string]valueSet{
	algorithm:         words("round_robin", "least_outstanding_requests", "weighted_random"),
	anomalyMitigation: words("on", "off"),
	drainingInterval:  numbers(0, 360000),
	secondaryIPs:      numbers(0, 7),
	slowStart:         numbers(30, 900, "0"),

	"client_keep_alive.seconds":              numbers(60, weekSeconds),
	loadbalancer.DeregistrationDelay:         numbers(0, 3600),
	"routing.http.desync_mitigation_mode":    words("monitor", "defensive", "strictest"),
	"stickiness.app_cookie.duration_seconds": numbers(1, weekSeconds),
	"stickiness.lb_cookie.duration_seconds":  numbers(1, weekSeconds),

	"dns_record.client_routing_policy": words("availability_zone_affinity", "partial_availability_zone_affinity", "any_availability_zone"),

	"routing.http.response.access_control_allow_credentials.header_value": words("", "true"),
	"routing.http.response.access_control_max_age.header_value":           numbers(0, 86400, ""),
	"routing.http.response.x_content_type_options.header_value":           words("", "nosniff"),

	loadbalancer.DNSFailoverCount:   numbers(1, maxTargets, "off"),
	loadbalancer.DNSFailoverPercent: numbers(1, 100, "off"),
	loadbalancer.RoutingCount:       numbers(1, maxTargets),
	loadbalancer.RoutingPercent:     numbers(1, 100, "off"),
}

func (c *checker) attributeValues(attributes balancing.Attributes) {
	for _, key := range slices.Sorted(maps.Keys(attributes)) {
		if allowed, ok := attributeSets[key]; ok {
			c.require(allowed.contains(attributes[key]), "%s is '%s', and must be %v", key, attributes[key], allowed)
		}
	}
}
