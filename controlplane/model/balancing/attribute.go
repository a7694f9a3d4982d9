package balancing

import (
	"maps"
	"strconv"
	"time"

	"github.com/posternhq/postern/internal/aws/loadbalancer"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// Attributes maps the keys of attributes to their values.
type Attributes = map[string]string

// The attributes that the control plane acts on.
const (
	DeletionProtection = "deletion_protection.enabled"
	PreserveClientIP   = "preserve_client_ip.enabled"
)

// These tables hold every attribute that AWS accepts, with its default value.
var (
	everyBalancer = Attributes{
		"access_logs.s3.bucket":      "",
		"access_logs.s3.enabled":     "false",
		"access_logs.s3.prefix":      "",
		DeletionProtection:           "false",
		"ipv6.deny_all_igw_traffic":  "false",
		"zonal_shift.config.enabled": "false",
	}
	applicationBalancer = Attributes{
		"client_keep_alive.seconds":                                "3600",
		"connection_logs.s3.bucket":                                "",
		"connection_logs.s3.enabled":                               "false",
		"connection_logs.s3.prefix":                                "",
		"health_check_logs.s3.bucket":                              "",
		"health_check_logs.s3.enabled":                             "false",
		"health_check_logs.s3.prefix":                              "",
		loadbalancer.ClientPort:                                    "false",
		loadbalancer.CrossZone:                                     "true",
		loadbalancer.ForwardedFor:                                  "append",
		loadbalancer.HTTP2:                                         "true",
		loadbalancer.IdleTimeout:                                   "60",
		loadbalancer.PreserveHost:                                  "false",
		"routing.http.desync_mitigation_mode":                      "defensive",
		"routing.http.drop_invalid_header_fields.enabled":          "false",
		"routing.http.x_amzn_tls_version_and_cipher_suite.enabled": "false",
		"waf.fail_open.enabled":                                    "false",
	}
	networkBalancer = Attributes{
		"dns_record.client_routing_policy":       "any_availability_zone",
		loadbalancer.CrossZone:                   "false",
		"secondary_ips.auto_assigned.per_subnet": "0",
	}

	everyGroup = Attributes{
		loadbalancer.DeregistrationDelay: "300",
		loadbalancer.CrossZone:           "use_load_balancer_configuration",
		"stickiness.enabled":             "false",

		loadbalancer.DNSFailoverCount:   "1",
		loadbalancer.DNSFailoverPercent: "off",
		loadbalancer.RoutingCount:       "1",
		loadbalancer.RoutingPercent:     "off",
	}
	applicationGroup = Attributes{
		"load_balancing.algorithm.anomaly_mitigation": "off",
		"load_balancing.algorithm.type":               "round_robin",
		"slow_start.duration_seconds":                 "0",
		"stickiness.app_cookie.cookie_name":           "",
		"stickiness.app_cookie.duration_seconds":      "86400",
		"stickiness.lb_cookie.duration_seconds":       "86400",
		"stickiness.type":                             "lb_cookie",
	}
	networkGroup = Attributes{
		loadbalancer.DeregistrationTermination: "false",
		PreserveClientIP:                       "false",
		loadbalancer.ProxyProtocol:             "false",
		"stickiness.type":                      "source_ip",

		loadbalancer.UnhealthyTermination:      "true",
		loadbalancer.UnhealthyDrainingInterval: "0",
	}

	tcpListener  = Attributes{loadbalancer.TCPIdleTimeout: "350"}
	httpListener = Attributes{
		loadbalancer.ServerHeader: "true",

		"routing.http.response.access_control_allow_credentials.header_value": "",
		"routing.http.response.access_control_allow_headers.header_value":     "",
		"routing.http.response.access_control_allow_methods.header_value":     "",
		"routing.http.response.access_control_allow_origin.header_value":      "",
		"routing.http.response.access_control_expose_headers.header_value":    "",
		"routing.http.response.access_control_max_age.header_value":           "",
		"routing.http.response.content_security_policy.header_value":          "",
		"routing.http.response.strict_transport_security.header_value":        "",
		"routing.http.response.x_content_type_options.header_value":           "",
		"routing.http.response.x_frame_options.header_value":                  "",
	}
)

// BalancerAttributes returns all attributes of a load balancer, including those with default values.
func BalancerAttributes(b *statev1.LoadBalancer) Attributes {
	if b.GetBalancer().GetType() == Network {
		return merged(everyBalancer, networkBalancer, b.GetAttributes())
	}
	return merged(everyBalancer, applicationBalancer, b.GetAttributes())
}

// GroupAttributes returns all attributes of a target group, including those with default values.
func GroupAttributes(g *statev1.TargetGroup) Attributes {
	if loadbalancer.IsHTTP(g.GetGroup().GetProtocol()) {
		return merged(everyGroup, applicationGroup, g.GetAttributes())
	}
	if kind := g.GetGroup().GetTargetType(); kind == TargetInstance || kind == TargetALB {
		return merged(everyGroup, networkGroup, Attributes{PreserveClientIP: "true"}, g.GetAttributes())
	}
	return merged(everyGroup, networkGroup, g.GetAttributes())
}

// Seconds returns the value of a target group's attribute that holds a number of seconds, or 0 if it is invalid.
func Seconds(g *statev1.TargetGroup, key string) time.Duration {
	n, err := strconv.ParseUint(GroupAttributes(g)[key], 10, 31)
	if err != nil {
		return 0
	}
	return time.Duration(n) * time.Second
}

// ListenerAttributes returns all attributes of a listener, including those with default values.
func ListenerAttributes(l *statev1.Listener) Attributes {
	switch protocol := l.GetListener().GetProtocol(); {
	case loadbalancer.IsHTTP(protocol):
		return merged(httpListener, l.GetAttributes())
	case protocol == loadbalancer.TCP:
		return merged(tcpListener, l.GetAttributes())
	}
	return Attributes{}
}

func merged(all ...Attributes) Attributes {
	out := Attributes{}
	for _, one := range all {
		maps.Copy(out, one)
	}
	return out
}
